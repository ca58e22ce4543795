package gateways

import (
	"net/netip"
	"slices"

	"tandem/fsm/directory"
)

// ReplyTo implements [sip.Config.ReplyTo] with the setting reply_to of the gateway that has the most specific network.
func (d *Directory) ReplyTo(src netip.Addr) func(source, via netip.AddrPort) netip.AddrPort {
	if g, ok := d.tables.replies.Lookup(src); ok {
		return g.reply
	}
	return nil
}

// reply chooses the destination of a response. Only the gateway's own addresses are allowed, so that a forged request
// cannot aim our responses at a victim.
func (g *gateway) reply(source, via netip.AddrPort) netip.AddrPort {
	switch {
	case g.replyTo == directory.ReplySource:
		return source
	case g.replyTo == directory.ReplyVia && via.Addr().Is4() == source.Addr().Is4() && g.has(via.Addr()):
		return via
	}
	return netip.AddrPortFrom(source.Addr(), via.Port())
}

// LocalPorts returns the additional UDP ports that gateways use, sorted.
func (d *Directory) LocalPorts() []uint16 {
	ports := d.tables.ports.Keys()
	slices.Sort(ports)
	return ports
}

// Subscriber returns the name under which the contacts of a gateway are stored, or "" if the gateway does not register
// by SIP. If ingress is true, the ID names a mapping gateway; otherwise it names a routing gateway.
func (d *Directory) Subscriber(id string, ingress bool) string {
	if g, ok := d.tables.gateways.Get(subjectOf(id, ingress)); ok {
		return g.subscriber
	}
	return ""
}
