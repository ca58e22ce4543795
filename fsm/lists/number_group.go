package lists

import (
	"cmp"

	"tandem/cluster/wire"
	"tandem/fsm/core"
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

// NumberGroupEntity describes the number group as an entity.
var NumberGroupEntity = core.Entity{
	Kind: core.SubjectNumberGroup, Path: "/number-groups", Key: "id",
	Help: "Numbers and prefixes that number lists share",
	New:  func(id string) core.Record { return &NumberGroup{ID: id} },
}

// maxGroups limits the number of groups in a number list, because a call searches every group.
const maxGroups = 16

var (
	groupRefs   = schema.List(schema.Ref("number group"), maxGroups)
	numberRange = schema.Scalar(schema.Shape{Kind: schema.KindString}, wireRange, number.Range.String, number.ParseRange)
	rangeList   = schema.List(numberRange, core.MaxPrefixes).Normalised(number.Ranges)
)

func wireRange(c *wire.Codec, r *number.Range) {
	core.WireDigits(c, &r.First)
	core.WireDigits(c, &r.Last)
}

// Subject implements [core.Record].
func (g *NumberGroup) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectNumberGroup, ID: g.ID}
}

// Describe implements [core.Record].
func (g *NumberGroup) Describe(d *schema.Description) {
	d.Group("numbers")
	schema.Add(d, 1, "numbers", &g.Numbers, core.NumberSet, "Whole numbers").Common().Bulky()
	schema.Add(d, 2, "prefixes", &g.Prefixes, core.PrefixList, "All numbers that begin with one of these").Common()
	schema.Add(d, 3, "ranges", &g.Ranges, rangeList, "All numbers from one to another, such as 4420700-4420799").Common()
	schema.Add(d, 4, "table", &g.Table, NumberTableRef, "Number table whose rows are members, too: for millions of them").Common()
	schema.Add(d, 19, "note", &g.Note, core.LongText, "Free text for people").Common()
}

// Fields implements [core.Encodable].
func (g *NumberGroup) Fields(c *wire.Codec) {
	core.WireName(c, &g.ID)
	schema.Wire(c, g)
	c.Extra().End()
}

func (s *State) admitNumberGroup(_ *core.Tx, g, old *NumberGroup) core.Outcome {
	return s.growListed(g.size() - cmp.Or(old, &NumberGroup{}).size())
}

func (s *State) releaseNumberGroup(_ *core.Tx, g *NumberGroup) core.Outcome {
	return s.growListed(-g.size())
}

func (g *NumberGroup) size() int { return len(g.Numbers) + len(g.Prefixes) + len(g.Ranges) }

func (s *State) inGroup(id, n string) bool {
	g := s.groups.Get(id)
	_, prefixed := number.Longest(g.Prefixes, n)
	_, imported := s.TableValue(g.Table, n)
	return prefixed || imported || number.Listed(g.Numbers, n) || number.InRanges(g.Ranges, n)
}
