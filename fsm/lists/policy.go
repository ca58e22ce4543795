package lists

import (
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Policy restricts the calls that an account or the cards of a batch pay for, however the calls start.
type Policy struct {
	AllowCallee []string // prefixes that may be called; empty: all
	BlockCallee []string // prefixes that may not be called
	Rights      Rights
	NumberLists
	RouteFilter
}

// Describe adds the settings of the policy to a record's description. They take 12 field numbers, starting with first.
func (p *Policy) Describe(d *schema.Description, first uint16) {
	d.Group("allowed destinations")
	schema.Add(d, first, "allow_callee", &p.AllowCallee, core.PrefixList,
		"Accept only calls to numbers that start with one of these prefixes").
		Label("Allowed callee prefixes").Example("44,49").Default("all numbers").For(restrictedRoles)
	schema.Add(d, first+1, "block_callee", &p.BlockCallee, core.PrefixList,
		"Reject calls to numbers that start with one of these prefixes").
		Label("Blocked callee prefixes").Example("4470,449").For(restrictedRoles)
	p.Rights.Describe(d, first+2)
	p.NumberLists.Describe(d, first+5)
	p.RouteFilter.Describe(d, first+9)
}

// NumberLists names the number lists that filter callers and callees. With a white list, only its numbers pass.
type NumberLists struct {
	CallerWhite, CallerBlack string
	CalleeWhite, CalleeBlack string
}

// Describe adds the four lists to a record's description, with consecutive field numbers.
func (l *NumberLists) Describe(d *schema.Description, first uint16) {
	schema.Add(d, first, "caller_whitelist", &l.CallerWhite, core.ListRef,
		"Accept only callers that are on this number list").
		Label("Caller whitelist").For(restrictedRoles)
	schema.Add(d, first+1, "caller_blacklist", &l.CallerBlack, core.ListRef,
		"Reject callers that are on this number list").
		Label("Caller blacklist").For(restrictedRoles)
	schema.Add(d, first+2, "callee_whitelist", &l.CalleeWhite, core.ListRef,
		"Accept only calls to numbers on this number list").
		Label("Callee whitelist").For(restrictedRoles)
	schema.Add(d, first+3, "callee_blacklist", &l.CalleeBlack, core.ListRef,
		"Reject calls to numbers on this number list").
		Label("Callee blacklist").For(restrictedRoles)
}

// FiltersNumbers reports whether any list is named.
func (l *NumberLists) FiltersNumbers() bool { return *l != NumberLists{} }

// RouteFilter says which routing gateways calls may use. The zero RouteFilter allows all gateways.
type RouteFilter struct {
	Routes      []string
	DenyRoutes  bool     // treat Routes and RouteGroups as a deny list instead of an allow list
	RouteGroups []string // like Routes, but names gateway groups
}

var gatewayGroupRefs = schema.List(schema.Ref("gateway group"), core.MaxRoutes)

// Describe adds the three settings of the filter to a record's description, with consecutive field numbers.
func (f *RouteFilter) Describe(d *schema.Description, first uint16) {
	schema.Add(d, first, "routes", &f.Routes, core.RoutingRefs,
		"Send calls only to these routing gateways").
		Label("Allowed routing gateways").Default("all gateways").For(restrictedRoles)
	schema.Add(d, first+1, "deny_routes", &f.DenyRoutes, schema.Bool,
		"Turn the list of routing gateways and gateway groups into a deny list. Calls may then use every routing "+
			"gateway except the listed ones").
		Label("Use as deny list").For(restrictedRoles)
	schema.Add(d, first+2, "route_groups", &f.RouteGroups, gatewayGroupRefs,
		"Treat all gateways in these groups as if they were in the list of allowed routing gateways").
		Label("Allowed gateway groups").For(restrictedRoles)
}

// FiltersRoutes reports whether the filter names any gateway or group.
func (f *RouteFilter) FiltersRoutes() bool { return len(f.Routes)+len(f.RouteGroups) > 0 }

// MayUse reports whether calls may go to a routing gateway, which belongs to the given group or to none.
func (f *RouteFilter) MayUse(gateway, group string) bool {
	return !f.FiltersRoutes() || (slices.Contains(f.Routes, gateway) || slices.Contains(f.RouteGroups, group)) != f.DenyRoutes
}
