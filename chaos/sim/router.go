package sim

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"tandem/node/failover/address"
)

// Routing says how the router finds the host that has a service address. The router keeps sending to that host, even if
// the host has died or removed the address, until it learns of another host.
type Routing int

// The values of Routing.
const (
	ByARP   Routing = iota + 1 // the router's ARP cache follows the frames of [Ethernet]
	ByCloud                    // only a [Cloud] changes the route
)

// Route puts an address behind the router, even if it lies in [Config].Shared.
func (n *Net) Route(addr netip.Addr, by Routing) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.routing[addr] = by
}

// FlushARP makes the router resolve its addresses again. If several hosts answer for an address, the router changes to
// another host, which is the worst outcome.
func (n *Net) FlushARP() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for addr, by := range n.routing {
		other := slices.IndexFunc(n.order, func(h *Host) bool { return h != n.routes[addr] && h.holds(addr) })
		if by == ByARP && other >= 0 {
			n.routes[addr] = n.order[other]
		}
	}
}

// Ethernet implements [address.Kernel] for a process whose host has one IPv4 interface. ARP frames between hosts suffer
// the faults of their links, and reach the router at once.
type Ethernet struct {
	*Process
	// Filtered, if not nil, reports whether the switch discards this host's claims of a service address.
	Filtered func(netip.Addr) bool
}

// routerAddr is the address of the default router.
var routerAddr = netip.AddrFrom4([4]byte{10, 255, 255, 254})

// arpGroup is the address at which the sockets for ARP frames are bound.
var arpGroup = netip.AddrFrom4([4]byte{255, 255, 255, 255})

// Offsets in an Ethernet frame with an ARP packet (RFC 826).
const (
	arpOperation = 21
	arpSenderMAC = 22
	arpSenderIP  = 28
	arpTargetIP  = 38
)

// Interfaces implements [address.Kernel].
func (e Ethernet) Interfaces() ([]address.Interface, error) {
	return []address.Interface{{Name: "eth0", Ethernet: true, Addrs: []netip.Prefix{netip.PrefixFrom(e.host.addr, 8)}}}, nil
}

// Carrier implements [address.Kernel].
func (Ethernet) Carrier(string) error { return nil }

// Router implements [address.Kernel].
func (e Ethernet) Router(string, bool) (router, from netip.Addr) { return routerAddr, e.host.addr }

// Renew implements [address.Kernel].
func (e Ethernet) Renew(_ string, ip netip.Addr) error {
	e.AddAddress(ip, time.Second)
	return nil
}

// Reserve implements [address.Kernel].
func (e Ethernet) Reserve() (address.Kernel, func(), error) { return e, func() {}, nil }

// Remove implements [address.Kernel].
func (e Ethernet) Remove(_ string, ip netip.Addr) error {
	e.RemoveAddress(ip)
	return nil
}

// Listen implements [address.Kernel].
func (e Ethernet) Listen(string) (address.FrameConn, net.HardwareAddr, error) {
	socket, err := e.ListenPacket(netip.AddrPortFrom(arpGroup, 0))
	return arpSocket{socket, e}, e.host.mac(), err
}

func (h *Host) mac() net.HardwareAddr { return append([]byte{2, 0}, h.addr.AsSlice()...) }

type arpSocket struct {
	net.PacketConn
	port Ethernet
}

func (s arpSocket) Read(frame []byte) (int, error) {
	n, _, err := s.ReadFrom(frame)
	return n, err
}

func (s arpSocket) Write(frame []byte) (int, error) {
	from, frame := s.port.host, slices.Clone(frame)
	claimed := netip.AddrFrom4([4]byte(frame[arpSenderIP:]))
	if s.port.Filtered != nil && s.port.Filtered(claimed) {
		return len(frame), nil
	}
	from.net.mu.Lock()
	defer from.net.mu.Unlock()
	s.port.sends(func() {
		if [4]byte(frame[arpTargetIP:]) == routerAddr.As4() {
			from.receiveARP(arpReply(frame, net.HardwareAddr{2, 0, 0, 0, 0, 1}))
		}
		if from.net.routing[claimed] == ByARP {
			from.net.routes[claimed] = from
		}
		for _, to := range from.net.order {
			if to != from {
				from.sendARP(to, frame)
			}
		}
	})
	return len(frame), nil
}

// sendARP delivers a frame to the sockets of another host. That host's kernel answers a probe for one of its addresses.
func (h *Host) sendARP(to *Host, frame []byte) {
	h.net.transmit(ARP, h, netip.AddrPortFrom(h.addr, 0), netip.AddrPortFrom(to.addr, 0), frame, func(*Host) {
		to.receiveARP(frame)
		if target := [4]byte(frame[arpTargetIP:]); [4]byte(frame[arpSenderIP:]) != target && to.holds(netip.AddrFrom4(target)) {
			to.sendARP(h, arpReply(frame, to.mac()))
		}
	})
}

func (h *Host) receiveARP(frame []byte) {
	for at := range h.udp {
		if at.Addr() == arpGroup {
			h.receive(datagram{payload: frame}, at)
		}
	}
}

func arpReply(request []byte, mac net.HardwareAddr) []byte {
	reply := slices.Clone(request)
	reply[arpOperation] = 2
	copy(reply[arpSenderMAC:], mac)
	copy(reply[arpSenderIP:], request[arpTargetIP:][:4])
	copy(reply[arpTargetIP:], request[arpSenderIP:][:4])
	return reply
}

// Cloud implements [address.Driver] for a process in a cloud whose API can be slow or fail.
type Cloud struct {
	*Process
	// API decides the outcome of a request, which is "check", "add" or "verify". A successful "add" takes effect after
	// the returned time, even if its caller has given up or died.
	API func(host, request string) (time.Duration, error)
}

// Check implements [address.Driver].
func (c Cloud) Check(ctx context.Context, _ address.Claim) error {
	return c.request(ctx, "check", func() {})
}

// Add implements [address.Driver].
func (c Cloud) Add(ctx context.Context, claim address.Claim) error {
	c.AddAddress(claim.IP, 0)
	return c.request(ctx, "add", func() { c.host.net.routes[claim.IP] = c.host })
}

// Verify implements [address.Driver].
func (c Cloud) Verify(ctx context.Context, claim address.Claim) (bool, error) {
	var here bool
	if err := c.request(ctx, "verify", func() { here = c.host.net.routes[claim.IP] == c.host }); err != nil {
		return false, err
	}
	return here, nil
}

// Remove implements [address.Driver].
func (c Cloud) Remove(_ context.Context, ip netip.Addr) error {
	c.RemoveAddress(ip)
	return nil
}

func (c Cloud) request(ctx context.Context, name string, effect func()) error {
	delay, err := c.API(c.host.name, name)
	n, done := c.host.net, make(chan struct{})
	n.mu.Lock()
	c.sends(func() {
		n.post(time.Now().Add(delay), flow{kind: flowTimer, src: netip.AddrPortFrom(c.host.addr, 0)}, func() {
			if err == nil {
				effect()
			}
			close(done)
		})
	})
	n.mu.Unlock()
	select {
	case <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
