package rates

import "tandem/fsm/core"

// Replay calculates what past calls would cost at different rates. It must not be kept after the query in
// which it was created.
type Replay struct{ s *State }

// Replay returns a Replay. Unlike [State.PriceAt], it is safe for concurrent readers.
func (s *State) Replay() Replay { return Replay{s.Reader(s.env)} }

// Draft holds the rates of a table that have not been imported yet.
type Draft struct {
	index *Index
	from  core.Time
}

// NewDraft returns a draft of the rates as they are at the given time. It returns an error if the rows are not sorted or
// a group is invalid.
func NewDraft(rows []PackedRates, groups Groups, at core.Time) (*Draft, error) {
	if err := groups.Check(); err != nil {
		return nil, err
	}
	index, err := BuildIndex(RateChunks{chunks: rows}, nil)
	if err != nil {
		return nil, err
	}
	index.classes = (&rateVersion{Groups: groups, Surcharges: true}).classes()
	return &Draft{index, at}, nil
}

// NewSketch is like [NewDraft], but builds no index, and is therefore meant for a few lookups. The groups must be valid.
func NewSketch(rows []PackedRates, groups Groups, at core.Time) *Draft {
	return &Draft{&Index{chunks: rows, classes: (&rateVersion{Groups: groups}).classes()}, at}
}

// Fallback returns the rate of a shorter prefix that a draft has for anonymous calls to a prefix, once the rows of that
// prefix have ended. It returns false if the prefix keeps a row of its own, or has no rate at all.
func (r Replay) Fallback(table string, d *Draft, prefix string) (Priced, bool) {
	later := *d
	for _, row := range d.index.code(prefix).rows {
		later.from = max(later.from, row.until.Time())
	}
	p, ok := r.Price(table, &later, Query{number: prefix}, later.from)
	return p, ok && p.Prefix != prefix
}

// Price returns the rate that a table has for a call, and reports whether there is one. It uses the rates of the draft,
// or the table's current rates if the draft is nil. The time of the answer selects only the time-of-day period.
func (r Replay) Price(table string, d *Draft, q Query, answered core.Time) (p Priced, ok bool) {
	var l lookup
	if t := r.s.tables.Get(table); d != nil && t != nil {
		l.index = d.index
		r.s.prepare(&l, t, &q, d.from)
	} else if !r.s.begin(&l, table, &q, r.s.env.Head.At) {
		return p, false
	}
	l.hours = answered
	ok = l.price(&p)
	return p, ok
}
