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
	Help: "A number group is a set of numbers, prefixes and ranges that several number lists can share",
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
	d.Group("group members")
	schema.Add(d, 1, "numbers", &g.Numbers, core.NumberSet,
		"Numbers that must match exactly").
		Label("Complete numbers").Example("442079460001,442079460002").Basic().Bulky()
	schema.Add(d, 2, "prefixes", &g.Prefixes, core.PrefixList,
		"The group contains all numbers that start with these prefixes").
		Label("Number prefixes").Example("4470,449").Basic()
	schema.Add(d, 3, "ranges", &g.Ranges, rangeList,
		"The group contains all numbers in these ranges, including both ends").
		Label("Number ranges").Example("4420700-4420799").Basic()
	schema.Add(d, 4, "table", &g.Table, NumberTableRef,
		"The group also contains all numbers in this table. Use a table for millions of numbers").
		Label("Number table").Basic()
	schema.Add(d, 19, "note", &g.Note, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note").Basic()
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

func (s *State) inGroup(id string, n number.Form) bool {
	g := s.groups.Get(id)
	_, imported := s.TableValue(g.Table, n.Digits)
	return imported || n.Under(g.Prefixes) || number.Listed(g.Numbers, n.Digits) || number.InRanges(g.Ranges, n.Digits)
}
