package sip

import "net/netip"

// apart reports whether ip is a private address, as used behind NAT (RFC 1918, RFC 6598, RFC 4193, link-local).
func apart(ip netip.Addr) bool {
	ip = ip.Unmap()
	shared := netip.PrefixFrom(netip.AddrFrom4([4]byte{100, 64, 0, 0}), 10)
	return ip.IsPrivate() || ip.IsLinkLocalUnicast() || shared.Contains(ip)
}

// unreachable reports whether an address in a peer's message is a private address behind the peer's NAT. This is
// assumed for every private address if the peer sends from a public address. A peer that sends from a private address
// may be in our own network. For such a peer, NAT is assumed only if its Via header or the operator has indicated NAT
// (see d.NAT).
func (d *Dialog) unreachable(named netip.Addr) bool {
	peer := d.Peer.Addr()
	return apart(named) && peer.IsValid() && named.Unmap() != peer.Unmap() && (d.NAT || !apart(peer))
}

// behindNAT reports whether an INVITE has passed a NAT: its Via has a private address that differs from its source
// address (RFC 3581 section 4).
func (s *InviteState) behindNAT() bool {
	host, _ := splitHostPort(s.SentBy)
	ip, err := netip.ParseAddr(host)
	return err == nil && apart(ip) && ip.Unmap() != s.Source.Addr.Addr().Unmap()
}
