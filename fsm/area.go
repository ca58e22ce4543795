package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// Area is a destination and its type, such as a city, a state, a mobile network or a premium service. A number belongs
// to the area with the longest matching prefix.
type Area struct {
	ID        string
	Prefixes  []string // sorted
	Type      AreaType
	Country   string
	Locations string // number table that maps its numbers to a prefix of their home area
	Note      string
}

// AreaType is the kind of service that the numbers of an area have.
type AreaType uint8

// The types of areas.
const (
	AreaFixed AreaType = iota
	AreaMobile
	AreaTollFree
	AreaPremium
	AreaSatellite
	AreaEmergency // lists whole numbers, not prefixes, since such calls skip the money check
)

// Reach is a calling permission that says how far calls may go. Each value includes the values declared after it.
type Reach uint8

// The values of Reach, from the widest to the narrowest.
const (
	ReachInternational Reach = iota
	ReachDomestic
	ReachLocal
	ReachInternal // only to phones on this switch
)

// Limits on the number of areas and on the total number of their prefixes.
const (
	maxAreas        = 100_000
	maxAreaPrefixes = 1_000_000
)

var (
	areaRef   = schema.Ref("area")
	areaType  = schema.Enum[AreaType]("fixed", "mobile", "toll-free", "premium", "satellite", "emergency")
	areaTypes = schema.List(schema.Enum[AreaType](areaType.Values[:AreaEmergency]...), int(AreaEmergency))
	callReach = schema.Enum[Reach]("international", "domestic", "local", "internal")
)

// String returns the name of the type.
func (t AreaType) String() string { return areaType.Values[t] }

// String returns the name of the reach.
func (r Reach) String() string { return callReach.Values[r] }

var areaEntity = Entity{
	Kind: SubjectArea, Name: "area", Path: "/areas", Key: "id",
	Help:  "Destinations with their types, for rights such as no premium or only domestic",
	store: storeOf(maxAreas, validName, func(s *State) table[string, Area] { return s.areas }),
}

// Subject implements [Record].
func (a *Area) Subject() Subject { return Subject{SubjectArea, a.ID} }

func (a *Area) key() *string { return &a.ID }

// Describe implements [Record].
func (a *Area) Describe(d *schema.Description) {
	d.Group("numbers")
	schema.Add(d, 1, "prefixes", &a.Prefixes, prefixList, "What its numbers begin with, from the country code on; of an emergency area, the whole numbers").Required()
	schema.Add(d, 2, "type", &a.Type, areaType, "Kind of service").Common()
	schema.Add(d, 3, "country", &a.Country, nameText, "Tells countries apart that share a country code, such as CA").Default("its country code")
	schema.Add(d, 4, "locations", &a.Locations, numberTableRef, "Number table that gives its numbers a prefix of the area where they are at home")
	schema.Add(d, 19, "note", &a.Note, longText, "Free text for people").Common()
}

func (a *Area) fields(c *wire.Codec) {
	name(c, &a.ID)
	schema.Wire(c, a)
	c.Extra().End()
}

func (a *Area) admit(s *State, old *Area) Result {
	old = cmp.Or(old, &Area{})
	for _, p := range a.Prefixes {
		if a.Type != AreaEmergency && p != number.International(p) || p == "" {
			return invalid("prefixes", "%q: want digits from the country code on", p)
		}
		if other := s.ix.areas[p]; other != "" && other != a.ID {
			return refuse(Conflict, fmt.Sprintf("area %q has the prefix %s, too", other, p))
		}
	}
	if len(s.ix.areas)+len(a.Prefixes)-len(old.Prefixes) > maxAreaPrefixes {
		return refuse(Full, fmt.Sprintf("%d prefixes in all areas", maxAreaPrefixes))
	}
	s.ix.areas.replace(a.ID, old.Prefixes, a.Prefixes)
	return Result{}
}

func (a *Area) release(s *State) Result {
	s.ix.areas.replace(a.ID, a.Prefixes, nil)
	return Result{}
}

// claims maps each number or prefix to the ID of the record that it belongs to.
type claims map[string]string

func (c claims) replace(id string, old, next []string) {
	for _, n := range old {
		delete(c, n)
	}
	for _, n := range next {
		c[n] = id
	}
}

// Place describes a number according to the configured areas.
type Place struct {
	Area    string // the number's home area; empty: unknown
	Type    AreaType
	Country string
}

// areaOf returns the area of an international number and the length of the matching prefix, or nil if there is none.
// Emergency areas are ignored.
func (s *State) areaOf(n string) (*Area, int) {
	for length := len(n); length > 0 && len(s.ix.areas) > 0; length-- {
		if id, ok := s.ix.areas[n[:length]]; ok {
			if a := s.areas.get(id); a.Type != AreaEmergency {
				return a, length
			}
		}
	}
	return nil, 0
}

func (s *State) placeOf(n string) Place {
	n = number.International(n)
	p := Place{Country: number.Country(n)}
	a, length := s.areaOf(n)
	if a != nil {
		p.Area, p.Type = a.ID, a.Type
		if length >= len(p.Country) { // an area for all of +1 does not make Jamaica domestic
			p.Country = cmp.Or(a.Country, p.Country)
		}
		location, _ := s.tableValue(a.Locations, n)
		if home, _ := s.areaOf(location); home != nil {
			p.Area = home.ID
		}
	}
	// Well-known premium and satellite prefixes are recognized even without a configured area.
	if code, _ := number.Longest([]string{"1900", "979"}, n); len(code) > length {
		p.Type = AreaPremium
	} else if code, _ := number.Longest([]string{"870", "881", "88216"}, n); len(code) > length {
		p.Type = AreaSatellite
	}
	return p
}

// Emergency reports whether a number is on the "emergency" list or belongs to an emergency area.
func (s *State) Emergency(n string) bool {
	id, ok := s.ix.areas[n]
	return ok && s.areas.get(id).Type == AreaEmergency || s.listed(listEmergency, n)
}

// Rights say which kinds of destinations may be called.
type Rights struct {
	Reach     Reach
	HomeArea  string
	DenyTypes []AreaType
}

func (r *Rights) describe(d *schema.Description, first uint16) {
	schema.Add(d, first, "reach", &r.Reach, callReach, "How far from the home area calls may go; internal is to phones of this switch").VOS("callLevel")
	schema.Add(d, first+1, "home_area", &r.HomeArea, areaRef, "Area from which local and domestic are reckoned")
	schema.Add(d, first+2, "deny_types", &r.DenyTypes, areaTypes, "Types of areas that may not be called, such as premium,satellite")
}

// check requires a home area for the local and domestic reaches. The area cannot be derived from the caller's number,
// because an intruder can send any number.
func (r *Rights) check() error {
	if (r.Reach == ReachLocal || r.Reach == ReachDomestic) && r.HomeArea == "" {
		return fmt.Errorf("home_area: the reach %s needs one", r.Reach)
	}
	return nil
}

// beyond returns the reason why the rights do not allow a call's callee or its routing number, or "" if the call is
// allowed.
func (s *State) beyond(r *Rights, d *decision) string {
	if r.Reach == ReachInternational && len(r.DenyTypes) == 0 || s.calledPhone(d.callee) != nil && !d.throughGateway() {
		return ""
	}
	country := ""
	if home := s.areas.get(r.HomeArea); home != nil && len(home.Prefixes) > 0 {
		country = cmp.Or(home.Country, number.Country(home.Prefixes[0]))
	}
	for _, n := range [...]string{d.callee, d.routed()} {
		switch to := s.placeOf(n); {
		case slices.Contains(r.DenyTypes, to.Type):
			return "is a " + to.Type.String() + " number"
		case r.Reach == ReachInternal, r.Reach >= ReachDomestic && to.Country != country, r.Reach == ReachLocal && to.Area != r.HomeArea:
			return "is not " + r.Reach.String()
		}
	}
	return ""
}

// sameArea reports whether the caller and the callee have the same home area, and whether both areas are known.
func (s *State) sameArea(d *decision) (same, known bool) {
	from, to := s.placeOf(d.caller).Area, s.placeOf(d.routed()).Area
	return from != "" && from == to, from != "" && to != ""
}

// ingressTable returns the rate table with which the mapping gateway prices a call, or "" if the account's table
// applies.
func (s *State) ingressTable(d *decision) string {
	g, special := d.ingress, ""
	if g.SameAreaRates != "" || g.UnknownAreaRates != "" {
		if same, known := s.sameArea(d); same {
			special = g.SameAreaRates
		} else if !known {
			special = g.UnknownAreaRates
		}
	}
	return cmp.Or(special, g.RateTable)
}
