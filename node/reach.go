package node

import (
	"net/netip"
	"slices"

	"tandem/fsm/core"
	"tandem/node/data/replica"
)

// Reaches reports whether SIP requests may be sent to an address from a peer's Contact or Record-Route header. It is
// used when that address differs from the peer's source address. The address must be public or belong to the peer's
// gateway, and must not be one of the cluster's own addresses. Without this check, a peer could use this node to reach
// internal hosts.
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
	if !ingress && n.gateways.IsRoutingGateway(to) { // a carrier may point us to another carrier
		return true
	}
	return isPublic(to) || n.gateways.Belongs(gateway, ingress, to)
}

// onLoopback reports whether this is a trial cluster that runs on one machine.
func (n *Node) onLoopback() bool {
	return slices.ContainsFunc(n.opts.Addresses, func(a Address) bool { return a.IP.IsLoopback() })
}

// isPublic reports whether ip is globally routable. It excludes the private and shared ranges of RFC 1918, RFC 4193 and
// RFC 6598.
func isPublic(ip netip.Addr) bool {
	shared := netip.PrefixFrom(netip.AddrFrom4([4]byte{100, 64, 0, 0}), 10)
	return ip.IsGlobalUnicast() && !ip.IsPrivate() && !shared.Contains(ip)
}

// deniesMedia reports whether an address belongs to a cluster member or is in MEDIA_DENIED_NETWORKS.
func (n *Node) deniesMedia(to netip.Addr) bool {
	return slices.ContainsFunc(n.opts.Denied, func(p netip.Prefix) bool { return p.Contains(to) }) ||
		slices.ContainsFunc(n.gateways.Params().DeniedMedia, func(p core.Prefix) bool { return replica.Prefix(p).Contains(to) })
}
