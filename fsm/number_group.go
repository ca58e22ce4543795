package fsm

import (
	"cmp"

	"tandem/cluster/wire"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// NumberGroup is a named set of numbers, prefixes and ranges, which several lists can share.
type NumberGroup struct {
	ID       string
	Numbers  []string       // sorted
	Prefixes []string       // sorted
	Ranges   []number.Range // sorted
	Table    string
	Note     string
}

var numberGroupEntity = Entity{
	Kind: SubjectNumberGroup, Name: "number group", Path: "/number-groups", Key: "id",
	Help:  "Numbers and prefixes that number lists share",
	store: storeOf(maxLists, validName, func(s *State) table[string, NumberGroup] { return s.groups }),
}

// maxGroups limits the number of groups in a number list, because a call searches every group.
const maxGroups = 16

var (
	groupRefs   = schema.List(schema.Ref("number group"), maxGroups)
	numberRange = schema.Scalar(schema.Shape{Kind: schema.KindString}, wireRange, number.Range.String, number.ParseRange)
	rangeList   = schema.List(numberRange, maxPrefixes).Normalised(number.Ranges)
)

func wireRange(c *wire.Codec, r *number.Range) {
	digits(c, &r.First)
	digits(c, &r.Last)
}

// Subject implements [Record].
func (g *NumberGroup) Subject() Subject { return Subject{SubjectNumberGroup, g.ID} }

func (g *NumberGroup) key() *string { return &g.ID }

// Describe implements [Record].
func (g *NumberGroup) Describe(d *schema.Description) {
	d.Group("numbers")
	schema.Add(d, 1, "numbers", &g.Numbers, numberSet, "Whole numbers").Common().Bulky()
	schema.Add(d, 2, "prefixes", &g.Prefixes, prefixList, "All numbers that begin with one of these").Common()
	schema.Add(d, 3, "ranges", &g.Ranges, rangeList, "All numbers from one to another, such as 4420700-4420799").Common()
	schema.Add(d, 4, "table", &g.Table, numberTableRef, "Number table whose rows are members, too: for millions of them").Common()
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

func (g *NumberGroup) size() int { return len(g.Numbers) + len(g.Prefixes) + len(g.Ranges) }

func (s *State) inGroup(id, n string) bool {
	g := s.groups.get(id)
	_, prefixed := number.Longest(g.Prefixes, n)
	_, imported := s.tableValue(g.Table, n)
	return prefixed || imported || number.Listed(g.Numbers, n) || number.InRanges(g.Ranges, n)
}
