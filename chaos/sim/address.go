package sim

import (
	"net/netip"
	"slices"
	"time"
)

// The simulator has two kinds of movable IP address. An address in [Config].Shared may be bound by any number of hosts,
// and its datagrams go to the socket that was bound last. Any other address must first be added to a host, and its
// traffic goes to the host that announced it last.

// Claim permanently adds an IP address to the host and announces it at once. Traffic for the address then goes to this
// host, even if another host had the address before.
func (h *Host) Claim(addr netip.Addr) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.add(addr, 0)
	h.announce(addr)
}

// Release removes addr from h, if h has it.
func (h *Host) Release(addr netip.Addr) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.remove(addr)
}

// AddAddress adds addr to the host. The kernel removes it after the given lifetime unless it is added again, like
// valid_lft in ip-address(8). A zero lifetime means forever. Other hosts learn of the address only through Announce.
func (r *Process) AddAddress(addr netip.Addr, lifetime time.Duration) {
	r.host.net.mu.Lock()
	defer r.host.net.mu.Unlock()
	r.sends(func() { r.host.add(addr, lifetime) })
}

// RemoveAddress removes addr from the host.
func (r *Process) RemoveAddress(addr netip.Addr) {
	r.host.net.mu.Lock()
	defer r.host.net.mu.Unlock()
	r.sends(func() { r.host.remove(addr) })
}

// Announce simulates a gratuitous ARP that all hosts accept. From now on, packets for addr go to this host.
func (r *Process) Announce(addr netip.Addr) {
	r.host.net.mu.Lock()
	defer r.host.net.mu.Unlock()
	r.sends(func() { r.host.announce(addr) })
}

// Free reports whether a plain UDP bind of addr would succeed now. If several hosts share the IP address, true proves
// that the process that used addr has exited. A process that is only frozen would still hold its socket.
func (r *Process) Free(addr netip.AddrPort) bool {
	r.host.net.mu.Lock()
	defer r.host.net.mu.Unlock()
	if r.host.net.shared(addr.Addr()) {
		return len(r.host.net.bound[addr]) == 0
	}
	return r.host.udp[addr] == nil
}

func (n *Net) shared(addr netip.Addr) bool {
	return (n.cfg.Shared.Contains(addr) || n.cfg.Shared6.Contains(addr)) && n.routing[addr] == 0
}

func (h *Host) add(addr netip.Addr, lifetime time.Duration) {
	if !h.up || addr == h.addr {
		return
	}
	var until time.Time
	if lifetime > 0 {
		until = time.Now().Add(lifetime)
	}
	h.held[addr] = until
}

func (h *Host) remove(addr netip.Addr) {
	delete(h.held, addr)
	if h.net.routes[addr] == h && addr != h.addr && h.net.routing[addr] == 0 {
		delete(h.net.routes, addr)
	}
}

func (h *Host) announce(addr netip.Addr) {
	if h.holds(addr) {
		h.net.routes[addr] = h
	}
}

// holds reports whether the simulated host currently owns the given IP address.
func (h *Host) holds(addr netip.Addr) bool {
	if !h.up {
		return false
	}
	if addr == h.addr || h.net.shared(addr) {
		return true
	}
	until, ok := h.held[addr]
	return ok && (until.IsZero() || time.Now().Before(until))
}

// home returns the host that receives packets addressed to dst, or nil if there is none. After a host loses an IP
// address, the packets keep going to that host, and are dropped there, until another host announces the address.
func (n *Net) home(kind byte, from *Host, src, dst netip.AddrPort) *Host {
	if !n.shared(dst.Addr()) {
		return n.routes[dst.Addr()]
	}
	if kind == flowDatagram {
		if all := n.bound[dst]; len(all) > 0 {
			return all[len(all)-1].proc.host
		}
		return from
	}
	for _, h := range n.order {
		if h.conns[pair{dst, src}] != nil {
			return h
		}
	}
	for _, h := range n.order {
		if h.tcp[dst] != nil {
			return h
		}
	}
	return from // the sender's own kernel refuses the connection
}

// socket returns the UDP socket of h that receives the packets for dst, or nil.
func (h *Host) socket(dst netip.AddrPort) *PacketConn {
	if !h.net.shared(dst.Addr()) {
		return h.udp[dst]
	}
	all := h.net.bound[dst]
	if len(all) == 0 || all[len(all)-1].proc.host != h {
		return nil // another host took over the address while the packet was in transit
	}
	return all[len(all)-1]
}

// bindUDP registers a socket.
func (h *Host) bindUDP(p *PacketConn) {
	if h.net.shared(p.local.Addr()) {
		h.net.bound[p.local] = append(h.net.bound[p.local], p)
		return
	}
	h.udp[p.local] = p
}

// unbindUDP unregisters a socket. At a shared address, the previous socket then receives the datagrams again.
func (h *Host) unbindUDP(p *PacketConn) {
	if !h.net.shared(p.local.Addr()) {
		if h.udp[p.local] == p {
			delete(h.udp, p.local)
		}
		return
	}
	rest := slices.DeleteFunc(h.net.bound[p.local], func(o *PacketConn) bool { return o == p })
	h.net.bound[p.local] = rest
	if len(rest) == 0 {
		delete(h.net.bound, p.local)
	}
}

// sockets returns the UDP sockets that programs of h have open.
func (h *Host) sockets() []*PacketConn {
	var all []*PacketConn
	for _, p := range h.udp {
		all = append(all, p)
	}
	for _, at := range h.net.bound {
		for _, p := range at {
			if p.proc.host == h {
				all = append(all, p)
			}
		}
	}
	return all
}
