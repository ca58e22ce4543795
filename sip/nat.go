package sip

import (
	"net/netip"

	"tandem/sip/ipscope"
)

// unreachable reports whether an address in a peer's message is a private address behind the peer's NAT. This is
// assumed for every private address if the peer sends from a public address. A peer that sends from a private address
// may be in our own network. For such a peer, NAT is assumed only if its Via header or the operator has indicated NAT
// (see d.NAT).
func (d *Dialog) unreachable(named netip.Addr) bool {
	peer := d.Peer.Addr()
	return ipscope.Private(named) && peer.IsValid() && named.Unmap() != peer.Unmap() && (d.NAT || !ipscope.Private(peer))
}

// behindNAT reports whether an INVITE has passed a NAT: its Via has a private address that differs from its source
// address (RFC 3581 section 4).
func (s *InviteState) behindNAT() bool {
	host, _ := splitHostPort(s.SentBy)
	ip, err := netip.ParseAddr(host)
	return err == nil && ipscope.Private(ip) && ip.Unmap() != s.Source.Addr.Addr().Unmap()
}
