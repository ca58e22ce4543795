package rates

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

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

// RateRow is one row of a rate table. Several rows may have the same prefix if they apply at different times or to
// different classes of calls. Within a class, a row for a period takes precedence over a row for all hours.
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
	Class      string       // an origin group or a built-in class such as [Interstate]; empty: the base price
	// Origins holds the caller prefixes of the origin group that Class names, as in [Group]. It is stored with the group
	// and not with the row. [RateChunks.From] fills it in, so that a change of the group shows as a change of its rows.
	Origins  string
	Sections billing.Sections
	Kind     Kind
}

// Kind says how a row of a rate table affects a call.
type Kind uint8

// The kinds of rows.
const (
	KindPrice     Kind = iota // the row holds the complete terms of a call
	KindSurcharge             // the row's price and connect fee are added to the terms of another row
	KindLocked                // the row bars calls, even if a shorter prefix has a price
)

// KindNames lists the names of the kinds of rows, indexed by Kind.
func KindNames() []string { return []string{"price", "surcharge", "locked"} }

// String returns the name of the kind.
func (k Kind) String() string { return core.EnumName(KindNames(), int(k)) }

// Compare orders rows as a version stores them: by prefix, class, period and effective date.
func (r *RateRow) Compare(o *RateRow) int {
	return cmp.Or(strings.Compare(r.Prefix, o.Prefix), strings.Compare(r.Class, o.Class), strings.Compare(r.Period, o.Period),
		cmp.Compare(r.From, o.From))
}

// ChunkWeight is the total [RateRow.Weight] at which an import must begin a new chunk, so that no chunk delays calls.
const ChunkWeight = 3 * 1024

// Weight estimates the row's size and the work of validating it, relative to a row with only a price.
func (r *RateRow) Weight() int {
	return 1 + (len(r.Period)+len(r.Sections))/8 + len(r.Class)/16 + len(r.Area)/32
}

// Alike reports whether two rows of one prefix apply to the same class of calls in the same hours.
func (r *RateRow) Alike(o *RateRow) bool { return r.Class == o.Class && r.Period == o.Period }

// Fields implements [core.Encodable].
func (r *RateRow) Fields(c *wire.Codec) {
	core.WireDigits(c, &r.Prefix)
	core.WireName(c, &r.Area)
	wire.Int(c, &r.Price)
	r.termFields(c)
}

// termFields encodes or decodes the fields after the price, which most rows of a table have in common.
func (r *RateRow) termFields(c *wire.Codec) {
	wire.Int(c, &r.ConnectFee)
	c.U16(&r.First)
	c.U16(&r.Next)
	c.U16(&r.Minimum)
	c.U16(&r.Free)
	x := c.Extra()
	wire.Add(&x, 1, &r.From, wire.U32)
	wire.Add(&x, 2, &r.Until, wire.U32)
	wire.Add(&x, 3, &r.Period, core.WireName)
	wire.Add(&x, 55, &r.Class, core.WireName)
	wire.Add(&x, 56, &r.Kind, func(c *wire.Codec, k *Kind) { wire.Enum(c, k, KindLocked) })
	wire.Add(&x, 57, &r.Sections, core.WireSections)
	wire.Add(&x, 58, &r.Origins, wireOrigins)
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
	Groups Groups
	// These fields say whether the version has ever had a row with a class, of KindSurcharge or of KindLocked.
	Classes, Surcharges, Locks bool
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
	wire.AddSlice(&x, 55, (*[]Group)(&v.Groups), MaxGroups, core.WireEach)
	wire.Add(&x, 56, &v.Classes, (*wire.Codec).Bool)
	wire.Add(&x, 57, &v.Surcharges, (*wire.Codec).Bool)
	wire.Add(&x, 58, &v.Locks, (*wire.Codec).Bool)
	x.End()
}

// rateChunk is one chunk of imported rates. It is immutable, so an index built from it stays valid.
type rateChunk struct{ Rows PackedRates }

// equal must compare every field; see [table.Shape].
func (k *rateChunk) equal(o *rateChunk) bool { return k.Rows.Equal(o.Rows) }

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
	s.ix.countFeatures(&v, -1)
	delete(s.ix.rates, k)
}

// ImportRates stores one chunk of a new version of a rate table. Rows must be sorted by prefix across all chunks. The
// version is not used until [ActivateRates].
type ImportRates struct {
	Table   string
	Version uint64
	Chunk   uint32 // chunks are numbered consecutively from 0
	Rows    PackedRates
	Groups  Groups // the origin groups of the version; only in chunk 0
}

// Kind returns [core.KindImportRates].
func (*ImportRates) Kind() core.Kind { return core.KindImportRates }

// Fields implements [core.Encodable].
func (b *ImportRates) Fields(c *wire.Codec) {
	core.WireName(c, &b.Table)
	c.Uint(&b.Version)
	c.U32(&b.Chunk)
	b.Rows.Fields(c)
	x := c.Extra()
	wire.AddSlice(&x, 55, (*[]Group)(&b.Groups), MaxGroups, core.WireEach)
	x.End()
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
	case t.Reseller != "" && s.resellers.BranchRateRows(t.Reseller)+b.Rows.Len() > maxBranchRateRows:
		s.dropUnfinished(t, 0) // free the space of unfinished imports, so that a later import can fit
		return core.Reject(core.Full, fmt.Sprintf("the rate tables of a reseller and its sub-resellers can hold at most %d rows, counting all versions", maxBranchRateRows))
	case b.Rows.Len() == 0:
		s.discardImport(k)
		return core.Invalidf("rows", "chunk %d has no rows", b.Chunk)
	}
	if err := s.checkChunk(t, b, &v); err != nil {
		s.discardImport(k)
		return core.Invalidf("rows", "%v", err)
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
	s.putVersion(k, v)
	s.chunks.Put(core.ChunkKey{VersionKey: k, Chunk: b.Chunk}, rateChunk{b.Rows})
	s.chunks.Rehash(&s.env.Hasher, 1) // hash now: the chunk is large and never changes
	delete(s.ix.rates, k)             // the cached index lacks the new rows
	tx.Emit(core.Event{Kind: core.EventRates, ID: b.Table, Version: b.Version})
	return core.Outcome{Count: uint64(v.Rows)}
}

// checkChunk validates the next chunk of a version, and records the chunk's origin groups and classes in v.
func (s *State) checkChunk(t *RateTable, b *ImportRates, v *rateVersion) error {
	if b.Chunk == 0 {
		v.Groups = b.Groups
	} else if len(b.Groups) > 0 {
		return errors.New("only the first chunk can have origin groups")
	}
	if err := b.Groups.Check(); err != nil {
		return err
	}
	c, count := s.clock(t.Calendar), rowCount{}
	var r RateRow
	for i := range b.Rows.Len() {
		err := checkRow(c.checkPeriod, &b.Rows, i, &r, v)
		if err == nil && r.Class != "" {
			err = v.Groups.checkClass(r.Class)
		}
		if err == nil {
			err = count.add(t, &r)
		}
		if err != nil {
			return fmt.Errorf("row %d of chunk %d: %w", i, b.Chunk, err)
		}
		v.note(&r)
	}
	return nil
}

// Limits on the number of rows for one prefix.
const (
	maxTimes      = 64  // in one class, across time periods and future prices; in a reseller's table, in all classes
	MaxPrefixRows = 512 // in all classes
)

// MaxResellerPeriods limits how many time-of-day prices one prefix can have in a reseller's rate table. Apply evaluates
// their periods for every call, so a reseller with many periods could slow down the calls of all customers.
const MaxResellerPeriods = 4

// rowCount counts the rows and the periods of each prefix in sorted rows.
type rowCount struct {
	prefix, class, period string
	rows, periods         int
}

// add counts a row. It returns an error if t is a reseller's rate table, and the row's prefix has more than
// MaxResellerPeriods periods or more than maxTimes rows.
func (n *rowCount) add(t *RateTable, r *RateRow) error {
	if t.Reseller == "" {
		return nil
	}
	if r.Prefix != n.prefix {
		*n = rowCount{prefix: r.Prefix}
	}
	if r.Period != "" && (r.Period != n.period || r.Class != n.class) {
		n.periods++
	}
	switch n.class, n.period, n.rows = r.Class, r.Period, n.rows+1; {
	case n.periods > MaxResellerPeriods:
		return fmt.Errorf("prefix %q has prices for more than %d time periods, which is the limit in a reseller's rate table",
			r.Prefix, MaxResellerPeriods)
	case n.rows > maxTimes:
		return fmt.Errorf("prefix %q has more than %d rows, which is the limit in a reseller's rate table", r.Prefix, maxTimes)
	}
	return nil
}

// checkRow unpacks row i of a chunk into r, which must hold the previous row, and validates it. Prefixes must ascend
// across all chunks of a version. The rows of one prefix must be in the same chunk, ordered by class, period and start
// time. It does not check that the class exists.
func checkRow(checkPeriod func(string) error, rows *PackedRates, i int, r *RateRow, v *rateVersion) (err error) {
	if rows.repeats(i) {
		r.Prefix, r.Price = rows.Prefix(i), rows.rows[i].price
		err = r.checkPrefixAndPrice()
	} else {
		rows.rows[i].unpack(r, rows.texts)
		err = r.check(checkPeriod)
	}
	if err != nil {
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
	case i >= maxTimes && rows.Prefix(i-maxTimes) == r.Prefix && rows.Class(i-maxTimes) == r.Class:
		return fmt.Errorf("prefix %q has more than %d rows", r.Prefix, maxTimes)
	case i >= MaxPrefixRows && rows.Prefix(i-MaxPrefixRows) == r.Prefix:
		return fmt.Errorf("prefix %q has more than %d rows in all of its classes", r.Prefix, MaxPrefixRows)
	}
	before := &rows.rows[i-1]
	order := cmp.Or(strings.Compare(r.Class, rows.Class(i-1)), strings.Compare(r.Period, before.period.in(rows.texts)))
	if order > 0 || order == 0 && before.until != 0 && before.until <= r.From {
		return nil
	}
	return fmt.Errorf("prefix %q has two rates for the same time", r.Prefix)
}

func (r *RateRow) ended(at core.Instant) bool { return r.Until != 0 && r.Until <= at }

func (r *RateRow) validAt(at core.Instant) bool { return r.From <= at && !r.ended(at) }

// check validates a single row, without regard to other rows.
func (r *RateRow) check(checkPeriod func(string) error) error {
	return cmp.Or(r.checkPrefixAndPrice(), r.checkTerms(checkPeriod))
}

func (r *RateRow) checkPrefixAndPrice() error {
	if err := number.Valid(r.Prefix); err != nil {
		return err
	}
	switch {
	case len(r.Prefix) > billing.MaxPrefix:
		return fmt.Errorf("prefix %q has more than %d digits", r.Prefix, billing.MaxPrefix)
	case r.Price > maxPrice:
		return fmt.Errorf("price %s exceeds the limit of %s", r.Price, maxPrice)
	case r.Price < 0:
		return r.Rate().Validate()
	}
	return nil
}

// checkTerms validates the area and the terms, which a row usually has in common with the previous row.
func (r *RateRow) checkTerms(checkPeriod func(string) error) error {
	switch {
	case r.ConnectFee > maxConnectFee:
		return fmt.Errorf("connect fee %s exceeds the limit of %s", r.ConnectFee, maxConnectFee)
	case r.Until != 0 && r.Until <= r.From:
		return fmt.Errorf("the end date of prefix %q is before its effective date", r.Prefix)
	}
	if err := cmp.Or(schema.CheckText(r.Area), checkPeriod(r.Period), r.CheckSurcharge()); err != nil {
		return err
	}
	return r.Rate().Validate()
}

// CheckSurcharge returns an error if the row is a surcharge and has terms that a surcharge cannot have.
func (r *RateRow) CheckSurcharge() error {
	if r.Kind == KindSurcharge && (r.Class == "" || r.Period != "" || r.Sections != "" || r.Minimum != 0 || r.Free != 0) {
		return errors.New("a surcharge needs a class, and cannot have hours, sections, a minimum duration or free seconds")
	}
	return nil
}

// Rate returns the row's terms with the default rounding.
func (r *RateRow) Rate() billing.Rate {
	return billing.Rate{
		Price: r.Price, ConnectFee: r.ConnectFee, Sections: r.Sections, Class: r.Class,
		First: billing.Seconds(r.First), Next: billing.Seconds(r.Next),
		Minimum: billing.Seconds(r.Minimum), Free: billing.Seconds(r.Free),
	}
}
