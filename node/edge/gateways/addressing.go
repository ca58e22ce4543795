package gateways

import (
	"maps"
	"net/netip"
	"slices"

	"tandem/fsm/directory"
)

// addressing holds the gateways' settings that the SIP endpoints need before a message is assigned to a call.
type addressing struct {
	ports   map[uint16]bool           // our additional UDP ports
	from    map[netip.AddrPort]uint16 // the additional port for the health checks of each gateway address
	replies []replyRule               // the most specific network comes first
}

// replyRule is the setting reply_to of the gateway that has a network.
type replyRule struct {
	network netip.Prefix
	choose  func(source, via netip.AddrPort) netip.AddrPort
}

// add records the settings of a gateway that sends from the given networks and is called at the given addresses.
func (a *addressing) add(p *directory.Addressing, networks []netip.Prefix, called []netip.AddrPort) {
	if p.LocalPort != 0 {
		if a.ports == nil {
			a.ports, a.from = map[uint16]bool{}, map[netip.AddrPort]uint16{}
		}
		a.ports[p.LocalPort] = true
		for _, to := range called {
			a.from[to] = p.LocalPort
		}
	}
	mode := p.ReplyTo
	if mode == directory.ReplyAuto {
		return
	}
	choose := func(source, via netip.AddrPort) netip.AddrPort {
		// Only the gateway's own addresses are allowed, so that a forged request cannot aim our responses at a victim.
		owned := func(n netip.Prefix) bool { return n.Contains(via.Addr()) }
		switch {
		case mode == directory.ReplySource:
			return source
		case mode == directory.ReplyVia && via.Addr().Is4() == source.Addr().Is4() && slices.ContainsFunc(networks, owned):
			return via
		}
		return netip.AddrPortFrom(source.Addr(), via.Port())
	}
	for _, n := range networks {
		i := slices.IndexFunc(a.replies, func(r replyRule) bool { return r.network.Bits() < n.Bits() })
		if i < 0 {
			i = len(a.replies)
		}
		a.replies = slices.Insert(a.replies, i, replyRule{n, choose})
	}
}

// ReplyTo implements [sip.Config.ReplyTo].
func (d *Directory) ReplyTo(src netip.Addr) func(source, via netip.AddrPort) netip.AddrPort {
	for _, r := range d.owners.Load().addressing.replies {
		if r.network.Contains(src) {
			return r.choose
		}
	}
	return nil
}

// LocalPorts returns the additional UDP ports that gateways use, sorted.
func (d *Directory) LocalPorts() []uint16 {
	return slices.Sorted(maps.Keys(d.owners.Load().addressing.ports))
}

// Subscriber returns the name under which the contacts of a gateway are stored, or "" if the gateway does not register
// by SIP. If ingress is true, the ID names a mapping gateway; otherwise it names a routing gateway.
func (d *Directory) Subscriber(id string, ingress bool) string {
	return d.owners.Load().subscribers[side{id, ingress}]
}

// side identifies a mapping gateway (ingress) or a routing gateway.
type side struct {
	id      string
	ingress bool
}
