package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// NetworkList is a list of IP networks from which customers may not call or register, such as a feed of known
// attackers. If Allow is set, it is a geofence: customers may call or register only from its networks. Network lists
// make a stolen password useless.
type NetworkList struct {
	ID       string
	Networks []Prefix // sorted; no network contains another
	Allow    bool
	Accounts []string
	Expires  Time
}

// Limits on network lists. Every call searches each list.
const (
	maxNetworkLists = 64
	maxNetworks     = 16 << 10
)

var networkSet = schema.List(ipNetwork, maxNetworks).Normalised(disjoint)

var networkListEntity = Entity{
	Kind: SubjectNetworkList, Name: "network list", Path: "/network-lists", Key: "id",
	Help:  "IP networks from which customers may not call or register, or the only ones from which they may",
	store: storeOf(maxNetworkLists, validName, func(s *State) table[string, NetworkList] { return s.networkLists }),
}

// Subject implements [Record].
func (l *NetworkList) Subject() Subject { return Subject{SubjectNetworkList, l.ID} }

func (l *NetworkList) key() *string { return &l.ID }

// Describe implements [Record].
func (l *NetworkList) Describe(d *schema.Description) {
	d.Group("who")
	schema.Add(d, 1, "networks", &l.Networks, networkSet, "Addresses and networks, such as 203.0.113.0/24").Required().Bulky()
	schema.Add(d, 2, "allow", &l.Allow, schema.Bool, "It is a geofence: what is on no such list is refused").Common()
	schema.Add(d, 3, "accounts", &l.Accounts, ruleAccounts, "Customers that it watches").Common().Default("all")
	schema.Add(d, 4, "expires", &l.Expires, pointInTime, "It has no effect from then on").Common().Default("never")
}

func (l *NetworkList) fields(c *wire.Codec) {
	name(c, &l.ID)
	schema.Wire(c, l)
	c.Extra().End()
}

func (*NetworkList) admit(*State, *NetworkList) Result { return Result{} }

// disjoint sorts networks and drops those that lie within another.
func disjoint(given []Prefix) (out []Prefix, _ error) {
	all := make([]Prefix, len(given))
	for i, p := range given {
		all[i] = masked(p)
	}
	slices.SortFunc(all, func(a, b Prefix) int { return cmp.Or(bytes.Compare(a.IP[:], b.IP[:]), cmp.Compare(a.Bits, b.Bits)) })
	for _, p := range all {
		if len(out) == 0 || !contains(out[len(out)-1:], Addr{IP: p.IP}) {
			out = append(out, p)
		}
	}
	return out, nil
}

func (l *NetworkList) has(a Addr) bool {
	i, found := slices.BinarySearchFunc(l.Networks, a, func(p Prefix, a Addr) int { return bytes.Compare(p.IP[:], a.IP[:]) })
	return found || i > 0 && contains(l.Networks[i-1:i], a)
}

// fencedOut returns the ID of a network list that forbids the account to use the source address, or "" if the address
// is allowed.
func (s *State) fencedOut(account string, from Addr) string {
	var ban, fence string
	inside := false
	s.networkLists.ranked().above(nil, func(id string) bool {
		switch l := s.networkLists.get(id); {
		case l.Expires != 0 && s.now >= l.Expires, len(l.Accounts) > 0 && !slices.Contains(l.Accounts, account):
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
