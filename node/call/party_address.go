package call

import (
	"net/netip"

	"tandem/media"
	"tandem/node/host/topology"
	"tandem/sip"
)

// local returns the service address of the leg's media (RULES.md, The addresses of a leg).
func (l *party) local() *topology.Address {
	switch group := l.listener.group; {
	case len(group) == 1 || l.service == l.listener.ip:
		return &group[0]
	case l.service.IsValid():
		return group.Counterpart(l.kit.cfg.Host.Addresses(l.service)[0])
	default:
		return group.Facing(l.at.Addr.Addr())
	}
}

// otherLocal returns the result of local for media.Remote, which needs it only if it is not the call's own address.
func (l *party) otherLocal() netip.Addr {
	if ip := l.local().IP; ip != l.listener.ip {
		return ip
	}
	return netip.Addr{}
}

// advertised returns the RTP address for an SDP to the party.
func (l *party) advertised() netip.AddrPort {
	bound, remote := l.media.session.Local(l.side), &l.media.remote[l.side]
	if remote.RTP.IsValid() { // the party's media may have another IP version than its signalling
		return netip.AddrPortFrom(l.listener.group.Find(bound.Addr()).Advertised(remote.Signalling), bound.Port())
	}
	return netip.AddrPortFrom(l.local().Advertised(l.at.Addr.Addr()), bound.Port())
}

// facing returns the listener that sends the leg's signalling to a next hop. The next hop towards a callee with a
// service address of its own choice is that address; see hunt.through.
func (l *party) facing(hop netip.AddrPort) *Listener {
	if l.side == media.A {
		if own := l.local(); own.IP.Is4() == hop.Addr().Is4() {
			return l.listener.at(own)
		}
	}
	return l.listener.facing(hop)
}

// endpointFor returns the SIP endpoint that sends a request of the call.
func (c *Call) endpointFor(req *sip.Request) *sip.Endpoint {
	l := &c.legs[media.B]
	if req.CallID == c.legs[media.A].Key().CallID {
		l = l.other()
	}
	return l.facing(req.Dest.Addr).endpoint.Load()
}
