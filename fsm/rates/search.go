package rates

import (
	"cmp"
	"math"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/number"
)

// MaxSearches is the maximum number of searches in one call of [State.SearchAll]. It is roughly the number of fetches
// from main memory that a processor can have in flight.
const MaxSearches = 24

// Search holds the state for repeated price lookups in one rate table. It caches pointers to the table and its index,
// so it must be reset to the zero value whenever [State.Moves] changes.
type Search struct {
	table *RateTable
	rates *Index

	Found bool // the last search found a price
	// Depth and Until say when the result of the last lookup may be reused. The result is valid for every number with
	// the same first Depth digits, whoever calls it. Until is the time at which the result expires, or 0 if the result
	// must not be reused.
	Depth int
	Until core.Time
}

// Moves returns a counter that changes whenever pointers to rate tables or their indexes become invalid. Code that
// caches such a pointer compares the counter to find out whether the pointer is still usable.
func (s *State) Moves() uint64 { return s.tables.Moves() + s.versions.Moves() + s.chunks.Moves() }

// PrepareSearch sets up a search to use the current version of a rate table. It returns false if no version is in force
// or the version's index has not been built. In that case, do not pass the search to [State.SearchAll].
//
// PrepareSearch may write to a cache. Code that runs outside Apply must therefore call it on a copy of the state from
// [State.Reader].
func (s *State) PrepareSearch(q *Search, id string) bool {
	if q.table == nil || q.table.ID != id {
		if q.table, q.rates = s.tables.Get(id), nil; q.table == nil {
			return false
		}
	}
	version := q.table.versionAt(s.env.Now)
	if version == 0 {
		return false
	}
	if q.rates == nil || q.rates.key.Version != version || q.rates.tariff == nil {
		q.rates = s.ratesOf(core.VersionKey{Table: id, Version: version})
	}
	return q.rates.tariff != nil
}

// SearchAll looks up the current price of a call in the rate table of each search, and stores the price of all[i] in
// prices[i], without the table name. It runs the searches together so that their memory accesses overlap,
// because the tables of many carriers do not fit into the CPU cache. It may fill a cache, so outside Apply it must be
// called on a copy from [State.Reader].
func (s *State) SearchAll(all []*Search, call *Query, prices []*Priced) {
	number := call.number
	var searches [MaxSearches]billing.Search
	var rows [MaxSearches]packedRate
	for i, q := range all {
		searches[i] = q.rates.tariff.Search()
	}
	billing.LookupAll(searches[:len(all)], number)
	for i, q := range all {
		if value, _, ok := searches[i].Result(); ok {
			rows[i] = q.rates.chunks[value>>chunkAt].rows[value&rowMask]
		}
	}
	now := core.InstantOf(s.env.Now)
	for i, q := range all {
		value, length, ok := searches[i].Result()
		q.Found, q.Depth, q.Until = ok, searches[i].Depth(), cmp.Or(rows[i].until, math.MaxUint32).Time()
		locks := s.locksOf(q.table.ID)
		if locks != nil { // another number with the same first digits could be locked
			q.Depth = max(q.Depth, locks.longest())
		}
		switch p, edits := prices[i], s.ix.changed[q.rates.key]; {
		case ok && (value&moreRows != 0 || !rows[i].holds(now)), q.rates.classes.surcharges, edits.reaches(length), locks.matches(number), call.ShortEmergency():
			// The price depends on the time or on the caller, or was changed or locked by hand, or the call cannot use every row.
			l := lookup{index: q.rates, edits: edits}
			s.prepare(&l, q.table, call, s.env.Now)
			*p = Priced{}
			q.Found, q.Until = l.price(p), 0
		case ok:
			rows[i].terms(&p.Rate, cmp.Or(q.table.Rounding, s.env.Rounding))
			p.Version, p.Prefix, p.Period, p.Locked = q.rates.key.Version, number[:length], "", false
			p.Area = rows[i].area.in(q.rates.chunks[value>>chunkAt].texts)
		default:
			*p = Priced{}
		}
	}
}

// PlainPrice reports whether a dialled number would still get the price p if any * and # characters after the price's
// prefix were removed. Some carriers strip these characters, which could turn the number into a destination with a
// different price.
func (s *State) PlainPrice(table string, q Query, p *Priced) bool {
	rest := q.number[len(p.Prefix):]
	if number.Bare(rest) == rest {
		return true
	}
	q.number = p.Prefix + number.Bare(rest)
	plain, ok := s.Price(table, q)
	return ok && plain.Prefix == p.Prefix && (plain.Rate.Class == "" && p.Rate.Class == "" || plain.Rate.Price <= p.Rate.Price)
}
