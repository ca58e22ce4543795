// Package topology decides which service address faces a peer, and under which address the peer knows it. Private
// links, 1:1 NAT and calls between IPv4 and IPv6 all follow from these two decisions, for signalling and media alike.
//
// The package never reads the host's interfaces or routes. Its decisions depend only on the replicated records of the
// addresses, so a node that takes over a call repeats them.
//
//	group := topology.GroupOf(state.Members, arrivedAt)
//	local := group.Facing(carrier) // send from local.IP
//	inSDP := local.Advertised(carrier)
//
// # The addresses of a leg
//
// A call belongs to the service address at which it arrived, but each leg can use another address of the same group.
// For example, a customer calls 2001:db8::21, and the carrier is called from 192.0.2.21. When the node is drained, both
// addresses move to another node in the same step. Neither party gets a re-INVITE.
//
//   - A group always has one owner. NodeDown gives it to one target, and HandOver and SetHome move it in one log entry.
//     The new owner opens all of its addresses before it adopts their calls.
//   - A call has the same media port numbers on all addresses of its group.
//   - An address that cannot move (RULES.md, rule 16) is grouped only with other addresses that cannot move. After a
//     node failover, its calls continue on the new owner's own group. Every node therefore needs an address in each
//     network.
//   - An address cannot be retired while its group carries calls.
package topology

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"tandem/fsm/members"
	"tandem/sip/ipscope"
)

// Address is a service address and its place in the network.
type Address struct {
	IP       netip.Addr
	Public   netip.Addr     // the address outside a 1:1 NAT; equal to IP without NAT
	Name     string         // the host name for Via and Contact, if any
	Networks []netip.Prefix // the networks that are reached from IP without NAT, if they are configured
	Unowned  bool           // no node serves the address
}

// Of converts the replicated record of a service address.
func Of(record members.Address) Address {
	a := Address{Unowned: record.Owner == ""}
	a.IP, _ = netip.ParseAddr(record.IP) // Apply has validated it
	public, err := netip.ParseAddr(record.Public)
	if err != nil {
		a.Name = record.Public
	}
	a.Public = cmp.Or(public, a.IP)
	for text := range strings.FieldsSeq(record.Networks) {
		if network, err := netip.ParsePrefix(text); err == nil {
			a.Networks = append(a.Networks, network)
		}
	}
	return a
}

func (a *Address) translated() bool { return a.Public != a.IP }

func (a *Address) lists(peer netip.Addr) bool {
	return slices.ContainsFunc(a.Networks, func(network netip.Prefix) bool { return network.Contains(peer) })
}

// BypassesNAT reports whether the address is behind a NAT, and the peer is on the same side of it. Unless networks are
// configured, that is assumed of the peers in the same private range, such as 10.0.0.0/8.
func (a *Address) BypassesNAT(peer netip.Addr) bool {
	if !a.translated() {
		return false
	}
	if len(a.Networks) > 0 {
		return peer == a.IP || a.lists(peer)
	}
	return ipscope.Private(a.IP) && ipscope.Private(peer) && !ipscope.Private(a.Public) && sharedBits(a.IP, peer) >= 8
}

// Advertised returns the IP address that a peer is given in SDP and in H.323 messages.
func (a *Address) Advertised(peer netip.Addr) netip.Addr {
	if a.BypassesNAT(peer) {
		return a.IP
	}
	return a.Public
}

// Host returns the host that a peer is given in Via and Contact.
func (a *Address) Host(peer netip.Addr) string { return cmp.Or(a.Name, a.Advertised(peer).String()) }

// Group lists the service addresses that a call can use, because they always have the same owner. The call's own
// address comes first, and the others follow in the order of the configuration. A Group is never empty.
type Group []Address

// GroupOf returns the group of a service address.
func GroupOf(s *members.State, ip netip.Addr) Group {
	own, ok := s.Address(ip.String())
	if !ok {
		return Group{{IP: ip, Public: ip}}
	}
	g := Group{Of(own)}
	for _, other := range s.Together(own.IP) {
		if a, _ := s.Address(other); other != own.IP {
			g = append(g, Of(a))
		}
	}
	return g
}

// Equal reports whether two groups have the same addresses with the same settings.
func (g Group) Equal(other Group) bool {
	return slices.EqualFunc(g, other, func(a, b Address) bool {
		return a.IP == b.IP && a.Public == b.Public && a.Name == b.Name && slices.Equal(a.Networks, b.Networks)
	})
}

// Find returns the address with the given IP, or the first address if there is none.
func (g Group) Find(ip netip.Addr) *Address {
	return &g[max(0, slices.IndexFunc(g, func(a Address) bool { return a.IP == ip }))]
}

// Facing returns the address from which a peer is reached. An address that lists the peer's network is preferred. An
// address that lists other networks and has no public address is a private link, and is the last resort. Among
// equals, the first address of the group wins.
func (g Group) Facing(peer netip.Addr) *Address { return g.FacingFrom(&g[0], peer) }

// FacingFrom is like Facing, but prefers the given member of the group among equals.
func (g Group) FacingFrom(preferred *Address, peer netip.Addr) *Address {
	if peer == g[0].IP { // a call that the switch forwards to itself
		return &g[0]
	}
	return g.best(preferred, func(a *Address) int {
		switch {
		case a.IP.BitLen() != peer.BitLen():
			return 0
		case a.lists(peer):
			return 3
		case len(a.Networks) == 0 || a.translated():
			return 2
		}
		return 1
	})
}

// Counterpart returns the given service address if it is in the group. For an address of another node, it returns the
// address that has the same role: the same IP version, the same networks, the same use of NAT, and the nearest number.
func (g Group) Counterpart(of Address) *Address {
	if a := g.Find(of.IP); a.IP == of.IP {
		return a
	}
	return g.best(&g[0], func(a *Address) int {
		score := 0
		for _, same := range [...]bool{a.IP.BitLen() == of.IP.BitLen(), slices.Equal(a.Networks, of.Networks), a.translated() == of.translated()} {
			score <<= 1
			if same {
				score++
			}
		}
		return score<<8 | sharedBits(a.IP, of.IP)
	})
}

// best returns the address with the highest score. Among equals it returns best, or else the first.
func (g Group) best(best *Address, score func(*Address) int) *Address {
	for i := range g {
		if score(&g[i]) > score(best) {
			best = &g[i]
		}
	}
	return best
}

// sharedBits returns the length of the longest prefix that contains both addresses.
func sharedBits(a, b netip.Addr) (n int) {
	for netip.PrefixFrom(a, n+1).Contains(b) {
		n++
	}
	return n
}
