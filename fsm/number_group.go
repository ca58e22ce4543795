package fsm

import (
	"cmp"

	"tandem/cluster/wire"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// NumberGroup is a named set of numbers and prefixes, which several lists can share.
type NumberGroup struct {
	ID       string
	Numbers  []string // sorted
	Prefixes []string // sorted
	Note     string
}

var numberGroupEntity = Entity{
	Kind: SubjectNumberGroup, Name: "number group", Path: "/number-groups", Key: "id", Since: levelGroups,
	Help:  "Numbers and prefixes that number lists share",
	store: storeOf(maxLists, validName, func(s *State) table[string, NumberGroup] { return s.groups }),
}

// maxGroups bounds the groups of one list: a call looks into each of them.
const maxGroups = 16

var groupRefs = schema.List(schema.Ref("number group"), maxGroups)

// Subject implements [Record].
func (g *NumberGroup) Subject() Subject { return Subject{SubjectNumberGroup, g.ID} }

func (g *NumberGroup) key() *string { return &g.ID }

// Describe implements [Record].
func (g *NumberGroup) Describe(d *schema.Description) {
	d.Group("numbers")
	schema.Add(d, 1, "numbers", &g.Numbers, numberSet, "Whole numbers").Common().Bulky()
	schema.Add(d, 2, "prefixes", &g.Prefixes, prefixList, "All numbers that begin with one of these").Common()
	schema.Add(d, 19, "note", &g.Note, longText, "Free text for people").Common()
}

func (g *NumberGroup) fields(c *wire.Codec) {
	name(c, &g.ID)
	schema.Wire(c, g)
	c.Extra().End()
}

func (g *NumberGroup) admit(s *State, old *NumberGroup) Result {
	return s.growListed(g.size() - cmp.Or(old, &NumberGroup{}).size())
}

func (g *NumberGroup) release(s *State) Result { return s.growListed(-g.size()) }

func (g *NumberGroup) size() int { return len(g.Numbers) + len(g.Prefixes) }

func (g *NumberGroup) has(n string) bool {
	_, prefixed := number.Longest(g.Prefixes, n)
	return prefixed || number.Listed(g.Numbers, n)
}
