package fsm

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"tandem/billing"
)

// RateChunks are the rows of one version of a rate table: what an index is
// built from. It stays valid whatever is applied since.
type RateChunks struct {
	Table   string
	Version uint64
	began   uint64
	chunks  [][]RateRow
	changes []codeChange // by prefix; no part of the index
	now     Instant      // rows that have ended by then are left out
}

// codeChange are the rows that a code has got since its version was imported.
type codeChange struct {
	prefix string
	rows   []RateRow
}

// Rates is the index of one version of a rate table. It is immutable and says
// nothing that the rows do not say, so that replicas may have it or not.
type Rates struct {
	key    versionKey
	began  uint64
	chunks [][]RateRow
	tariff *billing.Tariff
}

// RateChunks returns the rows of a version, and false when it is not there.
func (s *State) RateChunks(table string, version uint64) (RateChunks, bool) {
	k := versionKey{table, version}
	v := s.versions.get(k)
	if v == nil {
		return RateChunks{}, false
	}
	c := RateChunks{Table: table, Version: version, began: v.Began, now: InstantOf(s.head.At), chunks: make([][]RateRow, v.Chunks)}
	for i := range c.chunks {
		c.chunks[i] = s.chunks.get(chunkKey{k, uint32(i)}).Rows
	}
	if x := s.ix.changed[k]; x != nil {
		for _, prefix := range slices.Sorted(slices.Values(x.prefixes)) {
			c.changes = append(c.changes, codeChange{prefix, s.changes.get(changeKey{k, prefix}).Rows})
		}
	}
	return c, true
}

// Len returns at least the number of rows.
func (c RateChunks) Len() (n int) {
	for _, rows := range c.chunks {
		n += len(rows)
	}
	for _, change := range c.changes {
		n += len(change.rows)
	}
	return n
}

// Imported returns the rows as they were imported, without later changes.
func (c RateChunks) Imported() RateChunks {
	c.changes, c.now = nil, 0
	return c
}

// From yields the rows from a prefix on, in order, as single changes have left them, but for
// those that have ended.
func (c RateChunks) From(prefix string) iter.Seq[*RateRow] {
	return func(visit func(*RateRow) bool) {
		yield := func(r *RateRow) bool { return r.ended(c.now) || visit(r) }
		changes := c.changes
		for len(changes) > 0 && changes[0].prefix < prefix {
			changes = changes[1:]
		}
		// changed yields what has changed before a prefix.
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
		for rows := range c.behind(prefix) {
			for i := range rows {
				r := &rows[i]
				if !changed(r.Prefix, false) {
					return
				}
				if len(changes) > 0 && changes[0].prefix == r.Prefix {
					continue // its rows stand for this one
				}
				if !yield(r) {
					return
				}
			}
		}
		changed("", true)
	}
}

// behind yields the rows of all chunks from a prefix on.
func (c RateChunks) behind(prefix string) iter.Seq[[]RateRow] {
	return func(yield func([]RateRow) bool) {
		for _, rows := range c.chunks {
			if rows[len(rows)-1].Prefix < prefix {
				continue
			}
			at, _ := slices.BinarySearchFunc(rows, prefix, func(r RateRow, p string) int { return strings.Compare(r.Prefix, p) })
			if !yield(rows[at:]) {
				return
			}
		}
	}
}

// BuildRates builds the index of a version, up to a second for a million rows:
// beside Apply, when [EventRates] says that chunks came.
func BuildRates(c RateChunks) (*Rates, error) {
	rows := make([]billing.Row, 0, c.Len())
	for i, chunk := range c.chunks {
		for j := range chunk {
			if j > 0 && chunk[j].Prefix == chunk[j-1].Prefix {
				rows[len(rows)-1].Value |= several
				continue
			}
			value := uint32(i)<<chunkAt | uint32(j)
			if r := &chunk[j]; r.From != 0 || r.Until != 0 || r.Period != "" {
				value |= several
			}
			rows = append(rows, billing.Row{Prefix: chunk[j].Prefix, Value: value})
		}
	}
	tariff, err := billing.BuildTariff(rows)
	if err != nil {
		return nil, fmt.Errorf("rate table %s, version %d: %w", c.Table, c.Version, err)
	}
	return &Rates{key: versionKey{c.Table, c.Version}, began: c.began, chunks: c.chunks, tariff: tariff}, nil
}

// A tariff's value is the chunk, whether the prefix has several rows or one that is
// not always in force, and the place of its first row in the chunk.
const (
	chunkAt = 16
	several = 1 << 15
	rowMask = several - 1
)

// InstallRates hands an index to the state, which then need not build it when
// the version becomes active. It changes no outcome. An index of rows that are
// gone, or not complete, is dropped.
func (s *State) InstallRates(r *Rates) {
	if v := s.versions.get(r.key); v != nil && v.Began == r.began && int(v.Chunks) == len(r.chunks) {
		s.ix.rates[r.key] = r
	}
}

// RatesBuilt reports whether this replica has the index of a version.
func (s *State) RatesBuilt(table string, version uint64) bool {
	return s.ix.rates[versionKey{table, version}] != nil
}

// rows returns the rows of a prefix that the tariff has found.
func (r *Rates) rows(value uint32) []RateRow {
	chunk, at := r.chunks[value>>chunkAt], int(value&rowMask)
	end := at + 1
	for value&several != 0 && end < len(chunk) && chunk[end].Prefix == chunk[at].Prefix {
		end++
	}
	return chunk[at:end]
}

// rowsFor returns the rows of exactly one prefix.
func (s *State) rowsFor(k versionKey, prefix string) []RateRow {
	if c := s.changes.get(changeKey{k, prefix}); c != nil {
		return c.Rows
	}
	r := s.ratesOf(k)
	if value, length, ok := r.tariff.Lookup(prefix); ok && length == len(prefix) {
		return r.rows(value)
	}
	return nil
}

// find returns the row that prices a number, and all rows of its prefix: the longest
// one that has a price in force.
func (s *State) find(k versionKey, number string, m moment) (row *RateRow, rows []RateRow) {
	r, c := s.ratesOf(k), s.ix.changed[k]
	if c == nil {
		value, _, ok := r.tariff.Lookup(number)
		if !ok {
			return nil, nil
		}
		if value&several == 0 {
			rows = r.rows(value)
			return &rows[0], rows
		}
	}
	var room [billing.MaxPrefix + 1]billing.Match
	matches := r.tariff.AppendMatches(room[:0], number)
	for n := min(len(number), billing.MaxPrefix); n >= 0; n-- {
		rows = nil
		if len(matches) > 0 && matches[0].Len == n {
			rows, matches = r.rows(matches[0].Value), matches[1:]
		}
		if c != nil && c.lengths[n] > 0 {
			if change := s.changes.get(changeKey{k, number[:n]}); change != nil {
				rows = change.Rows
			}
		}
		if row = m.pick(rows); row != nil {
			return row, rows
		}
	}
	return nil, nil
}

// priced is a row with what it means for a call.
type priced struct {
	rate    billing.Rate
	table   string
	version uint64
	prefix  string
	area    string
	period  string
}

// price finds what a number costs by the version of a table that is in force. Its
// changes count from now.
func (s *State) price(table, number string) (priced, bool) { return s.priceAt(table, number, s.now) }

// priceAt is price for a call that began at another time.
func (s *State) priceAt(table, number string, at Time) (priced, bool) {
	t := s.prices.get(table)
	if t == nil {
		return priced{}, false
	}
	row, rows, version := s.rowAt(t, number, at)
	if row == nil {
		return priced{}, false
	}
	rounding := t.Rounding
	if rounding == (billing.Rounding{}) {
		rounding = s.rounding
	}
	p := priced{rate: row.rate(rounding), table: table, version: version, prefix: row.Prefix, area: row.Area, period: row.Period}
	if t.Split && (row.Period != "" || len(rows) > 1) {
		p.rate.Changes = s.moment(t, at).changesOf(rows, row.Price, Time(s.set.MaxCallTime/time.Microsecond))
	}
	return p, true
}

// moment is a time where a table's calendar is.
func (s *State) moment(t *RateTable, at Time) moment {
	return moment{clock: s.clock(t.Calendar), dates: InstantOf(at), hours: at}
}

// rowAt returns the row that prices a number at a time, with all rows of its prefix
// and their version.
func (s *State) rowAt(t *RateTable, number string, at Time) (row *RateRow, rows []RateRow, version uint64) {
	if version = t.versionAt(at); version == 0 {
		return nil, nil, 0
	}
	row, rows = s.find(versionKey{t.ID, version}, number, s.moment(t, at))
	return row, rows, version
}

// ratesOf returns the index of a version that is there. One that nobody
// installed is built now.
func (s *State) ratesOf(k versionKey) *Rates {
	if r := s.ix.rates[k]; r != nil {
		return r
	}
	c, _ := s.RateChunks(k.Table, k.Version)
	r, err := BuildRates(c)
	if err != nil {
		panic("fsm: rows of an active version are checked when they come: " + err.Error())
	}
	s.ix.rates[k] = r
	return r
}
