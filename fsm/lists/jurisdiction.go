package lists

import (
	"cmp"
	"strings"
)

// A number of the North American Numbering Plan has 11 digits: the country code 1, the area code (NPA), the exchange
// (NXX) and four more digits.
const (
	nanpDigits     = 11
	areaCodeDigits = 4 // including the country code
)

// StateOf returns the US state of an international number, or "" if the state is unknown. The state comes from the area
// with the longest matching prefix, which must include at least the area code. Numbers of other countries have no
// state, and neither do toll-free and premium numbers.
func (s *State) StateOf(n string) string {
	if len(n) != nanpDigits || n[0] != '1' {
		return ""
	}
	a := s.nanpArea(n)
	if a != nil && a.Locations != "" {
		location, _ := s.TableValue(a.Locations, n)
		a = cmp.Or(s.nanpArea(location), a)
	}
	if a == nil || a.Type > AreaMobile || a.Country != "" && !strings.EqualFold(a.Country, "US") && !strings.EqualFold(a.Country, "USA") {
		return ""
	}
	return cmp.Or(a.State, a.ID)
}

// nanpArea is like [State.AreaOf], but it tries only the lengths that North American prefixes have.
func (s *State) nanpArea(n string) *Area {
	for length := min(len(n), nanpDigits); length >= areaCodeDigits; length-- {
		if s.ix.nanpLengths[length] == 0 {
			continue
		}
		if id, ok := s.ix.areas[n[:length]]; ok {
			return s.areas.Get(id)
		}
	}
	return nil
}

// replaceArea updates the indexes when the prefixes of an area change.
func (x *indexes) replaceArea(id string, old, next []string) {
	x.areas.Replace(id, old, next)
	count := func(prefixes []string, change int) {
		for _, p := range prefixes {
			if len(p) <= nanpDigits && strings.HasPrefix(p, "1") {
				x.nanpLengths[len(p)] += change
			}
		}
	}
	count(old, -1)
	count(next, 1)
}
