package call

import (
	"net/netip"

	"tandem/media"
	"tandem/sip"
)

// aim looks at where a dialog leads. Its peer names the next hop, in a Contact or a
// Record-Route, and whoever may have us send to any place reaches what only we can reach. A
// next hop counts if the peer talks from there or its gateway has that address, and else if it
// is public (Config.Reaches); what is for another one goes to the peer.
func (k *kit) aim(d *sip.Dialog, gateway string, ingress bool) {
	d.Unreachable, d.Resolved = false, netip.AddrPort{}
	uri := d.NextHop()
	hop, ok := literal(uri)
	if !ok && !d.NAT && !d.Flow { // behind a NAT, a name leads to the router at best
		hop, ok = k.locate(uri, sip.Peer{Transport: d.Transport, Addr: d.Peer})
		d.Resolved = hop
	}
	if ok && hop.Addr() != d.Peer.Addr().Unmap() {
		d.Unreachable = !k.cfg.Policy.Reaches(gateway, ingress, hop.Addr())
	}
}

// literal is the address that a URI names by its number.
func literal(uri string) (netip.AddrPort, bool) {
	u, err := sip.ParseURI(uri)
	if err != nil {
		return netip.AddrPort{}, false
	}
	at, ok := u.AddrPort()
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port()), ok
}

// aim is the same for a dialog of a leg of the call.
func (l *leg) aim(d *sip.Dialog) {
	gateway := l.plan.Ingress
	if l.side == media.B {
		gateway = l.hunt.egress()
	}
	l.kit.aim(d, gateway, l.side == media.A)
}

// answeredBy takes a 2xx to a request of ours inside a dialog: it may have moved the
// peer to another Contact (RFC 3261 section 12.2.1.2).
func (l *leg) answeredBy(res *sip.Response) {
	d := &l.dialog
	before := d.RemoteTarget
	if d.Answered(res); d.RemoteTarget != before {
		l.changed = true
		l.aim(d)
	}
}
