package fsm

import (
	"cmp"
	"fmt"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// NumberList is a named list of numbers that must match in full. Two names have a special meaning: "whitelist", which
// overrides every blacklist, and "emergency".
type NumberList struct {
	Name    string
	Numbers []string // sorted
	Groups  []string
	Memo    string
}

var numberListEntity = Entity{
	Kind: SubjectNumberList, Name: "number list", Path: "/number-lists", Key: "name",
	Help:  "Numbers for the black and white lists of gateways; whitelist and emergency are the system's own",
	store: storeOf(maxLists, validName, func(s *State) table[string, NumberList] { return s.lists }),
}

// Subject implements [Record].
func (l *NumberList) Subject() Subject { return Subject{SubjectNumberList, l.Name} }

func (l *NumberList) key() *string { return &l.Name }

// Describe implements [Record].
func (l *NumberList) Describe(d *schema.Description) {
	d.Group("numbers")
	schema.Add(d, 1, "numbers", &l.Numbers, numberSet, "Whole numbers").Common().Bulky()
	schema.Add(d, 2, "groups", &l.Groups, groupRefs, "Number groups whose members are on the list, too").Common()
	schema.Add(d, 10, "memo", &l.Memo, longText, "Free text for people").Common()
}

func (l *NumberList) fields(c *wire.Codec) {
	name(c, &l.Name)
	schema.Wire(c, l)
	c.Extra().End()
}

func (l *NumberList) admit(s *State, old *NumberList) Result {
	if l.Name == listEmergency && len(l.Groups) > 0 {
		return invalid("groups", "emergency calls pass without money, so this list names each number itself")
	}
	return s.growListed(len(l.Numbers) - len(cmp.Or(old, &NumberList{}).Numbers))
}

func (l *NumberList) release(s *State) Result { return s.growListed(-len(l.Numbers)) }

// growListed adds n, which may be negative, to the total size of all number lists and groups. It returns Full if the
// total would exceed maxListed.
func (s *State) growListed(n int) Result {
	if s.ix.listed+n > maxListed {
		return refuse(Full, fmt.Sprintf("%d numbers in all lists", maxListed))
	}
	s.ix.listed += n
	return Result{}
}
