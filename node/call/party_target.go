package call

import (
	"net/netip"

	"tandem/media"
	"tandem/sip"
)

// aim decides where a dialog's requests are sent. The peer names the next hop in Contact or Record-Route, and could
// abuse this to reach our private network. We therefore use that hop only if Policy.Reaches allows it, as it does for
// public addresses and the gateway's own addresses. Otherwise requests go to the peer's source address.
func (k *kit) aim(d *sip.Dialog, gateway string, ingress bool) {
	d.Unreachable, d.Resolved = false, netip.AddrPort{}
	uri := d.NextHop()
	hop, ok := sip.LiteralHost(uri)
	if !ok && !d.NAT && !d.Flow { // behind NAT, a host name leads to the router at best
		hop, ok = k.locate(uri, sip.Peer{Transport: d.Transport, Addr: d.Peer})
		d.Resolved = hop
	}
	if ok && hop.Addr() != d.Peer.Addr().Unmap() {
		d.Unreachable = !k.cfg.Policy.Reaches(gateway, ingress, hop.Addr())
	}
}

// aim resolves a dialog's next hop and marks it unreachable if the policy for this leg's gateway forbids the address.
func (l *party) aim(d *sip.Dialog) { l.kit.aim(d, l.gateway(), l.side == media.A) }

// gateway returns the ID of the leg's gateway or phone.
func (l *party) gateway() string {
	if l.side == media.B {
		return l.hunt.routingGateway()
	}
	return l.plan.MappingGateway
}

// retarget checks the leg's next hop again if the party's Contact is no longer the given URI.
func (l *party) retarget(before string) {
	if d := l.Dialog(); d.RemoteTarget != before {
		l.aim(&d)
		l.SetNextHop(d.Resolved, d.Unreachable)
	}
}
