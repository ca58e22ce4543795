package lists

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// Area is a destination and its type, such as a city, a state, a mobile network or a premium service. A number belongs
// to the area with the longest matching prefix.
type Area struct {
	ID        string
	Name      string   // display name, in any language
	Prefixes  []string // sorted
	Type      AreaType
	Country   string
	Locations string // number table that maps a number to a prefix of the area where it is located
	State     string // the US state, for the jurisdiction of calls; empty: the area is a state of its own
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
	AreaEmergency // its Prefixes must match the whole number, because such calls skip the balance check
)

// Reach is a calling permission that says how far calls may go. Each value also permits everything that the narrower
// values permit.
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

// restrictedRoles lists the kinds of record to which the settings in [Rights] apply.
const restrictedRoles = "customer mapping routing phone time-rule card-batch"

// AreaTypes is the schema type for settings that hold a list of area types. The list cannot contain [AreaEmergency].
var AreaTypes = schema.List(schema.Enum[AreaType](areaType.Values[:AreaEmergency]...), int(AreaEmergency))

// String returns the name of the type.
func (t AreaType) String() string { return areaType.Values[t] }

// String returns the name of the reach.
func (r Reach) String() string { return callReach.Values[r] }

// AreaEntity describes the area as an entity.
var AreaEntity = core.Entity{
	Kind: core.SubjectArea, Path: "/areas", Key: "id",
	Help: "An area assigns a type and a location to a set of prefixes. Rules use areas to block calls, such as premium or international calls",
	New:  func(id string) core.Record { return &Area{ID: id} },
}

// Subject implements [core.Record].
func (a *Area) Subject() core.Subject { return core.Subject{Kind: core.SubjectArea, ID: a.ID} }

// Describe implements [core.Record].
func (a *Area) Describe(d *schema.Description) {
	d.Group("area numbers")
	schema.Add(d, 1, "prefixes", &a.Prefixes, core.PrefixList,
		"The prefixes of the area's numbers, including the country code. For an emergency area, enter the complete numbers").
		Label("Area prefixes").Example("4420,4421").Required()
	schema.Add(d, 2, "type", &a.Type, areaType,
		"The kind of service that these numbers provide. Accounts and gateways can block calls by type").
		Label("Number type").Default("fixed").Basic()
	schema.Add(d, 3, "country", &a.Country, core.NameText,
		"A label for the area's country. It tells apart countries that share a country code, such as Canada and "+
			"the United States").
		Label("Country label").Example("CA").Default("the country code")
	schema.Add(d, 4, "locations", &a.Locations, NumberTableRef,
		"For mobile numbers: a number table that gives the home location of each number in this area. For "+
			"example, the row 861380010*,8610 places numbers that start with 861380010 in the geographic area with "+
			"the prefix 8610").
		Label("Home location table")
	schema.Add(d, 5, "name", &a.Name, core.ShortText, "Name that CDRs and reports show for calls to this area").
		Label("Display name").Example("New York, USA").Basic()
	schema.Add(d, 19, "note", &a.Note, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note").Basic()
	schema.Add(d, 200, "state", &a.State, core.NameText,
		"The US state that the area lies in. A call between two areas with the same state is priced as intrastate").
		Label("US state").Example("NJ").Default("the ID of the area")
}

// Fields implements [core.Encodable].
func (a *Area) Fields(c *wire.Codec) {
	core.WireName(c, &a.ID)
	schema.Wire(c, a)
	c.Extra().End()
}

// CheckArea checks the prefixes of an area against the other areas. It changes nothing.
func (s *State) CheckArea(a *Area) core.Outcome {
	for _, p := range a.Prefixes {
		if a.Type != AreaEmergency && p != number.International(p) || p == "" {
			return core.Invalidf("prefixes", "%q must be digits that start with the country code, such as 4420", p)
		}
		if other := s.ix.areas[p]; other != "" && other != a.ID {
			return core.Reject(core.Conflict, fmt.Sprintf("area %q already has the prefix %s", other, p))
		}
	}
	return core.Outcome{}
}

// AreaRoom returns how many more prefixes all areas together can have.
func (s *State) AreaRoom() int { return maxAreaPrefixes - len(s.ix.areas) }

func (s *State) admitArea(_ *core.Tx, a, old *Area) core.Outcome {
	if o := s.CheckArea(a); o.Code != core.OK {
		return o
	}
	old = cmp.Or(old, &Area{})
	if len(a.Prefixes)-len(old.Prefixes) > s.AreaRoom() {
		return core.Reject(core.Full, fmt.Sprintf("all areas together can have at most %d prefixes", maxAreaPrefixes))
	}
	s.ix.replaceArea(old.Prefixes, a)
	return core.Outcome{}
}

func (s *State) releaseArea(_ *core.Tx, a *Area) core.Outcome {
	s.ix.replaceArea(a.Prefixes, &Area{})
	return core.Outcome{}
}

// Claims maps each number or prefix to the ID of the record that it belongs to.
type Claims map[string]string

// Replace updates the phone numbers that are assigned to the record with the given ID. It removes the old numbers from
// the map and then adds the new ones.
func (c Claims) Replace(id string, old, next []string) {
	for _, n := range old {
		delete(c, n)
	}
	for _, n := range next {
		c[n] = id
	}
}

// Place holds the area, area type and country of a phone number.
type Place struct {
	Area    string // the number's home area; empty: unknown
	Type    AreaType
	Country string
}

// AreaOf returns the area of an international number and the length of the matching prefix. The area is nil if no
// prefix matches. Emergency areas are ignored.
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

// AreaName finds the area for a number by longest prefix match and returns its display name, or "" if none matches. A short
// emergency number has only the name of its emergency area.
func (s *State) AreaName(to number.Destination) string {
	if to = s.Recognise(to); to.ShortEmergency() {
		if a := s.areas.Get(s.ix.areas[to.Callee()]); a != nil && a.Type == AreaEmergency {
			return a.Name
		}
	}
	if a, _ := s.AreaOf(to.International()); a != nil {
		return a.Name
	}
	return ""
}

// PlaceOf returns the home area, type and country of a number.
func (s *State) PlaceOf(n string) Place {
	n = number.International(n)
	p := Place{Country: number.Country(n)}
	a, length := s.AreaOf(n)
	if a != nil {
		p.Area = a.ID
		if length >= len(p.Country) { // an area for all of +1 must not override the country of Jamaican numbers
			p.Country = cmp.Or(a.Country, p.Country)
		}
		location, _ := s.TableValue(a.Locations, n)
		if home, _ := s.AreaOf(location); home != nil {
			p.Area = home.ID
		}
	}
	p.Type, _ = s.typeOf(n)
	return p
}

// Emergency reports whether a number is on the "emergency" list or belongs to an emergency area.
func (s *State) Emergency(n string) bool {
	id, ok := s.ix.areas[n]
	return ok && s.areas.Get(id).Type == AreaEmergency || s.Listed(EmergencyList, n)
}

// Recognise gives a destination the mark of an emergency call if its callee is an emergency number. It is for a number whose call
// has not been decided, or has left no mark.
func (s *State) Recognise(to number.Destination) number.Destination {
	return to.Marked(to.Emergency() || s.env.Since(core.LevelEmergencyPrices) && s.Emergency(to.Callee()))
}

// ShortEmergencies returns the emergency numbers that are too short to be international, in ascending order.
func (s *State) ShortEmergencies() (all []string) {
	if l := s.lists.Get(EmergencyList); l != nil {
		all = append(all, l.Numbers...)
	}
	s.areas.Each(func(_ string, a *Area) {
		if a.Type == AreaEmergency {
			all = append(all, a.Prefixes...)
		}
	})
	all = slices.DeleteFunc(all, func(n string) bool { return !number.Plain(n).Marked(true).ShortEmergency() })
	slices.Sort(all)
	return slices.Compact(all)
}

// AnyEmergency returns an emergency number for a call that has dialled none. It prefers 112 and 911, and otherwise
// takes the first number of the "emergency" list or of an emergency area. If the switch has none, it returns 112.
func (s *State) AnyEmergency() string {
	if s.Emergency("112") {
		return "112"
	}
	if s.Emergency("911") {
		return "911"
	}
	if l := s.lists.Get(EmergencyList); l != nil && len(l.Numbers) > 0 {
		return l.Numbers[0]
	}
	found := ""
	s.areas.Each(func(_ string, a *Area) {
		if a.Type == AreaEmergency && len(a.Prefixes) > 0 {
			found = core.MinNonEmpty(found, a.Prefixes[0])
		}
	})
	return cmp.Or(found, "112")
}

// Rights say which kinds of destinations may be called.
type Rights struct {
	Reach     Reach
	HomeArea  string
	DenyTypes []AreaType
}

// Describe adds the three settings of Rights to a record's description. The settings get consecutive field numbers,
// starting with the given number.
func (r *Rights) Describe(d *schema.Description, first uint16) {
	schema.Add(d, first, "reach", &r.Reach, callReach,
		"The farthest destinations that may be called: \"local\", \"domestic\" or \"international\", relative to the "+
			"home area. The value \"internal\" allows only calls to phones on this switch").
		Label("Farthest allowed destination").Default("international").For(restrictedRoles).VOS("callLevel")
	schema.Add(d, first+1, "home_area", &r.HomeArea, areaRef,
		"The area that defines which calls are local and which are domestic").
		Label("Home area").For(restrictedRoles)
	schema.Add(d, first+2, "deny_types", &r.DenyTypes, AreaTypes,
		"Reject calls to numbers of these types. The numbering plans say which type a number has, and areas override them").
		Label("Blocked number types").For(restrictedRoles)
}

// Restricts reports whether the rights exclude any destination.
func (r *Rights) Restricts() bool { return r.Reach != ReachInternational || len(r.DenyTypes) > 0 }

// Check returns an error if Reach is ReachLocal or ReachDomestic and HomeArea is empty. The home area cannot be derived
// from the caller's number, because an intruder can send any number.
func (r *Rights) Check() error {
	if (r.Reach == ReachLocal || r.Reach == ReachDomestic) && r.HomeArea == "" {
		return fmt.Errorf("home_area: is required when reach is %s", r.Reach)
	}
	return nil
}

// FindArea returns the stored area, or nil. The caller must not change the area or keep the pointer after the current
// log entry has been applied.
func (s *State) FindArea(id string) *Area { return s.areas.Get(id) }
