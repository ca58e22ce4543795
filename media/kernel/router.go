package kernel

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// maxLength is the size in bytes of the largest IP packet that the eBPF relay forwards, even if the interface has a
// larger MTU.
const maxLength = 1500

// Router adds and removes the kernel relay's sessions for one service address. It finds the network interface for each
// peer in user space, because only GPL-licensed eBPF programs may look up routes in the kernel. Only one goroutine may
// use a Router.
type Router struct {
	relay   *Relay
	local   netip.Addr
	netlink *netlink.Handle // nil until the first lookup

	// The results of lookups since the last call of Refresh.
	hops     map[netip.Addr]hop
	links    map[int]*netlink.LinkAttrs
	policies []netlink.XfrmPolicy // IPsec policies; valid unless hops is empty
}

// hop is the network interface that leads to an RTP peer. The zero value means that the eBPF relay cannot reach the
// peer.
type hop struct{ ifindex, mtu int }

// NewRouter returns the router for a service address. The caller must close it.
func (r *Relay) NewRouter(local netip.Addr) *Router {
	return &Router{relay: r, local: local, hops: map[netip.Addr]hop{}, links: map[int]*netlink.LinkAttrs{}}
}

// Add adds a session between two peers, which send RTP to the given local ports. The kernel does not forward either
// direction until that direction is started. Add returns ErrRoute or ErrFull if the session must be relayed in user
// space.
func (r *Router) Add(ports [2]uint16, peers [2]netip.AddrPort) (*Session, error) {
	s := &Session{}
	var local [2]netip.AddrPort
	for side, peer := range peers {
		local[side], s.peers[side], s.hops[side] = netip.AddrPortFrom(r.local, ports[side]), peer.Addr(), r.hop(peer.Addr())
	}
	// The eBPF relay cannot forward RTP if one peer is on this host (loopback) and the other peer is on the network.
	if slices.Contains(s.hops[:], hop{}) || (s.hops[0].ifindex == loopbackIndex) != (s.hops[1].ifindex == loopbackIndex) {
		return nil, ErrRoute
	}
	for _, h := range s.hops {
		if r.relay.simulated {
			break
		}
		if err := r.relay.attach(h.ifindex); err != nil {
			return nil, fmt.Errorf("attach the eBPF program to interface %d: %w", h.ifindex, err)
		}
	}
	var err error
	if s.first, err = r.relay.allocate(); err != nil {
		return nil, err
	}
	s.slots = r.relay.slots[s.first : s.first+2]
	for side := range s.slots {
		s.direct(side, local, peers)
		if err := r.relay.index.Put(s.keys[side].bytes(), s.first+uint32(side)); err != nil {
			return nil, errors.Join(fmt.Errorf("add a stream to the kernel: %w", err), r.Remove(s))
		}
	}
	return s, nil
}

// Remove removes a media session from the kernel relay. The session's streams must have been stopped first.
func (r *Router) Remove(s *Session) error {
	for side := range s.keys {
		if err := r.relay.index.Delete(s.keys[side].bytes()); err != nil && !errors.Is(err, ebpf.ErrKeyNotExist) {
			return fmt.Errorf("remove a stream from the kernel: %w", err) // its slots must never be reused
		}
	}
	r.relay.release(s.first)
	return nil
}

// Refresh forgets the routes that have been looked up, so that Add and Outdated see changes to the host's network.
func (r *Router) Refresh() {
	clear(r.hops)
	clear(r.links)
}

// Outdated reports whether the route to one of a session's peers has changed. The session must then be replaced.
func (r *Router) Outdated(s *Session) bool {
	return r.hop(s.peers[0]) != s.hops[0] || r.hop(s.peers[1]) != s.hops[1]
}

// Close releases the router's socket. All its sessions must have been removed.
func (r *Router) Close() {
	if r.netlink != nil {
		r.netlink.Close()
	}
}

// hop returns the network interface through which a peer is reached, and the MTU.
func (r *Router) hop(peer netip.Addr) hop {
	if r.relay.simulated {
		return hop{ifindex: loopbackIndex, mtu: maxLength}
	}
	h, known := r.hops[peer]
	if !known {
		if len(r.hops) == 0 && !r.prepare() {
			return hop{}
		}
		h = r.lookUp(peer)
		r.hops[peer] = h
	}
	return h
}

// prepare opens the router's socket and reads the host's IPsec policies. It returns false on failure.
func (r *Router) prepare() bool {
	if r.netlink == nil {
		handle, err := netlink.NewHandle(unix.NETLINK_ROUTE)
		if err != nil {
			return false
		}
		r.netlink = handle
	}
	var err error
	r.policies, err = netlink.XfrmPolicyList(netlink.FAMILY_ALL)
	return err == nil || errors.Is(err, unix.EPROTONOSUPPORT) // a kernel without IPsec has no policies
}

// lookUp asks the kernel for the route to a peer. Only plain routes over Ethernet and loopback are suitable.
func (r *Router) lookUp(peer netip.Addr) hop {
	ip := net.IP(peer.AsSlice())
	if peer.Is4() != r.local.Is4() || r.protected(ip) {
		return hop{}
	}
	routes, err := r.netlink.RouteGetWithOptions(ip, &netlink.RouteGetOptions{SrcAddr: r.local.AsSlice()})
	if err != nil || len(routes) == 0 {
		return hop{}
	}
	route := &routes[0]
	device := r.links[route.LinkIndex]
	if device == nil {
		found, err := r.netlink.LinkByIndex(route.LinkIndex)
		if err != nil {
			return hop{}
		}
		device = found.Attrs()
		r.links[route.LinkIndex] = device
	}
	local := route.Type == unix.RTN_LOCAL && device.Index == loopbackIndex
	remote := route.Type == unix.RTN_UNICAST && device.EncapType == "ether" && route.Encap == nil
	if !local && !remote {
		return hop{}
	}
	return hop{ifindex: device.Index, mtu: min(cmp.Or(route.MTU, device.MTU), maxLength)}
}

// protected reports whether an IPsec policy may apply to a peer. Such a peer must not use the eBPF relay, which
// bypasses IPsec and would send and accept unencrypted packets.
func (r *Router) protected(peer net.IP) bool {
	covers := func(n *net.IPNet) bool { return n == nil || n.Contains(peer) }
	return slices.ContainsFunc(r.policies, func(p netlink.XfrmPolicy) bool {
		selector := p.Src
		if p.Dir == netlink.XFRM_DIR_OUT {
			selector = p.Dst
		}
		return covers(selector) && (len(p.Tmpls) > 0 || p.Action == netlink.XFRM_POLICY_BLOCK)
	})
}
