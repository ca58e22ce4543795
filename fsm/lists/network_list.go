package lists

import (
	"bytes"
	"cmp"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/numtable"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// NetworkList is a list of IP networks from which customers may not call or register, such as a feed of known
// attackers. If Allow is set, it is a geofence: customers may call or register only from its networks. A stolen
// password cannot be used from a forbidden network.
//
// The list with the ID [Whitelist] is special: its networks are exempt from deny lists and from bans of IP addresses.
type NetworkList struct {
	ID       string
	Networks []core.Prefix // sorted; no network contains another
	Table    string        // a number table with further networks
	Allow    bool
	Accounts []string
	Expires  core.Time
}

// Limits on network lists. They are needed because every call searches all lists.
const (
	maxNetworkLists = 64
	// MaxNetworks limits NetworkList.Networks, which must fit into one command. Larger lists use a table.
	MaxNetworks = 16 << 10
)

var networkSet = schema.List(core.IPNetwork, MaxNetworks).Normalised(disjoint)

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
		Label("IP networks").Example("203.0.113.0/24").Basic().Bulky()
	schema.Add(d, 2, "allow", &l.Allow, schema.Bool,
		"Allow these networks instead of blocking them (a geofence). The affected customers can then call and register only from networks on an allow list").
		Label("Use as allow list").Basic()
	schema.Add(d, 3, "accounts", &l.Accounts, core.RuleAccounts,
		"The list applies only to these customers").
		Label("Affected customers").Default("all customers").Naming("customer").Basic()
	schema.Add(d, 4, "expires", &l.Expires, core.PointInTime,
		"The list has no effect after this time").
		Label("Expiry time").Example("2030-01-01").Default("never").Basic()
	schema.Add(d, 5, "table", &l.Table, NumberTableRef,
		"The list also contains the IP networks that were imported into this number table. Use it for more than 16,384 networks").
		Label("Table of networks").Basic()
}

func admitNetworkList(_ *core.Tx, l, _ *NetworkList) core.Outcome {
	switch {
	case l.ID == Whitelist && (l.Allow || len(l.Accounts) > 0):
		return core.Invalidf("id", "the white list applies to all customers, and cannot be a geofence: choose another ID")
	case l.ID != Whitelist && len(l.Networks) == 0 && l.Table == "":
		return core.Invalidf("networks", "is required")
	}
	return core.Outcome{}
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

// overlaps reports whether a list contains the first address of network p, or one of l.Networks lies within p.
func (s *State) overlaps(l *NetworkList, p core.Prefix) bool {
	i, _ := slices.BinarySearchFunc(l.Networks, p, func(a, b core.Prefix) int { return bytes.Compare(a.IP[:], b.IP[:]) })
	if i < len(l.Networks) && p.Contains(core.Addr{IP: l.Networks[i].IP}) || i > 0 && l.Networks[i-1].Contains(core.Addr{IP: p.IP}) {
		return true
	}
	t := s.numberTables.Get(l.Table)
	return t != nil && numtable.HasAddress(&t.Active.Summary, func(i int) numtable.Chunk { return *s.numberChunks.Get(t.Active.chunk(t.ID, uint32(i))) }, p.IP)
}

func (l *NetworkList) expired(now core.Time) bool { return l.Expires != 0 && now >= l.Expires }

// FeedTable returns the ID of the number table that holds the imported networks of a network list.
func FeedTable(list string) string { return list + "-networks" }

// ExpiresWithFeed reports whether the expiry of a list concerns only its imported networks.
func (l *NetworkList) ExpiresWithFeed() bool {
	return l.Table == FeedTable(l.ID) && !l.Allow && l.ID != Whitelist
}

// inForce returns the part of a list that has not expired, or nil.
func (s *State) inForce(l *NetworkList) *NetworkList {
	switch {
	case !l.expired(s.env.Now):
		return l
	case len(l.Networks) > 0 && l.ExpiresWithFeed() && s.env.Since(core.LevelFeedExpiry):
		return &NetworkList{ID: l.ID, Networks: l.Networks, Accounts: l.Accounts}
	}
	return nil
}

// WhitelistedNetwork reports whether the white list has an address in the given network.
func (s *State) WhitelistedNetwork(p core.Prefix) bool {
	l := s.networkLists.Get(Whitelist)
	return l != nil && !l.expired(s.env.Now) && s.overlaps(l, p)
}

// BlockingNetworkList returns the ID of a network list that forbids the account to use the source address, or "" if the
// address is allowed. If account is empty, it returns a list only if the address is forbidden for all customers.
func (s *State) BlockingNetworkList(account string, from core.Addr) string {
	var ban, fence string
	inside, host := false, from.Host()
	table.Ranked(s.networkLists).Above(nil, func(id string) bool {
		switch l := s.inForce(s.networkLists.Get(id)); {
		case id == Whitelist, l == nil:
		case len(l.Accounts) > 0 && !slices.Contains(l.Accounts, account):
			inside = inside || account == "" && l.Allow && s.overlaps(l, host)
		case l.Allow:
			fence, inside = id, inside || s.overlaps(l, host)
		case s.overlaps(l, host) && !s.WhitelistedNetwork(host):
			ban = id
		}
		return ban == ""
	})
	if ban != "" || inside {
		return ban
	}
	return fence
}
