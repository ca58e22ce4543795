package lists

import (
	"slices"

	"tandem/fsm/core"
)

// NumberListings describes where a number is listed: its area, and the number lists and number tables that contain it.
type NumberListings struct {
	Place
	Lists  []string          // the number lists that contain the number
	Tables map[string]string // the number's value in each number table that contains it
}

// Listings searches all areas, number lists and number tables for a normalised number.
func (s *State) Listings(n string) NumberListings {
	f := NumberListings{Place: s.PlaceOf(n), Tables: map[string]string{}}
	if s.Emergency(n) {
		f.Place = Place{Area: s.ix.areas[n], Type: AreaEmergency}
	}
	f.Lists = slices.DeleteFunc(s.lists.Keys(), func(list string) bool {
		return !s.ContainsNumber(core.Subject{Kind: core.SubjectNumberList, ID: list}, n)
	})
	s.numberTables.Each(func(id string, _ *NumberTable) {
		if value, found := s.TableValue(id, n); found {
			f.Tables[id] = value
		}
	})
	return f
}
