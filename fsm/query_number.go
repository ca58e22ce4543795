package fsm

import (
	"slices"

	"tandem/fsm/number"
)

// NumberFacts is what the state knows of a number.
type NumberFacts struct {
	Place
	Owner  NumberOwner       // without a phone: it is none of ours
	Lists  []string          // that have it
	Tables map[string]string // that have it, with its values
}

// NumberOwner is the phone that a number rings.
type NumberOwner struct{ Number, Phone, Account string }

// NumberFacts looks a number up in all areas, lists and tables.
func (s *State) NumberFacts(n string) NumberFacts {
	f := NumberFacts{Place: s.placeOf(n), Owner: s.ownerOf(n), Tables: map[string]string{}}
	if s.Emergency(n) {
		f.Place = Place{Area: s.ix.areas[n], Type: AreaEmergency}
	}
	f.Lists = slices.DeleteFunc(s.lists.keys(), func(list string) bool { return !s.listed(list, n) })
	s.numberTables.each(func(id string, _ *NumberTable) {
		if value, found := s.tableValue(id, n); found {
			f.Tables[id] = value
		}
	})
	return f
}

func (s *State) ownerOf(n string) NumberOwner {
	if p := s.calledPhone(n); p != nil {
		return NumberOwner{n, p.Number, p.Account}
	}
	return NumberOwner{Number: n}
}

// NumberOwners returns at most limit numbers of a range that phones have, behind a number, in order.
func (s *State) NumberOwners(r number.Range, after string, limit int) (out []NumberOwner) {
	var found []string
	take := func(n string) {
		if n > after && r.Has(n) {
			found = append(found, n)
		}
	}
	s.phones.ranked().above(new(max(after, r.First[:len(r.First)-1])), func(n string) bool {
		take(n)
		return n < r.Last && len(found) < limit
	})
	for n := range s.ix.aliases {
		take(n)
	}
	slices.Sort(found)
	for _, n := range found[:min(len(found), limit)] {
		out = append(out, s.ownerOf(n))
	}
	return out
}
