package main

import (
	"fmt"
	"regexp/syntax"
	"slices"

	"github.com/nyaruka/phonenumbers"
)

// The types of package number, in its order.
const (
	fixed = iota
	mobile
	tollFree
	premium
	types
)

// class holds the lengths of the numbers of each type, with one bit for each length.
type class [types]uint32

// node stands for the numbers that begin with some digits. A node without children has the same class whatever follows.
type node struct {
	class int
	next  [10]int // 0: no number continues with that digit
}

// graph is a tree of digits whose equal subtrees are stored once. Its node 0 and its class 0 are empty.
type graph struct {
	nodes   interned[node]
	classes interned[class]
}

func newGraph() *graph {
	g := &graph{}
	g.nodes.add(node{})
	g.classes.add(class{})
	return g
}

// interned numbers distinct values in the order in which they were added.
type interned[T comparable] struct {
	all   []T
	index map[T]int
}

func (x *interned[T]) add(v T) int {
	if x.index == nil {
		x.index = map[T]int{}
	}
	if _, known := x.index[v]; !known {
		x.index[v], x.all = len(x.all), append(x.all, v)
	}
	return x.index[v]
}

// pattern is the expression for the numbers of one kind in one region.
type pattern struct {
	*syntax.Prog
	kind    int
	lengths []int32
}

// thread is a position in a pattern.
type thread struct {
	pattern int
	pc      uint32
}

// country converts the patterns of one country code to nodes.
type country struct {
	*graph
	patterns []pattern // the first pattern that matches a number decides its type
	built    map[string]int
}

// add adds the numbers of all regions with one country code, and returns their first node.
func (g *graph) add(regions []*phonenumbers.PhoneMetadata) (int, error) {
	type metadata = phonenumbers.PhoneMetadata
	c := country{graph: g, built: map[string]int{}}
	var start []thread
	// This is the library's order. Fixed comes before mobile, so a number that may be either counts as fixed.
	for _, described := range []struct {
		by   func(*metadata) *phonenumbers.PhoneNumberDesc
		kind int
	}{
		{(*metadata).GetPremiumRate, premium}, {(*metadata).GetTollFree, tollFree}, {(*metadata).GetSharedCost, fixed},
		{(*metadata).GetVoip, fixed}, {(*metadata).GetPersonalNumber, fixed}, {(*metadata).GetPager, fixed}, {(*metadata).GetUan, fixed},
		{(*metadata).GetVoicemail, fixed}, {(*metadata).GetFixedLine, fixed}, {(*metadata).GetMobile, mobile},
	} {
		for _, m := range regions {
			d := described.by(m)
			if text := d.GetNationalNumberPattern(); text == "" || text == "NA" {
				continue
			}
			tree, err := syntax.Parse(d.GetNationalNumberPattern(), syntax.Perl)
			if err != nil {
				return 0, err
			}
			p := pattern{kind: described.kind, lengths: d.GetPossibleLength()}
			if p.Prog, err = syntax.Compile(tree.Simplify()); err != nil {
				return 0, err
			}
			if len(p.lengths) == 0 {
				p.lengths = m.GetGeneralDesc().GetPossibleLength()
			}
			c.patterns = append(c.patterns, p)
			start = c.follow(start, thread{len(c.patterns) - 1, uint32(p.Start)})
		}
	}
	return c.build(start, 0, class{}), nil
}

// follow appends the positions that t reaches without reading a digit.
func (c *country) follow(all []thread, t thread) []thread {
	switch inst := c.patterns[t.pattern].Inst[t.pc]; {
	case inst.Op == syntax.InstAlt:
		return c.follow(c.follow(all, thread{t.pattern, inst.Out}), thread{t.pattern, inst.Arg})
	case inst.Op == syntax.InstNop, inst.Op == syntax.InstCapture:
		return c.follow(all, thread{t.pattern, inst.Out})
	case slices.Contains(all, t):
		return all
	}
	return append(all, t)
}

// build returns the node for the positions after a number of digits. The class holds the numbers that have already ended.
func (c *country) build(at []thread, digits int32, ended class) int {
	key := fmt.Sprint(at, digits, ended)
	if id, ok := c.built[key]; ok || len(at) == 0 {
		return id
	}
	end := slices.IndexFunc(at, func(t thread) bool {
		return c.patterns[t.pattern].Inst[t.pc].Op == syntax.InstMatch && slices.Contains(c.patterns[t.pattern].lengths, digits)
	})
	if end >= 0 {
		ended[c.patterns[at[end].pattern].kind] |= 1 << digits
	}
	var n node
	all := ended
	for digit := range n.next {
		var next []thread
		for _, t := range at {
			if inst := c.patterns[t.pattern].Inst[t.pc]; inst.Op != syntax.InstMatch && inst.MatchRune(rune('0'+digit)) {
				next = c.follow(next, thread{t.pattern, inst.Out})
			}
		}
		n.next[digit] = c.build(next, digits+1, ended)
		for kind, lengths := range c.classes.all[c.nodes.all[n.next[digit]].class] {
			all[kind] |= lengths
		}
	}
	n.class = c.classes.add(all)
	leaf := node{class: n.class}
	switch {
	case end < 0 && n.next == leaf.next:
		n = node{}
	case !slices.ContainsFunc(n.next[:], func(id int) bool { return id != 0 && c.nodes.all[id] != leaf }):
		n = leaf // the gaps join their neighbours, which also covers most ranges that will be assigned later
	case ended != class{}: // after a complete number, a digit without a range is an extra digit
		for digit, id := range n.next {
			if id == 0 {
				n.next[digit] = c.nodes.add(node{class: c.classes.add(ended)})
			}
		}
	}
	c.built[key] = c.nodes.add(n)
	return c.built[key]
}

// appendTo appends the source of the graph's tables.
func (g *graph) appendTo(source []byte) []byte {
	source = append(source, "\nvar rangeClasses = [...]rangeClass{\n"...)
	for _, c := range g.classes.all {
		source = fmt.Appendf(source, "{%#x, %#x, %#x, %#x},\n", c[fixed], c[mobile], c[tollFree], c[premium])
	}
	source = append(source, "}\n\nvar rangeNodes = [...]rangeNode{\n"...)
	for _, n := range g.nodes.all {
		source = fmt.Appendf(source, "{%d", n.class)
		for _, id := range n.next {
			source = fmt.Appendf(source, ", %d", id)
		}
		source = append(source, "},\n"...)
	}
	return append(source, "}\n"...)
}
