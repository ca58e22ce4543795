package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/number"
)

// Limits on prices. They keep every legitimate sum within the range of an amount.
const (
	maxPrice      = billing.Price(1_000_000_000_000_000) // one million per minute
	maxConnectFee = 1_000_000 * billing.Unit
	maxChunks     = 1 << 16
)

// versionKey identifies a version of a rate table.
type versionKey struct {
	Table   string
	Version uint64
}

func (k versionKey) compare(o versionKey) int {
	return cmp.Or(strings.Compare(k.Table, o.Table), cmp.Compare(k.Version, o.Version))
}

// chunkKey identifies a chunk of a version.
type chunkKey struct {
	versionKey
	Chunk uint32
}

func (k chunkKey) compare(o chunkKey) int {
	return cmp.Or(k.versionKey.compare(o.versionKey), cmp.Compare(k.Chunk, o.Chunk))
}

// rateVersion records the import progress of a rate table version.
type rateVersion struct {
	Began  uint64 // log index of the first chunk; distinguishes a reused version number
	Chunks uint32
	Rows   uint32
	Last   string // prefix of the last row
	At     Time   // time of the first chunk
	Memo   string // where the rows came from
}

// rateChunk is one chunk of imported rates. It is immutable, so an index built from it stays valid.
type rateChunk struct{ Rows PackedRates }

func (k *versionKey) fields(c *wire.Codec) {
	name(c, &k.Table)
	c.Uint(&k.Version)
}

func (k *chunkKey) fields(c *wire.Codec) {
	k.versionKey.fields(c)
	c.U32(&k.Chunk)
}

func (v *rateVersion) fields(c *wire.Codec) {
	c.Uint(&v.Began)
	c.U32(&v.Chunks)
	c.U32(&v.Rows)
	digits(c, &v.Last)
	x := c.Extra()
	wire.Add(&x, 1, &v.At, wire.Int)
	wire.Add(&x, 2, &v.Memo, memo)
	x.End()
}

func (k *rateChunk) fields(c *wire.Codec) {
	k.Rows.fields(c)
	c.Extra().End()
}

func (s *State) versionsOf(table string) (found []versionKey) {
	s.versions.each(func(k versionKey, _ *rateVersion) {
		if k.Table == table {
			found = append(found, k)
		}
	})
	slices.SortFunc(found, versionKey.compare)
	return found
}

func (s *State) dropVersion(k versionKey) {
	v := *s.versions.get(k)
	for i := range v.Chunks {
		s.chunks.remove(chunkKey{k, i})
	}
	s.versions.remove(k)
	s.dropChanges(k)
	s.ix.rateRows -= int(v.Rows)
	delete(s.ix.rates, k)
}

// importRates stores the next chunk of a version.
func (s *State) importRates(b *ImportRates) Result {
	t := s.prices.get(b.Table)
	if t == nil {
		return refuse(NotFound, fmt.Sprintf("rate table %q is not there", b.Table))
	}
	k := versionKey{b.Table, b.Version}
	var v rateVersion
	if old := s.versions.get(k); old != nil {
		v = *old
	}
	switch {
	case b.Version == 0:
		return invalid("version", "0: count from 1")
	case b.Chunk < v.Chunks:
		if s.chunks.get(chunkKey{k, b.Chunk}).Rows.Equal(b.Rows) {
			return Result{Count: uint64(b.Rows.Len())}
		}
		return refuse(Conflict, fmt.Sprintf("version %d has another chunk %d", b.Version, b.Chunk))
	case t.Activated(b.Version):
		return refuse(Conflict, fmt.Sprintf("version %d was activated: it never changes", b.Version))
	case b.Chunk > v.Chunks:
		return refuse(Conflict, fmt.Sprintf("chunk %d came, %d is next", b.Chunk, v.Chunks))
	case b.Chunk >= maxChunks || s.ix.rateRows+b.Rows.Len() > maxRateRows:
		s.discardImport(k)
		return refuse(Full, fmt.Sprintf("%d rows in all rate tables", s.ix.rateRows))
	case t.Agent != "" && s.branchRateRows(t.Agent)+b.Rows.Len() > maxBranchRateRows:
		s.dropUnfinished(t, 0) // unfinished imports would take the space from all later imports
		return refuse(Full, fmt.Sprintf("%d rows in all versions of the rate tables of a reseller's branch", maxBranchRateRows))
	case b.Rows.Len() == 0:
		s.discardImport(k)
		return invalid("rows", "none in chunk %d", b.Chunk)
	}
	c := s.clock(t.Calendar)
	for i := range b.Rows.Len() {
		if err := checkRow(c.checkPeriod, &b.Rows, i, &v); err != nil {
			s.discardImport(k)
			return invalid("rows", "%d of chunk %d: %v", i, b.Chunk, err)
		}
	}
	v.Last = b.Rows.Prefix(b.Rows.Len() - 1)
	if b.Chunk == 0 {
		v.Began, v.At = s.index, s.now
		s.dropUnfinished(t, maxAbandoned-1)
		s.ix.rateImports.push(dueKey[versionKey]{s.now.Add(ImportTimeout), k}, struct{}{})
	}
	v.Chunks++
	v.Rows += uint32(b.Rows.Len())
	s.ix.rateRows += b.Rows.Len()
	s.versions.put(k, v)
	s.chunks.put(chunkKey{k, b.Chunk}, rateChunk{b.Rows})
	s.chunks.rehash(&s.hasher, 1) // hash now: the chunk is large and never changes
	delete(s.ix.rates, k)         // the cached index lacks the new rows
	s.event(Event{Kind: EventRates, ID: b.Table, Version: b.Version})
	return Result{Count: uint64(v.Rows)}
}

// maxTimes limits the number of rows for one prefix, across time periods and future prices.
const maxTimes = 64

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
		return fmt.Errorf("prefix %q behind %q: not sorted", r.Prefix, last)
	case i >= maxTimes && rows.Prefix(i-maxTimes) == r.Prefix:
		return fmt.Errorf("prefix %q: more than %d rows", r.Prefix, maxTimes)
	}
	return r.follows(new(rows.Row(i - 1)))
}

// follows checks that r may come after the row before, which has the same prefix. The rows must be in order and must
// never be in effect at the same time for the same period.
func (r *RateRow) follows(before *RateRow) error {
	if r.Period > before.Period || r.Period == before.Period && before.Until != 0 && before.Until <= r.From {
		return nil
	}
	return fmt.Errorf("prefix %q is there twice for the same time", r.Prefix)
}

func (r *RateRow) ended(at Instant) bool { return r.Until != 0 && r.Until <= at }

// check validates a single row, without regard to other rows.
func (r *RateRow) check(checkPeriod func(string) error) error {
	if err := number.Valid(r.Prefix); err != nil {
		return err
	}
	switch {
	case len(r.Prefix) > billing.MaxPrefix:
		return fmt.Errorf("prefix %q: more than %d digits", r.Prefix, billing.MaxPrefix)
	case r.Price > maxPrice:
		return fmt.Errorf("price %s: more than %s", r.Price, maxPrice)
	case r.ConnectFee > maxConnectFee:
		return fmt.Errorf("connect fee %s: more than %s", r.ConnectFee, maxConnectFee)
	case r.Until != 0 && r.Until <= r.From:
		return fmt.Errorf("prefix %q ends before it begins", r.Prefix)
	}
	if err := checkPeriod(r.Period); err != nil {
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
