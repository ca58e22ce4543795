package fsm

import (
	"slices"

	"tandem/fsm/number"
)

// NumberFacts holds everything that the state knows about a number.
type NumberFacts struct {
	Place
	Owner  NumberOwner       // Phone is empty if the number is not ours
	Lists  []string          // number lists that contain the number
	Tables map[string]string // the number's value in each number table that contains it
}

// NumberOwner identifies the phone and account that a number belongs to.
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

// NumberOwners returns, in order, up to limit phone numbers and aliases that are in range r and sort after the given
// number.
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
