package sim

import (
	"net"
	"net/netip"
	"slices"
	"time"
)

// Host is a machine: its kernel, its addresses and its wall clock. Programs run
// on it as a [Process].
type Host struct {
	net   *Net
	name  string
	addr  netip.Addr // the host's permanent address, and the source of its connections
	up    bool
	next  uint16 // candidate for the next free port
	udp   map[netip.AddrPort]*PacketConn
	tcp   map[netip.AddrPort]*Listener
	conns map[pair]*Conn
	procs []*Process               // processes started since the host booted
	held  map[netip.Addr]time.Time // additional addresses and their expiry times; zero: never

	suspended  bool // the host and all its processes are suspended
	wall, boot clock
}

// pair identifies a stream by its local and remote addresses.
type pair struct{ local, remote netip.AddrPort }

// firstPort is the lowest ephemeral port of a simulated host. Ports are assigned in ascending order, so that a delayed
// TCP segment of an old connection is not delivered to a new connection.
const firstPort = 32768

// Host returns the host with the given name. On first use, it creates a running host with the address addr.
func (n *Net) Host(name string, addr netip.Addr) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.hosts[name]
	if h == nil {
		h = &Host{net: n, name: name, addr: addr, up: true, next: firstPort, wall: newClock(), boot: newClock()}
		h.clear()
		n.hosts[name] = h
		n.order = append(n.order, h)
		n.routes[addr] = h
	}
	return h
}

// Name returns the host's name.
func (h *Host) Name() string { return h.name }

// Addr returns the host's own address.
func (h *Host) Addr() netip.Addr { return h.addr }

// Vanish simulates the sudden loss of the machine or its link, which ends all its processes. No packet leaves or
// arrives, so peers notice only through their own timeouts.
func (h *Host) Vanish() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.down()
}

// Restart reboots the machine without starting any process. Segments of earlier streams are answered with resets.
func (h *Host) Restart() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.down()
	h.start()
}

// Boot brings the machine up if it is down.
func (h *Host) Boot() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if !h.up {
		h.start()
	}
}

// start boots the host and resets its boot clock.
func (h *Host) start() {
	h.up, h.suspended = true, false
	h.boot = clock{set: time.Now(), rate: h.boot.rate}
}

// Suspend suspends the machine and all its processes for d. It responds to nothing meanwhile, as if it had vanished,
// and then resumes. Its boot clock counts the suspended time, unlike Go's monotonic clock.
func (h *Host) Suspend(d time.Duration) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.suspended = true
	for _, r := range h.procs {
		r.freeze(time.Now().Add(d))
	}
	procs := slices.Clone(h.procs)
	time.AfterFunc(d, func() {
		h.net.mu.Lock()
		defer h.net.mu.Unlock()
		h.suspended = false
		for _, r := range procs {
			r.thaw()
		}
	})
}

func (h *Host) down() {
	h.up = false
	for _, r := range h.procs {
		r.die()
	}
	h.procs = nil
	for _, c := range h.conns {
		if c.kept && !c.closed && h.net.shared(c.local.Addr()) {
			c.abandon() // a shared address stays on the host, which would otherwise reset the stream
		}
		c.fail(net.ErrClosed)
	}
	for _, p := range h.sockets() {
		p.close()
	}
	for _, l := range h.tcp {
		l.close()
	}
	h.clear()
}

func (h *Host) clear() {
	h.udp = map[netip.AddrPort]*PacketConn{}
	h.tcp = map[netip.AddrPort]*Listener{}
	h.conns = map[pair]*Conn{}
	h.held = map[netip.Addr]time.Time{}
}
