package lists

import (
	"cmp"
	"fmt"

	"tandem/cluster/wire"
	"tandem/fsm/core"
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
	Locations string // number table that maps a number to a prefix of its home area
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
	AreaEmergency // Prefixes holds whole numbers, because these calls skip the balance check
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
	callReach = schema.Enum[Reach]("international", "domestic", "local", "internal")
)

// AreaTypes is the type of a setting that lists area types. [AreaEmergency] is not allowed in it.
var AreaTypes = schema.List(schema.Enum[AreaType](areaType.Values[:AreaEmergency]...), int(AreaEmergency))

// String returns the name of the type.
func (t AreaType) String() string { return areaType.Values[t] }

// String returns the name of the reach.
func (r Reach) String() string { return callReach.Values[r] }

// AreaEntity describes the area as an entity.
var AreaEntity = core.Entity{
	Kind: core.SubjectArea, Path: "/areas", Key: "id",
	Help: "Destinations with their types, for rights such as no premium or only domestic",
	New:  func(id string) core.Record { return &Area{ID: id} },
}

// Subject implements [core.Record].
func (a *Area) Subject() core.Subject { return core.Subject{Kind: core.SubjectArea, ID: a.ID} }

// Describe implements [core.Record].
func (a *Area) Describe(d *schema.Description) {
	d.Group("numbers")
	schema.Add(d, 1, "prefixes", &a.Prefixes, core.PrefixList, "What its numbers begin with, from the country code on; of an emergency area, the whole numbers").Required()
	schema.Add(d, 2, "type", &a.Type, areaType, "Kind of service").Common()
	schema.Add(d, 3, "country", &a.Country, core.NameText, "Tells countries apart that share a country code, such as CA").Default("its country code")
	schema.Add(d, 4, "locations", &a.Locations, NumberTableRef, "Number table that gives its numbers a prefix of the area where they are at home")
	schema.Add(d, 19, "note", &a.Note, core.LongText, "Free text for people").Common()
}

// Fields implements [core.Encodable].
func (a *Area) Fields(c *wire.Codec) {
	core.WireName(c, &a.ID)
	schema.Wire(c, a)
	c.Extra().End()
}

func (s *State) admitArea(_ *core.Tx, a, old *Area) core.Outcome {
	old = cmp.Or(old, &Area{})
	for _, p := range a.Prefixes {
		if a.Type != AreaEmergency && p != number.International(p) || p == "" {
			return core.Invalidf("prefixes", "%q: want digits from the country code on", p)
		}
		if other := s.ix.areas[p]; other != "" && other != a.ID {
			return core.Reject(core.Conflict, fmt.Sprintf("area %q has the prefix %s, too", other, p))
		}
	}
	if len(s.ix.areas)+len(a.Prefixes)-len(old.Prefixes) > maxAreaPrefixes {
		return core.Reject(core.Full, fmt.Sprintf("%d prefixes in all areas", maxAreaPrefixes))
	}
	s.ix.areas.Replace(a.ID, old.Prefixes, a.Prefixes)
	return core.Outcome{}
}

func (s *State) releaseArea(_ *core.Tx, a *Area) core.Outcome {
	s.ix.areas.Replace(a.ID, a.Prefixes, nil)
	return core.Outcome{}
}

// Claims maps each number or prefix to the ID of the record that it belongs to.
type Claims map[string]string

// Replace removes the claims on the numbers in old, and assigns the numbers in next to the record id.
func (c Claims) Replace(id string, old, next []string) {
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

// AreaOf returns the area of an international number and the length of the matching prefix, or nil if there is none.
// Emergency areas are ignored.
func (s *State) AreaOf(n string) (*Area, int) {
	for length := len(n); length > 0 && len(s.ix.areas) > 0; length-- {
		if id, ok := s.ix.areas[n[:length]]; ok {
			if a := s.areas.Get(id); a.Type != AreaEmergency {
				return a, length
			}
		}
	}
	return nil, 0
}

// PlaceOf returns the home area, type and country of a number.
func (s *State) PlaceOf(n string) Place {
	n = number.International(n)
	p := Place{Country: number.Country(n)}
	a, length := s.AreaOf(n)
	if a != nil {
		p.Area, p.Type = a.ID, a.Type
		if length >= len(p.Country) { // an area for all of +1 must not override the country of Jamaican numbers
			p.Country = cmp.Or(a.Country, p.Country)
		}
		location, _ := s.TableValue(a.Locations, n)
		if home, _ := s.AreaOf(location); home != nil {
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
	return ok && s.areas.Get(id).Type == AreaEmergency || s.Listed(EmergencyList, n)
}

// Rights say which kinds of destinations may be called.
type Rights struct {
	Reach     Reach
	HomeArea  string
	DenyTypes []AreaType
}

// Describe adds the three settings of the rights to a record's description, numbered from first.
func (r *Rights) Describe(d *schema.Description, first uint16) {
	schema.Add(d, first, "reach", &r.Reach, callReach, "How far from the home area calls may go; internal is to phones of this switch").VOS("callLevel")
	schema.Add(d, first+1, "home_area", &r.HomeArea, areaRef, "Area from which local and domestic are reckoned")
	schema.Add(d, first+2, "deny_types", &r.DenyTypes, AreaTypes, "Types of areas that may not be called, such as premium,satellite")
}

// Check returns an error if Reach is ReachLocal or ReachDomestic and HomeArea is empty. The home area cannot be derived
// from the caller's number, because an intruder can send any number.
func (r *Rights) Check() error {
	if (r.Reach == ReachLocal || r.Reach == ReachDomestic) && r.HomeArea == "" {
		return fmt.Errorf("home_area: the reach %s needs one", r.Reach)
	}
	return nil
}

// FindArea returns the stored area, or nil. The caller must not change the area or keep the pointer after the current
// log entry has been applied.
func (s *State) FindArea(id string) *Area { return s.areas.Get(id) }
