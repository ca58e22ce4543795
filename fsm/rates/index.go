package rates

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
)

// RateChunks holds the rows of one version of a rate table, from which an index is built. It remains valid while later
// log entries are applied.
type RateChunks struct {
	Table   string
	Version uint64
	began   uint64
	chunks  []PackedRates
	changes []codeChange // sorted by prefix; not included in the index
	now     core.Instant // rows that have expired by this time are left out
}

// codeChange holds the rates of a prefix that was edited after the import. They replace the prefix's imported rates.
type codeChange struct {
	prefix string
	rows   []RateRow
}

// Index is the lookup index of one version of a rate table. It is immutable and derived entirely from the rows, so
// replicas get the same results whether or not they have built it.
type Index struct {
	key    core.VersionKey
	began  uint64
	chunks []PackedRates
	tariff *billing.Tariff // prefix index; while it is nil, lookups search the chunks directly
}

// RateChunks returns the rows of a rate table version. It returns false if the version does not exist.
func (s *State) RateChunks(table string, version uint64) (RateChunks, bool) {
	k := core.VersionKey{Table: table, Version: version}
	v := s.versions.Get(k)
	if v == nil {
		return RateChunks{}, false
	}
	c := RateChunks{Table: table, Version: version, began: v.Began, now: core.InstantOf(s.env.Head.At), chunks: make([]PackedRates, v.Chunks)}
	for i := range c.chunks {
		c.chunks[i] = s.chunks.Get(core.ChunkKey{VersionKey: k, Chunk: uint32(i)}).Rows
	}
	if x := s.ix.changed[k]; x != nil {
		for _, prefix := range slices.Sorted(slices.Values(x.prefixes)) {
			c.changes = append(c.changes, codeChange{prefix, s.changes.Get(changeKey{k, prefix}).Rows})
		}
	}
	return c, true
}

// Has reports whether the imported rows of the rate table version are identical to the given chunks.
func (c RateChunks) Has(chunks []PackedRates) bool {
	return slices.EqualFunc(c.chunks, chunks, PackedRates.Equal)
}

// Changed reports whether any rate of the version has been edited with [SetRate] since the import.
func (c RateChunks) Changed() bool { return len(c.changes) > 0 }

// From yields the rows in order, starting at the given prefix. It includes the edits made with [SetRate] and skips
// expired rows. Each yielded row is valid only until the next row is yielded.
func (c RateChunks) From(prefix string) iter.Seq[*RateRow] {
	return func(visit func(*RateRow) bool) {
		yield := func(r *RateRow) bool { return r.ended(c.now) || visit(r) }
		changes := c.changes
		for len(changes) > 0 && changes[0].prefix < prefix {
			changes = changes[1:]
		}
		// changed yields the rate rows that were edited after the import, up to but excluding the prefix passed as the
		// first argument. If the second argument is true, it yields all remaining edited rows.
		changed := func(before string, last bool) bool {
			for len(changes) > 0 && (last || changes[0].prefix < before) {
				for i := range changes[0].rows {
					if !yield(&changes[0].rows[i]) {
						return false
					}
				}
				changes = changes[1:]
			}
			return true
		}
		var r RateRow
		for chunk, i := seek(c.chunks, prefix); chunk < len(c.chunks); chunk, i = chunk+1, 0 {
			for ; i < c.chunks[chunk].Len(); i++ {
				if r = c.chunks[chunk].Row(i); !changed(r.Prefix, false) {
					return
				}
				if replaced := len(changes) > 0 && changes[0].prefix == r.Prefix; !replaced && !yield(&r) {
					return
				}
			}
		}
		changed("", true)
	}
}

// BuildIndex builds the index of a version. It may run concurrently with Apply. If pause is not nil, it is called after
// about every thousand rows.
func BuildIndex(c RateChunks, pause func()) (*Index, error) {
	n := 0
	for i := range c.chunks {
		n += c.chunks[i].Len()
	}
	codes := make([]uint32, 0, n)
	for i := range c.chunks {
		if pause != nil && i > 0 {
			pause()
		}
		chunk := &c.chunks[i]
		for j, r := range chunk.rows {
			if j > 0 && r.prefix == chunk.rows[j-1].prefix {
				codes[len(codes)-1] |= severalRows
				continue
			}
			codes = append(codes, uint32(i)<<chunkAt|uint32(j))
		}
	}
	tariff, err := billing.BuildTariffOf(len(codes), func(i int) billing.Row {
		return billing.Row{Prefix: c.chunks[codes[i]>>chunkAt].Prefix(int(codes[i] & rowMask)), Value: codes[i]}
	}, pause)
	if err != nil {
		return nil, fmt.Errorf("rate table %s, version %d: %w", c.Table, c.Version, err)
	}
	return &Index{key: core.VersionKey{Table: c.Table, Version: c.Version}, began: c.began, chunks: c.chunks, tariff: tariff}, nil
}

// The prefix index (Index.tariff) stores one 32-bit value per prefix. The upper 16 bits hold the chunk number. Bit 15
// is set if the prefix has several rows. The lower 15 bits hold the position of the prefix's first row in the chunk.
const (
	chunkAt     = 16
	severalRows = 1 << 15
	rowMask     = severalRows - 1
)

// InstallIndex adds an index to the state. This speeds up rate lookups without changing their results. The index is
// ignored if its version no longer exists or has received more chunks. The caller needs exclusive access to the state.
func (s *State) InstallIndex(r *Index) {
	if v := s.versions.Get(r.key); v != nil && v.Began == r.began && int(v.Chunks) == len(r.chunks) {
		s.ix.rates[r.key] = r
	}
}

// IndexBuilt reports whether this replica has the index of a version.
func (s *State) IndexBuilt(table string, version uint64) bool {
	r := s.ix.rates[core.VersionKey{Table: table, Version: version}]
	return r != nil && r.tariff != nil
}

// appendCode appends the imported rows that have exactly the given prefix.
func (r *Index) appendCode(to []RateRow, prefix string) []RateRow {
	if chunk, at := seek(r.chunks, prefix); chunk < len(r.chunks) {
		return r.chunks[chunk].appendCode(to, at, prefix)
	}
	return to
}

// longest finds the longest prefix in an imported rate deck that matches a phone number. It appends that prefix's rates
// to the given slice, and returns the slice and the length of the prefix. It returns nil and -1 if no prefix matches.
func (r *Index) longest(to []RateRow, number string) ([]RateRow, int) {
	if r.tariff != nil {
		if value, n, ok := r.tariff.Lookup(number); ok {
			chunk, at := &r.chunks[value>>chunkAt], int(value&rowMask)
			if value&severalRows == 0 { // a single row needs no prefix comparison
				return append(to, chunk.Row(at)), n
			}
			return chunk.appendCode(to, at, number[:n]), n
		}
		return nil, -1
	}
	for n := len(number); n >= 0; n-- {
		if rows := r.appendCode(to, number[:n]); len(rows) > len(to) {
			return rows, n
		}
	}
	return nil, -1
}

// rowsFor returns the rows that have exactly the given prefix, including individual changes.
func (s *State) rowsFor(k core.VersionKey, prefix string) []RateRow {
	if c := s.changes.Get(changeKey{k, prefix}); c != nil {
		return c.Rows
	}
	return s.ratesOf(k).appendCode(nil, prefix)
}

// find looks for the longest prefix of a number that has a rate in effect at the given time. It returns the row that
// applies and all rows of that prefix, or nil if no prefix has a rate. The rows are unpacked into the given buffer if
// they fit.
func (s *State) find(room []RateRow, k core.VersionKey, number string, m moment) (row *RateRow, rows []RateRow) {
	r, c := s.ratesOf(k), s.ix.changed[k]
	for n := min(len(number), billing.MaxPrefix); n >= 0; n-- {
		var length int
		rows, length = r.longest(room[:0], number[:n])
		for ; c != nil && n >= max(length, 0); n-- {
			if c.lengths[n] == 0 {
				continue
			}
			if change := s.changes.Get(changeKey{k, number[:n]}); change != nil {
				rows, length = change.Rows, n
			}
		}
		if n, row = length, m.pick(rows); row != nil {
			return row, rows
		}
	}
	return nil, nil
}

// Priced is the rate for a call, together with the table, version and row that it came from.
type Priced struct {
	Rate    billing.Rate
	Table   string
	Version uint64
	Prefix  string
	Area    string
	Period  string
}

// Price returns the rate for number from the table's current version, and reports whether there is a rate. If the price
// changes during the call, the times of the changes are calculated for a call that begins now. Price may fill a cache,
// so outside Apply it must be called on a copy from [State.Reader].
func (s *State) Price(table, number string) (Priced, bool) {
	return s.PriceAt(table, number, s.env.Now)
}

// PriceAt is like [State.Price], for a call that began at the given time. It may fill a cache, so outside Apply it must
// be called on a copy from [State.Reader].
func (s *State) PriceAt(table, number string, at core.Time) (Priced, bool) {
	t := s.tables.Get(table)
	if t == nil {
		return Priced{}, false
	}
	var room [4]RateRow
	row, rows, version := s.rowAt(room[:], t, number, at)
	if row == nil {
		return Priced{}, false
	}
	p := Priced{Rate: row.rate(cmp.Or(t.Rounding, s.env.Rounding)), Table: table, Version: version, Prefix: row.Prefix, Area: row.Area, Period: row.Period}
	if t.Split && (row.Period != "" || len(rows) > 1) {
		p.Rate.Changes = s.moment(t, at).changesOf(rows, row.Price, core.Time(s.env.Params.MaxCallTime/time.Microsecond))
	}
	return p, true
}

// moment combines a time with the rate table's calendar, for finding the rates that apply at that time.
func (s *State) moment(t *RateTable, at core.Time) moment {
	return moment{clock: s.clock(t.Calendar), dates: core.InstantOf(at), hours: at}
}

// rowAt looks up a phone number in a rate table. It returns the rate that applies at the given time, all rates with the
// same prefix, and the version of the table that holds them.
func (s *State) rowAt(room []RateRow, t *RateTable, number string, at core.Time) (row *RateRow, rows []RateRow, version uint64) {
	if version = t.versionAt(at); version == 0 {
		return nil, nil, 0
	}
	row, rows = s.find(room, core.VersionKey{Table: t.ID, Version: version}, number, s.moment(t, at))
	return row, rows, version
}

// fewRates is the number of rows that can be indexed in about a millisecond.
const fewRates = 5000

// ratesOf returns the index of a version, which must exist. Apply must not wait for a large index to be built. If the
// version has more than fewRates rows and its index is not installed yet, ratesOf returns a slower stand-in that
// searches the rows directly.
func (s *State) ratesOf(k core.VersionKey) *Index {
	if r := s.ix.rates[k]; r != nil {
		return r
	}
	if s.sharedIndexes { // a read-only copy of the state must not write to the map that it shares with the original
		s.ix.rates, s.sharedIndexes = maps.Clone(s.ix.rates), false
	}
	c, _ := s.RateChunks(k.Table, k.Version)
	if s.versions.Get(k).Rows > fewRates {
		s.ix.rates[k] = &Index{key: k, began: c.began, chunks: c.chunks}
		return s.ix.rates[k]
	}
	r, err := BuildIndex(c, nil)
	if err != nil {
		panic("fsm: rows of an active version are checked when they come: " + err.Error())
	}
	s.ix.rates[k] = r
	return r
}
