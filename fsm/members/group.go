package members

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"tandem/fsm/core"
)

// The two legs of a call may use different service addresses of one node, such as an IPv4 and an IPv6 address. Those
// addresses form a group, which must always have one owner (see package node/host/topology).

// grouped reports whether a node has another address that reaches other peers than a does. An address that can move
// between hosts is never grouped with an address that cannot.
func grouped(a ServiceAddress, all []ServiceAddress) bool {
	return slices.ContainsFunc(all, func(b ServiceAddress) bool {
		return (a.Move == MoveReinvite) == (b.Move == MoveReinvite) &&
			(a.subnet() != b.subnet() || a.Networks != b.Networks || a.translated() != b.translated())
	})
}

// subnet returns the address's /24 for IPv4, or its /64 for IPv6.
func (a *ServiceAddress) subnet() [16]byte {
	ip, _ := core.ParseIP(a.IP) // checkAddresses has validated it
	if strings.Contains(a.IP, ":") {
		clear(ip[8:])
	}
	ip[15] = 0
	return ip
}

func (a *ServiceAddress) translated() bool { return a.Public != "" && a.Public != a.IP }

// Reach ranks a service address as the source of our own requests to a peer: 2 if it lists the peer's network, 0 if it
// is a private link to other networks, and otherwise 1.
func (a *Address) Reach(peer core.Addr) int {
	for text := range strings.FieldsSeq(a.Networks) {
		if network, err := core.ParsePrefix(text); err == nil && network.Contains(peer) {
			return 2
		}
	}
	if a.Networks != "" && (a.Public == "" || a.Public == a.IP) {
		return 0
	}
	return 1
}

// Together returns the service addresses that change their owner or home together with the given address, including
// that address, in the order of their node's configuration. The address must exist.
func (s *State) Together(ip string) []string {
	a := s.addresses.Get(ip)
	if a.Rank == 0 {
		return []string{ip}
	}
	group := slices.DeleteFunc(s.addresses.Keys(), func(other string) bool {
		b := s.addresses.Get(other)
		return b.Rank == 0 || b.Home != a.Home || b.Owner != a.Owner || b.Assigned != a.Assigned ||
			(b.Move == MoveReinvite) != (a.Move == MoveReinvite)
	})
	slices.SortStableFunc(group, func(x, y string) int { return cmp.Compare(s.addresses.Get(x).Rank, s.addresses.Get(y).Rank) })
	return group
}

// usedAddresses returns the service addresses that carry calls, and the other addresses of their groups.
func (s *State) usedAddresses() map[string]bool {
	direct := s.calls.UsedAddresses()
	used := maps.Clone(direct)
	for _, ip := range s.addresses.Keys() {
		if direct[ip] {
			for _, other := range s.Together(ip) {
				used[other] = true
			}
		}
	}
	return used
}
