package lists

import (
	"bytes"
	"cmp"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// NetworkList is a list of IP networks from which customers may not call or register, such as a feed of known
// attackers. If Allow is set, it is a geofence: customers may call or register only from its networks. A stolen
// password cannot be used from a forbidden network.
type NetworkList struct {
	ID       string
	Networks []core.Prefix // sorted; no network contains another
	Allow    bool
	Accounts []string
	Expires  core.Time
}

// Limits on network lists. They are needed because every call searches all lists.
const (
	maxNetworkLists = 64
	maxNetworks     = 16 << 10
)

var networkSet = schema.List(core.IPNetwork, maxNetworks).Normalised(disjoint)

// NetworkListEntity describes the network list as an entity.
var NetworkListEntity = core.Entity{
	Kind: core.SubjectNetworkList, Path: "/network-lists", Key: "id",
	Help: "A network list blocks calls and registrations from certain IP networks, or allows them only from those networks",
	New:  func(id string) core.Record { return &NetworkList{ID: id} },
}

// Subject implements [core.Record].
func (l *NetworkList) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectNetworkList, ID: l.ID}
}

// Describe implements [core.Record].
func (l *NetworkList) Describe(d *schema.Description) {
	d.Group("listed networks")
	schema.Add(d, 1, "networks", &l.Networks, networkSet,
		"Calls and registrations from these addresses or networks are rejected, unless this is an allow list").
		Label("IP networks").Example("203.0.113.0/24").Required().Bulky()
	schema.Add(d, 2, "allow", &l.Allow, schema.Bool,
		"Allow these networks instead of blocking them (a geofence). The affected customers can then call and register only from networks on an allow list").
		Label("Use as allow list").Basic()
	schema.Add(d, 3, "accounts", &l.Accounts, core.RuleAccounts,
		"The list applies only to these customers").
		Label("Affected customers").Default("all customers").Naming("customer").Basic()
	schema.Add(d, 4, "expires", &l.Expires, core.PointInTime,
		"The list has no effect after this time").
		Label("Expiry time").Example("2030-01-01").Default("never").Basic()
}

// Fields implements [core.Encodable].
func (l *NetworkList) Fields(c *wire.Codec) {
	core.WireName(c, &l.ID)
	schema.Wire(c, l)
	c.Extra().End()
}

// disjoint sorts networks and drops each network that lies within another network.
func disjoint(given []core.Prefix) (out []core.Prefix, _ error) {
	all := make([]core.Prefix, len(given))
	for i, p := range given {
		all[i] = p.Masked()
	}
	slices.SortFunc(all, func(a, b core.Prefix) int {
		return cmp.Or(bytes.Compare(a.IP[:], b.IP[:]), cmp.Compare(a.Bits, b.Bits))
	})
	for _, p := range all {
		if len(out) == 0 || !out[len(out)-1].Contains(core.Addr{IP: p.IP}) {
			out = append(out, p)
		}
	}
	return out, nil
}

func (l *NetworkList) has(a core.Addr) bool {
	i, found := slices.BinarySearchFunc(l.Networks, a, func(p core.Prefix, a core.Addr) int { return bytes.Compare(p.IP[:], a.IP[:]) })
	return found || i > 0 && l.Networks[i-1].Contains(a)
}

// BlockingNetworkList returns the ID of a network list that forbids the account to use the source address, or "" if the
// address is allowed.
func (s *State) BlockingNetworkList(account string, from core.Addr) string {
	var ban, fence string
	inside := false
	s.networkLists.Ranked().Above(nil, func(id string) bool {
		switch l := s.networkLists.Get(id); {
		case l.Expires != 0 && s.env.Now >= l.Expires, len(l.Accounts) > 0 && !slices.Contains(l.Accounts, account):
		case l.Allow:
			fence, inside = id, inside || l.has(from)
		case l.has(from):
			ban = id
		}
		return ban == ""
	})
	if ban != "" || inside {
		return ban
	}
	return fence
}
