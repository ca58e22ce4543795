package lists

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

const maxListed = 5_000_000 // numbers in all lists

// NumberList is a named list of numbers that must match in full. Two names have a special meaning: "whitelist", which
// overrides every blacklist, and "emergency".
type NumberList struct {
	Name    string
	Numbers []string // sorted
	Groups  []string
	Memo    string
}

// NumberListEntity describes the number list as an entity.
var NumberListEntity = core.Entity{
	Kind: core.SubjectNumberList, Path: "/number-lists", Key: "name",
	Help: "Numbers for the black and white lists of gateways; whitelist and emergency are the system's own",
	New:  func(id string) core.Record { return &NumberList{Name: id} },
}

// Subject implements [core.Record].
func (l *NumberList) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectNumberList, ID: l.Name}
}

// Describe implements [core.Record].
func (l *NumberList) Describe(d *schema.Description) {
	d.Group("numbers")
	schema.Add(d, 1, "numbers", &l.Numbers, core.NumberSet, "Whole numbers").Common().Bulky()
	schema.Add(d, 2, "groups", &l.Groups, groupRefs, "Number groups whose members are on the list, too").Common()
	schema.Add(d, 10, "memo", &l.Memo, core.LongText, "Free text for people").Common()
}

// Fields implements [core.Encodable].
func (l *NumberList) Fields(c *wire.Codec) {
	core.WireName(c, &l.Name)
	schema.Wire(c, l)
	c.Extra().End()
}

func (s *State) admitNumberList(_ *core.Tx, l, old *NumberList) core.Outcome {
	if l.Name == EmergencyList && len(l.Groups) > 0 {
		return core.Invalidf("groups", "emergency calls pass without money, so this list names each number itself")
	}
	return s.growListed(len(l.Numbers) - len(cmp.Or(old, &NumberList{}).Numbers))
}

func (s *State) releaseNumberList(_ *core.Tx, l *NumberList) core.Outcome {
	return s.growListed(-len(l.Numbers))
}

// growListed adds n, which may be negative, to the total size of all number lists and groups. It returns Full if the
// total would exceed maxListed.
func (s *State) growListed(n int) core.Outcome {
	if s.ix.listed+n > maxListed {
		return core.Reject(core.Full, fmt.Sprintf("%d numbers in all lists", maxListed))
	}
	s.ix.listed += n
	return core.Outcome{}
}

// The names of the system-wide number lists.
const (
	EmergencyList = "emergency" // calls to these numbers skip the lock, balance, limit and list checks
	Whitelist     = "whitelist" // overrides every blacklist
)

// Listed reports whether a number is on the named list or in one of its groups. An unknown list is empty.
func (s *State) Listed(list, n string) bool {
	l := s.lists.Get(list)
	return l != nil && (number.Listed(l.Numbers, n) || slices.ContainsFunc(l.Groups, func(id string) bool { return s.inGroup(id, n) }))
}

// DenyListed is like [State.Listed], but for deny lists. It also matches the number with * and # removed, because some
// carriers strip those characters.
func (s *State) DenyListed(list, n string) bool {
	return s.Listed(list, n) || s.Listed(list, number.Bare(n))
}

// EitherListed reports whether a list contains a number in its form before or after the dial plan.
func (s *State) EitherListed(list, given, rewritten string) bool {
	return s.Listed(list, given) || rewritten != given && s.Listed(list, rewritten)
}

// NumberList returns the number list with the given name and reports whether it exists.
func (s *State) NumberList(name string) (NumberList, bool) { return table.Copy(s.lists, name) }

// ContainsNumber reports whether a number list or a number group contains a normalised number.
func (s *State) ContainsNumber(set core.Subject, n string) bool {
	if set.Kind == core.SubjectNumberList {
		return s.Listed(set.ID, n)
	}
	g := s.groups.Get(set.ID)
	return g != nil && s.inGroup(g.ID, n)
}
