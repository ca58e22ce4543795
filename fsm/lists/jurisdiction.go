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
	r, _ := s.regionOf(n)
	if r.locations != "" {
		location, _ := s.TableValue(r.locations, n)
		if at, found := s.regionOf(location); found {
			return at.state
		}
	}
	return r.state
}

// region holds the facts about a North American area that [State.StateOf] needs. Indexing them by prefix saves a
// second lookup for each number.
type region struct {
	state     string // empty if the area's numbers have no US state
	locations string // ID of the home location table; see Area.Locations
}

func (a *Area) region() region {
	if a.Type > AreaMobile || a.Country != "" && !strings.EqualFold(a.Country, "US") && !strings.EqualFold(a.Country, "USA") {
		return region{locations: a.Locations}
	}
	return region{state: cmp.Or(a.State, a.ID), locations: a.Locations}
}

// regionOf returns the region with the longest prefix that matches n, and reports whether there is one. It ignores
// prefixes that are shorter than an area code.
func (s *State) regionOf(n string) (region, bool) {
	for length := min(len(n), nanpDigits); length >= areaCodeDigits; length-- {
		if s.ix.nanpLengths[length] == 0 {
			continue
		}
		if r, found := s.ix.regions[n[:length]]; found {
			return r, true
		}
	}
	return region{}, false
}

// replaceArea updates the indexes when an area changes. The argument old lists the area's previous prefixes. To delete
// an area, pass an empty Area as next.
func (x *indexes) replaceArea(old []string, next *Area) {
	x.areas.Replace(next.ID, old, next.Prefixes)
	for _, p := range old {
		if _, found := x.regions[p]; found {
			delete(x.regions, p)
			x.nanpLengths[len(p)]--
		}
	}
	for _, p := range next.Prefixes {
		if _, found := x.regions[p]; !found && len(p) <= nanpDigits && strings.HasPrefix(p, "1") {
			x.regions[p] = next.region()
			x.nanpLengths[len(p)]++
		}
	}
}
