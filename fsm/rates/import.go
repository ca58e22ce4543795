package rates

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// Size limits for imports of rate tables.
const (
	maxBranchRateRows = 1_000_000 // in all rate table versions of one reseller hierarchy
	maxAbandoned      = 2         // unfinished imports per rate table; the oldest are dropped
	maxChunks         = 1 << 16   // maximum number of chunks per version
)

// Limits on prices. They keep every legitimate sum within the range of an amount.
const (
	maxPrice      = billing.Price(1_000_000_000_000_000) // one million per minute
	maxConnectFee = 1_000_000 * billing.Unit
)

// RateRow is one row of a rate table. Several rows may have the same prefix if they apply at different times. A row for
// a period takes precedence over a row for all hours.
type RateRow struct {
	Prefix     string
	Area       string
	Price      billing.Price
	ConnectFee billing.Amount
	First      uint16 // First, Next, Minimum and Free are in seconds
	Next       uint16
	Minimum    uint16
	Free       uint16
	From       core.Instant // when the row takes effect; 0: no start
	Until      core.Instant // when the row expires; 0: never
	Period     string       // a calendar period or hours such as "mon-fri 08:00-18:00"; empty: always
}

// Fields implements [core.Encodable].
func (r *RateRow) Fields(c *wire.Codec) {
	core.WireDigits(c, &r.Prefix)
	core.WireName(c, &r.Area)
	wire.Int(c, &r.Price)
	wire.Int(c, &r.ConnectFee)
	c.U16(&r.First)
	c.U16(&r.Next)
	c.U16(&r.Minimum)
	c.U16(&r.Free)
	x := c.Extra()
	wire.Add(&x, 1, &r.From, wire.U32)
	wire.Add(&x, 2, &r.Until, wire.U32)
	wire.Add(&x, 3, &r.Period, core.WireName)
	x.End()
}

// rateVersion records the import progress of a rate table version.
type rateVersion struct {
	Began  uint64 // log index of the first chunk; tells imports with the same version number apart
	Chunks uint32
	Rows   uint32
	Last   string    // prefix of the last row
	At     core.Time // time of the first chunk
	Memo   string    // note on the source of the rows
}

// Fields implements [core.Encodable].
func (v *rateVersion) Fields(c *wire.Codec) {
	c.Uint(&v.Began)
	c.U32(&v.Chunks)
	c.U32(&v.Rows)
	core.WireDigits(c, &v.Last)
	x := c.Extra()
	wire.Add(&x, 1, &v.At, wire.Int)
	wire.Add(&x, 2, &v.Memo, core.WireMemo)
	x.End()
}

// rateChunk is one chunk of imported rates. It is immutable, so an index built from it stays valid.
type rateChunk struct{ Rows PackedRates }

// Fields implements [core.Encodable].
func (k *rateChunk) Fields(c *wire.Codec) {
	k.Rows.Fields(c)
	c.Extra().End()
}

func (s *State) versionsOf(table string) (found []core.VersionKey) {
	s.versions.Each(func(k core.VersionKey, _ *rateVersion) {
		if k.Table == table {
			found = append(found, k)
		}
	})
	slices.SortFunc(found, core.VersionKey.Compare)
	return found
}

func (s *State) dropVersion(k core.VersionKey) {
	v := *s.versions.Get(k)
	for i := range v.Chunks {
		s.chunks.Remove(core.ChunkKey{VersionKey: k, Chunk: i})
	}
	s.versions.Remove(k)
	s.dropChanges(k)
	s.ix.rateRows -= int(v.Rows)
	delete(s.ix.rates, k)
}

// ImportRates stores one chunk of a new version of a rate table. Rows must be sorted by prefix across all chunks. The
// version is not used until [ActivateRates].
type ImportRates struct {
	Table   string
	Version uint64
	Chunk   uint32 // chunks are numbered consecutively from 0
	Rows    PackedRates
}

// Kind returns [core.KindImportRates].
func (*ImportRates) Kind() core.Kind { return core.KindImportRates }

// Fields implements [core.Encodable].
func (b *ImportRates) Fields(c *wire.Codec) {
	core.WireName(c, &b.Table)
	c.Uint(&b.Version)
	c.U32(&b.Chunk)
	b.Rows.Fields(c)
	c.Extra().End()
}

// ImportRates stores the next chunk of a version.
func (s *State) ImportRates(tx *core.Tx, b *ImportRates) core.Outcome {
	t := s.tables.Get(b.Table)
	if t == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("rate table %q not found", b.Table))
	}
	k := core.VersionKey{Table: b.Table, Version: b.Version}
	var v rateVersion
	if old := s.versions.Get(k); old != nil {
		v = *old
	}
	switch {
	case b.Version == 0:
		return core.Invalidf("version", "must be 1 or higher")
	case b.Chunk < v.Chunks:
		if s.chunks.Get(core.ChunkKey{VersionKey: k, Chunk: b.Chunk}).Rows.Equal(b.Rows) {
			return core.Outcome{Count: uint64(b.Rows.Len())}
		}
		return core.Reject(core.Conflict, fmt.Sprintf("version %d already has a chunk number %d with different contents", b.Version, b.Chunk))
	case t.Activated(b.Version):
		return core.Reject(core.Conflict, fmt.Sprintf("version %d has been activated and cannot be changed", b.Version))
	case b.Chunk > v.Chunks:
		return core.Reject(core.Conflict, fmt.Sprintf("received chunk %d, but expected chunk %d", b.Chunk, v.Chunks))
	case b.Chunk >= maxChunks || s.ix.rateRows+b.Rows.Len() > maxRateRows:
		s.discardImport(k)
		return core.Reject(core.Full, fmt.Sprintf("the limit of %d rows across all rate tables has been reached", s.ix.rateRows))
	case t.Agent != "" && s.resellers.BranchRateRows(t.Agent)+b.Rows.Len() > maxBranchRateRows:
		s.dropUnfinished(t, 0) // free the space of unfinished imports, so that a later import can fit
		return core.Reject(core.Full, fmt.Sprintf("the rate tables of a reseller and its sub-resellers can hold at most %d rows, counting all versions", maxBranchRateRows))
	case b.Rows.Len() == 0:
		s.discardImport(k)
		return core.Invalidf("rows", "chunk %d has no rows", b.Chunk)
	}
	c, periods := s.clock(t.Calendar), periodCount{}
	for i := range b.Rows.Len() {
		if err := cmp.Or(checkRow(c.checkPeriod, &b.Rows, i, &v), periods.add(t, b.Rows.Row(i))); err != nil {
			s.discardImport(k)
			return core.Invalidf("rows", "row %d of chunk %d: %v", i, b.Chunk, err)
		}
	}
	v.Last = b.Rows.Prefix(b.Rows.Len() - 1)
	if b.Chunk == 0 {
		v.Began, v.At = s.env.Index, s.env.Now
		s.dropUnfinished(t, maxAbandoned-1)
		s.ix.rateImports.Add(s.env.Now.Add(core.ImportTimeout), k)
	}
	v.Chunks++
	v.Rows += uint32(b.Rows.Len())
	s.ix.rateRows += b.Rows.Len()
	s.versions.Put(k, v)
	s.chunks.Put(core.ChunkKey{VersionKey: k, Chunk: b.Chunk}, rateChunk{b.Rows})
	s.chunks.Rehash(&s.env.Hasher, 1) // hash now: the chunk is large and never changes
	delete(s.ix.rates, k)             // the cached index lacks the new rows
	tx.Emit(core.Event{Kind: core.EventRates, ID: b.Table, Version: b.Version})
	return core.Outcome{Count: uint64(v.Rows)}
}

// maxTimes limits the number of rows for one prefix, across time periods and future prices.
const maxTimes = 64

// MaxResellerPeriods limits how many time-of-day prices one prefix can have in a reseller's rate table. Apply evaluates
// their periods for every call, so a reseller with many periods could slow down the calls of all customers.
const MaxResellerPeriods = 4

// periodCount counts the periods of each prefix in rows that are sorted by prefix and period.
type periodCount struct {
	prefix, period string
	periods        int
}

// add counts the time periods in which the row's prefix has a price. It returns an error if t is a reseller's rate
// table and the prefix has more than MaxResellerPeriods periods.
func (n *periodCount) add(t *RateTable, r RateRow) error {
	if r.Prefix != n.prefix {
		*n = periodCount{prefix: r.Prefix}
	}
	if r.Period != n.period {
		n.period, n.periods = r.Period, n.periods+1
	}
	if t.Agent != "" && n.periods > MaxResellerPeriods {
		return fmt.Errorf("prefix %q has prices for more than %d time periods, which is the limit in a reseller's rate table",
			r.Prefix, MaxResellerPeriods)
	}
	return nil
}

// checkRow validates row i of a chunk. Prefixes must ascend across all chunks of a version. The rows of one prefix must
// be in the same chunk, ordered by period and then by start time.
func checkRow(checkPeriod func(string) error, rows *PackedRates, i int, v *rateVersion) error {
	r := rows.Row(i)
	if err := r.check(checkPeriod); err != nil {
		return err
	}
	last, first := v.Last, v.Rows == 0
	if i > 0 {
		last, first = rows.Prefix(i-1), false
	}
	switch {
	case first || r.Prefix > last:
		return nil
	case r.Prefix < last || i == 0:
		return fmt.Errorf("rows are not sorted: prefix %q comes after %q", r.Prefix, last)
	case i >= maxTimes && rows.Prefix(i-maxTimes) == r.Prefix:
		return fmt.Errorf("prefix %q has more than %d rows", r.Prefix, maxTimes)
	}
	return r.follows(new(rows.Row(i - 1)))
}

// follows validates two consecutive rate rows of the same prefix. It returns an error if they are out of order, or if
// they have the same time-of-day period and their effective dates overlap.
func (r *RateRow) follows(before *RateRow) error {
	if r.Period > before.Period || r.Period == before.Period && before.Until != 0 && before.Until <= r.From {
		return nil
	}
	return fmt.Errorf("prefix %q has two rates for the same time", r.Prefix)
}

func (r *RateRow) ended(at core.Instant) bool { return r.Until != 0 && r.Until <= at }

// check validates a single row, without regard to other rows.
func (r *RateRow) check(checkPeriod func(string) error) error {
	if err := number.Valid(r.Prefix); err != nil {
		return err
	}
	switch {
	case len(r.Prefix) > billing.MaxPrefix:
		return fmt.Errorf("prefix %q has more than %d digits", r.Prefix, billing.MaxPrefix)
	case r.Price > maxPrice:
		return fmt.Errorf("price %s exceeds the limit of %s", r.Price, maxPrice)
	case r.ConnectFee > maxConnectFee:
		return fmt.Errorf("connect fee %s exceeds the limit of %s", r.ConnectFee, maxConnectFee)
	case r.Until != 0 && r.Until <= r.From:
		return fmt.Errorf("the end date of prefix %q is before its effective date", r.Prefix)
	}
	if err := cmp.Or(schema.CheckText(r.Area), checkPeriod(r.Period)); err != nil {
		return err
	}
	return r.rate(billing.Rounding{}).Validate()
}

// rate returns the row as a billing rate with the given rounding.
func (r *RateRow) rate(rounding billing.Rounding) billing.Rate {
	return billing.Rate{
		Price: r.Price, ConnectFee: r.ConnectFee, Rounding: rounding,
		First: billing.Seconds(r.First), Next: billing.Seconds(r.Next),
		Minimum: billing.Seconds(r.Minimum), Free: billing.Seconds(r.Free),
	}
}
