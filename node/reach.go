package node

import (
	"net/netip"
	"slices"

	"tandem/fsm/core"
	"tandem/node/data/replica"
)

// Reaches says whether signalling may go to an address that a peer has named in a Contact or a
// Record-Route and does not talk from: to one of its gateway, and else only to a public one.
// None leads to the cluster itself: a peer that could choose our destinations would reach what
// only we can.
func (n callEnvironment) Reaches(gateway string, ingress bool, to netip.Addr) bool {
	to = to.Unmap()
	switch {
	case !to.IsValid() || to.IsUnspecified() || to.IsMulticast() || to.IsLinkLocalUnicast() || to.Is4() && to.As4()[0] == 255:
		return false
	case n.serviceAddress(to) || slices.ContainsFunc(n.opts.Denied, func(p netip.Prefix) bool { return p.Contains(to) }):
		return false
	case to.IsLoopback() && !n.onLoopback():
		return false
	}
	if !ingress && n.gateways.IsEgress(to) { // a carrier may send us to another one
		return true
	}
	return isPublic(to) || n.gateways.Belongs(gateway, ingress, to)
}

// onLoopback reports a cluster for trying out, all of which is on one machine.
func (n *Node) onLoopback() bool {
	return slices.ContainsFunc(n.opts.Addresses, func(a Address) bool { return a.IP.IsLoopback() })
}

// isPublic reports an address that means the same everywhere (RFC 1918, RFC 4193,
// RFC 6598 have the others).
func isPublic(ip netip.Addr) bool {
	shared := netip.PrefixFrom(netip.AddrFrom4([4]byte{100, 64, 0, 0}), 10)
	return ip.IsGlobalUnicast() && !ip.IsPrivate() && !shared.Contains(ip)
}

// deniesMedia reports an address of the cluster's own, or one of MEDIA_DENIED_NETWORKS.
func (n *Node) deniesMedia(to netip.Addr) bool {
	return slices.ContainsFunc(n.opts.Denied, func(p netip.Prefix) bool { return p.Contains(to) }) ||
		slices.ContainsFunc(n.gateways.Params().DeniedMedia, func(p core.Prefix) bool { return replica.Prefix(p).Contains(to) })
}
