package migrate

import (
	"slices"

	"tandem/fsm/lists"
)

// systemList is the table of numbers that applies to all calls. It is treated as a number group with the same name,
// and it is also the ID of the fraud rule that blocks calls to its numbers.
const systemList = "e_system_limit_e164"

// deniesSystemList reports whether the system list blocks its numbers. The operator needs to say so only once, so that
// a forgotten flag neither lifts the block nor leaves it outdated.
func (o *Options) deniesSystemList() bool {
	return slices.Contains(o.Deny, systemList) || o.Cluster.deniesSystemList
}

// addSystemList blocks the numbers of the system list as callers and as callees, whoever pays for the call. It does so
// even if the list is empty, because the list can grow later. If the list is not understood, it disables the subject
// system and adds nothing, so that the cluster keeps the numbers of the previous import.
func (p *Plan) addSystemList(system *subject) {
	if !p.options.deniesSystemList() {
		return
	}
	list := p.numberList(system, value{systemList, systemList})
	if list == "" {
		return
	}
	p.add("fraud rule", systemList).settings = map[string]any{
		"list": list, "action": "forbid",
		// These settings undo any edit that exempts calls from the rule.
		"disabled": false, "accounts": []any{}, "except": []any{}, "hours": "", "identity": []any{},
	}
	var parts []string
	for _, part := range p.numberGroups[systemList].parts {
		parts = append(parts, part.id)
	}
	callers := p.add("number list", lists.DoNotOriginate)
	callers.set(value{column: systemList}, "groups", parts)
	callers.ownGroups = systemList
}
