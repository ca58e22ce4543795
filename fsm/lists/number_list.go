package lists

import (
	"cmp"
	"fmt"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

const maxListed = 5_000_000 // numbers in all lists

// NumberList is a named list of numbers, ranges and wildcards. Three names are special. The list
// "whitelist" exempts its numbers from blacklists, the list "emergency" holds the emergency numbers, and the list
// "do-not-originate" holds the numbers from which no call is accepted.
type NumberList struct {
	Name    string
	Numbers []string // sorted
	Groups  []string
	Memo    string
}

// NumberListEntity describes the number list as an entity.
var NumberListEntity = core.Entity{
	Kind: core.SubjectNumberList, Path: "/number-lists", Key: "name",
	Help: "A number list serves as a gateway's blacklist or whitelist. Three lists are special and apply to the whole " +
		"system: the lists with the IDs whitelist, emergency and do-not-originate",
	New: func(id string) core.Record { return &NumberList{Name: id} },
}

// Subject implements [core.Record].
func (l *NumberList) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectNumberList, ID: l.Name}
}

// Describe implements [core.Record].
func (l *NumberList) Describe(d *schema.Description) {
	d.Group("list members")
	schema.Add(d, 1, "numbers", &l.Numbers, core.NumberEntries,
		"Complete numbers and ranges. In a blacklist, an entry such as 4490* blocks all numbers that start with its digits").
		Label("Numbers and ranges").Example("442079460001,442079460002").Basic().Bulky()
	schema.Add(d, 2, "groups", &l.Groups, groupRefs,
		"The list also contains all members of these number groups").
		Label("Number groups").Basic()
	schema.Add(d, 10, "memo", &l.Memo, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note").Basic()
}

// Fields implements [core.Encodable].
func (l *NumberList) Fields(c *wire.Codec) {
	core.WireName(c, &l.Name)
	schema.Wire(c, l)
	c.Extra().End()
}

func (s *State) admitNumberList(_ *core.Tx, l, old *NumberList) core.Outcome {
	if o := s.admitRanges(l); o.Code != core.OK {
		return o
	}
	if l.Name == EmergencyList && len(l.Groups) > 0 {
		return core.Invalidf("groups", "the emergency list cannot use number groups: emergency calls need no balance, so list each number individually")
	}
	o := s.growListed(len(l.Numbers) - len(cmp.Or(old, &NumberList{}).Numbers))
	if o.Code == core.OK {
		s.ix.setPatterns(l.Name, patternsOf(l))
	}
	return o
}

func (s *State) releaseNumberList(_ *core.Tx, l *NumberList) core.Outcome {
	s.ix.setPatterns(l.Name, patterns{})
	return s.growListed(-len(l.Numbers))
}

// growListed adds n, which may be negative, to the total size of all number lists and groups. It returns Full if the
// total would exceed maxListed.
func (s *State) growListed(n int) core.Outcome {
	if s.ix.listed+n > maxListed {
		return core.Reject(core.Full, fmt.Sprintf("all lists together can hold at most %d numbers", maxListed))
	}
	s.ix.listed += n
	return core.Outcome{}
}

// The names of the system-wide number lists.
const (
	EmergencyList = "emergency" // calls to these numbers skip the lock, balance, limit and list checks
	Whitelist     = "whitelist" // overrides every blacklist

	DoNotOriginate = "do-not-originate" // calls from these numbers are rejected
)

// Listed reports whether a number is on the named list or in one of its groups. An unknown list is empty.
func (s *State) Listed(list, n string) bool { return s.Has(list, number.Form{Digits: n}) }

// NumberList returns the number list with the given name and reports whether it exists.
func (s *State) NumberList(name string) (NumberList, bool) { return table.Copy(s.lists, name) }

// ContainsNumber reports whether a number list or a number group contains a normalised number. A list is read as a
// black list.
func (s *State) ContainsNumber(set core.Subject, n string) bool {
	if set.Kind == core.SubjectNumberList {
		return s.Blocks(set.ID, number.Form{Digits: n})
	}
	g := s.groups.Get(set.ID)
	return g != nil && s.inGroup(g.ID, number.Form{Digits: n})
}
