// Package reach decides where a node may send SIP requests and media when a peer has named the destination. It keeps
// peers from using the node to reach internal hosts, and it knows which addresses are the cluster's own. It never sends
// anything.
//
// Call [Policy.SetAddresses] whenever the cluster's service addresses change, and [Policy.SetMembers] whenever its
// members change. No method takes a lock.
package reach

import (
	"net/netip"
	"slices"
	"sync/atomic"

	"tandem/fsm/core"
	"tandem/fsm/members"
	"tandem/node/data/replica"
	"tandem/node/edge/gateways"
	"tandem/sip/ipscope"
)

// Policy holds what the decisions depend on. Set its fields before the first use.
type Policy struct {
	Gateways *gateways.Directory
	Loopback bool // the node belongs to a trial cluster that runs on one machine

	denied atomic.Pointer[[]netip.Prefix]
	ours   atomic.Pointer[map[netip.Addr]netip.Addr] // maps service and public addresses to the bound address
}

// SetMembers replaces the addresses of the cluster's members.
func (p *Policy) SetMembers(hosts []netip.Prefix) { p.denied.Store(&hosts) }

// SetAddresses replaces the cluster's service addresses. It returns them together with their public addresses.
func (p *Policy) SetAddresses(addresses []members.Address) (all []netip.Prefix) {
	ours := map[netip.Addr]netip.Addr{}
	for _, a := range addresses {
		for _, text := range []string{a.IP, a.Public} {
			if ip, err := netip.ParseAddr(text); err == nil && !ours[ip].IsValid() {
				ours[ip], _ = netip.ParseAddr(a.IP)
				all = append(all, netip.PrefixFrom(ip, ip.BitLen()))
			}
		}
	}
	p.ours.Store(&ours)
	return all
}

// Ours reports whether ip is a service address of the cluster or the public address of a service address.
func (p *Policy) Ours(ip netip.Addr) bool { return p.BoundAt(ip).IsValid() }

// BoundAt translates the public IP of a service address to the service address itself. A service address is returned
// unchanged. For any other IP, BoundAt returns the zero value.
func (p *Policy) BoundAt(ip netip.Addr) netip.Addr {
	ours := p.ours.Load()
	if ours == nil {
		return netip.Addr{}
	}
	return (*ours)[ip]
}

// Reaches reports whether SIP requests may be sent to an address from a peer's Contact or Record-Route header. It is
// used when that address differs from the peer's source address. The address must be public or belong to the peer's
// gateway, and must not be one of the cluster's own addresses. Without this check, a peer could use this node to reach
// internal hosts.
func (p *Policy) Reaches(gateway string, ingress bool, to netip.Addr) bool {
	to = to.Unmap()
	switch {
	case !to.IsValid() || to.IsUnspecified() || to.IsMulticast() || to.IsLinkLocalUnicast() || to.Is4() && to.As4()[0] == 255:
		return false
	case p.Ours(to) || p.isMember(to):
		return false
	case to.IsLoopback() && !p.Loopback:
		return false
	}
	if !ingress && p.Gateways.IsRoutingGateway(to) { // a carrier may point us to another carrier
		return true
	}
	return ipscope.Public(to) || p.Gateways.Belongs(gateway, ingress, to)
}

// DeniesMedia reports whether an address belongs to a cluster member or is in MEDIA_DENIED_NETWORKS.
func (p *Policy) DeniesMedia(to netip.Addr) bool {
	return p.isMember(to) ||
		slices.ContainsFunc(p.Gateways.Params().DeniedMedia, func(n core.Prefix) bool { return replica.Prefix(n).Contains(to) })
}

func (p *Policy) isMember(ip netip.Addr) bool {
	hosts := p.denied.Load()
	return hosts != nil && slices.ContainsFunc(*hosts, func(n netip.Prefix) bool { return n.Contains(ip) })
}
