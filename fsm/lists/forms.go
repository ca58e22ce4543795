package lists

import (
	"cmp"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/number"
)

// Has reports whether any form of a number, such as before or after a dial plan, is on the named list or in one of its
// groups. An unknown list is treated as empty.
func (s *State) Has(list string, n number.Form) bool {
	l := s.lists.Get(list)
	return l != nil && (number.Listed(l.Numbers, n.Digits) || number.InRanges(s.ix.patterns[list].ranges, n.Digits) ||
		slices.ContainsFunc(l.Groups, func(id string) bool { return s.inGroup(id, n) }))
}

// HasComplete is like [State.Has], but ignores prefixes, ranges and tables.
func (s *State) HasComplete(list, n string) bool {
	l := s.lists.Get(list)
	inGroup := func(id string) bool { return number.Listed(s.groups.Get(id).Numbers, n) }
	return l != nil && (number.Listed(l.Numbers, n) || slices.ContainsFunc(l.Groups, inGroup))
}

// Admits reports whether a number is on a gateway's white list. If the gateway has no white list, it returns true.
func (s *State) Admits(list string, f *number.Forms) bool {
	return list == "" || number.Any(f.Admitting(true), func(n number.Form) bool { return s.Has(list, n) })
}

// Bars reports whether any form of a number is on a gateway's black list and is not exempted by the system's white
// list.
func (s *State) Bars(list string, f *number.Forms) bool {
	return list != "" && number.Any(f.All(), func(n number.Form) bool { return s.Blocks(list, n) && !s.Lifted(f, n.Digits) })
}

// Lifted reports whether the system's white list exempts the number n from blacklists. The number may be listed in any
// format, such as the national format. If a dial plan replaces n with a different number, an entry for that other
// number does not exempt n. The first argument holds the variants of n before and after the dial plans.
func (s *State) Lifted(f *number.Forms, n string) bool {
	return s.lists.Get(Whitelist) != nil && (s.Listed(Whitelist, n) ||
		number.Any(f.Admitting(true), func(w number.Form) bool { return f.Same(w.Digits, n) && s.Has(Whitelist, w) }))
}

// OfType reports whether the number n has one of the given types, such as premium rate. It returns false if n is in a
// local format or its type is unknown.
func (s *State) OfType(n number.Form, types []AreaType) bool {
	t, length := s.typeOf(n.Digits)
	return !n.Local && length >= max(n.Least, 1) && slices.Contains(types, t)
}

// typeOf returns the type of an international number and the length of the prefix that determines the type. An area
// overrides the numbering plan, unless it is a whole country with the default type. Such an area only says where numbers are.
func (s *State) typeOf(n string) (AreaType, int) {
	a, length := s.AreaOf(n)
	if code, _ := number.Longest([]string{"1900", "979"}, n); len(code) > length {
		return AreaPremium, len(code)
	}
	if code, _ := number.Longest([]string{"870", "881", "88216"}, n); len(code) > length {
		return AreaSatellite, len(code)
	}
	if s.env.Since(core.LevelNumberTypes) && (a == nil || a.Type == AreaFixed && length <= len(number.Country(n))) {
		if t, digits := number.TypeOf(n); t != number.Fixed {
			return [...]AreaType{number.Mobile: AreaMobile, number.TollFree: AreaTollFree, number.Premium: AreaPremium}[t], digits
		}
	}
	if a == nil {
		return AreaFixed, 0
	}
	return a.Type, length
}

// InMobileArea reports whether the operator has put an international number into an area of the type mobile.
func (s *State) InMobileArea(n string) bool {
	n = number.International(n)
	a, _ := s.AreaOf(n)
	t, _ := s.typeOf(n)
	return a != nil && a.Type == AreaMobile && t == AreaMobile
}

// Received returns the forms of a number that is checked outside the admission of a call.
func (s *State) Received(n string) number.Forms {
	f := number.Received(n)
	if s.env.Since(core.LevelNumberPlans) {
		s.Plan(&f)
	}
	return f
}

// Plan lets the deny rules see a number as the numbering plans explain it. A number that begins with 1 is in North America,
// unless the operator has put it into an area of China, and it was dialled without an international prefix.
func (s *State) Plan(f *number.Forms) {
	if f.Planned = true; strings.HasPrefix(f.Number, "1") && !strings.HasPrefix(f.Received, "0") {
		a, _ := s.AreaOf(f.Number)
		f.National = a != nil && (a.Country == "86" || strings.EqualFold(a.Country, "CN"))
	}
}

// Beyond checks a callee and its routing number against the calling rights r. It returns the reason why the call is
// forbidden, or "" if the call is allowed.
func (s *State) Beyond(r *Rights, n *number.Parties) string {
	country := ""
	if home := s.FindArea(r.HomeArea); home != nil && len(home.Prefixes) > 0 {
		country = cmp.Or(home.Country, number.Country(home.Prefixes[0]))
	}
	for _, f := range [...]*number.Forms{&n.Callee, &n.Routing} {
		for i, t := range r.DenyTypes {
			if number.Any(f.All(), func(form number.Form) bool { return s.OfType(form, r.DenyTypes[i:i+1]) }) {
				return "is a " + t.String() + " number"
			}
		}
		switch to := s.PlaceOf(f.Number); {
		case f.Number == "":
		case slices.Contains(r.DenyTypes, to.Type):
			return "is a " + to.Type.String() + " number"
		case r.Reach == ReachInternal, r.Reach >= ReachDomestic && to.Country != country, r.Reach == ReachLocal && to.Area != r.HomeArea:
			return "is not " + r.Reach.String()
		}
	}
	return ""
}

// NeverCalls reports whether any form of a caller number is on the do-not-originate list.
func (s *State) NeverCalls(caller *number.Forms) bool {
	return s.lists.Get(DoNotOriginate) != nil && s.Bars(DoNotOriginate, caller)
}

// SameArea reports whether the caller and the callee have the same home area, and whether both areas are known.
func (s *State) SameArea(n *number.Parties) (same, known bool) {
	from, to := s.PlaceOf(n.Caller.Number).Area, s.PlaceOf(cmp.Or(n.Routing.Number, n.Callee.Number)).Area
	return from != "" && from == to, from != "" && to != ""
}
