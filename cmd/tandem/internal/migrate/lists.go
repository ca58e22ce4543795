package migrate

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/node/client/vos"
)

// listMemo precedes the names of the groups in the memo of a number list, so that later imports can update the list.
const listMemo = "VOS3000 groups: "

// listName returns the name of the list of some groups. The prefix avoids the special lists, such as "emergency".
func listName(groups string) string { return "list-" + groups }

// numberGroup is a translated group of complete numbers. A large group is divided into several Tandem groups.
type numberGroup struct{ parts []*object }

func (p *Plan) addNumberGroups() {
	members := p.source.by("e_limit_e164", "limit_e164_group_id")
	for _, r := range p.source["e_limit_e164_group"] {
		s := p.about("number group", r.get("name").text)
		s.rest(r)
		p.addNumberGroup(s, members[r.get("id").text])
	}
	if p.options.deniesSystemList() {
		p.addNumberGroup(p.about("number group", systemList), p.source[systemList])
	}
	for _, groups := range p.options.Cluster.lists {
		p.numberList(p.about("number list", listName(groups)), value{"e_limit_e164_group.name", groups})
	}
}

func (p *Plan) addNumberGroup(s *subject, rows []*row) {
	var numbers []string
	for _, r := range rows {
		v := r.get("e164")
		n := strings.TrimPrefix(v.text, "+")
		if n == "" || number.Valid(n) != nil || strings.Contains(n, "*") {
			s.fail(v, "the entry is not a complete number")
		}
		s.rest(r)
		numbers = append(numbers, n)
	}
	slices.Sort(numbers)
	numbers = slices.Compact(numbers)
	g := &numberGroup{}
	p.numberGroups[s.name] = g
	divided := len(numbers) > core.NumberSet.Items
	for len(numbers) > 0 || len(g.parts) == 0 {
		name, size := s.name, min(len(numbers), core.NumberSet.Items)
		if divided {
			// A part is named after its content, so that a later import replaces all parts with one change of the list.
			// If the parts were overwritten in turn, a number that shifts to the next part would not be blocked meanwhile.
			sum := sha256.Sum256([]byte(strings.Join(numbers[:size], ",")))
			name = fmt.Sprintf("%s.%x", name, sum[:6])
		}
		part := p.add("number group", name)
		if part.disabled = part.disabled || s.disabled; !part.disabled {
			part.set(value{column: "e_limit_e164.e164"}, "numbers", numbers[:size])
		}
		g.parts, numbers = append(g.parts, part), numbers[size:]
	}
}

// numberList returns the ID of the list that combines the number groups in v. If the list would lack any number,
// numberList disables its user.
func (p *Plan) numberList(user *subject, v value) string {
	var ids []string
	for _, name := range vos.List(v.text) {
		g := p.numberGroups[name]
		if g == nil || slices.ContainsFunc(g.parts, func(o *object) bool { return o.disabled }) {
			user.fail(v, fmt.Sprintf("the number group %q is missing or disabled", name))
			return ""
		}
		for _, part := range g.parts {
			ids = append(ids, part.id)
		}
	}
	name := listName(v.text)
	list := p.byID[core.Subject{Kind: core.SubjectNumberList, ID: vos.ID(name)}]
	if list == nil {
		list = p.add("number list", name)
		list.set(v, "groups", ids)
		list.set(v, "memo", listMemo+v.text)
	}
	if list.disabled {
		user.fail(v, "the number groups do not fit into one list")
		return ""
	}
	return list.id
}

// allows reports whether the groups in v form an allow list. No documented column says so, so the operator must.
func (s *subject) allows(v value) bool {
	allIn := func(names []string) bool {
		return !slices.ContainsFunc(vos.List(v.text), func(name string) bool { return !slices.Contains(names, name) })
	}
	allow := allIn(s.plan.options.Allow)
	if !allow && !allIn(s.plan.options.Deny) {
		s.fail(v, "it is unknown whether these groups allow or block calls: name them all with --allow-list or with --deny-list")
	}
	return allow
}

// addAreas adds one area for each name in e_areacode, and returns the names by area code.
func (p *Plan) addAreas() map[string]string {
	names, prefixes := map[string]string{}, map[string][]string{}
	for _, r := range p.source["e_areacode"] {
		v, label := r.get("areacode"), r.get("location")
		if label.text == "" {
			label = r.get("memo")
		}
		s := p.about("area", v.text)
		s.rest(r)
		name := s.shortName(label)
		if name == "" || names[v.text] != "" {
			s.report(v, notImported, "the area code has no name, or is listed twice")
			continue
		}
		names[v.text] = name
		if v.text == "" || number.Valid(v.text) != nil || number.International(v.text) != v.text {
			s.report(v, notImported, "the area code does not start with a country code, so only its rates get the name")
			continue
		}
		prefixes[name] = append(prefixes[name], v.text)
	}
	for _, name := range slices.Sorted(maps.Keys(prefixes)) {
		slices.Sort(prefixes[name])
		for part := range slices.Chunk(prefixes[name], core.PrefixList.Items) {
			o := p.add("area", "area-"+part[0]) // the ID stays the same if the area is renamed
			o.settings["name"] = name
			o.set(value{column: "e_areacode.areacode"}, "prefixes", part)
		}
	}
	return names
}
