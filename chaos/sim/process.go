package sim

import (
	"net/netip"
	"sync"
	"syscall"
	"time"
)

// Process is one run of a program on a host. The program uses its methods ListenPacket, Listen and Dial as its network.
// Goroutines outlive their simulated process, so a dead process cannot open sockets, and a restarted program gets a new
// Process.
type Process struct {
	host   *Host
	dead   bool
	frozen bool
	wakes  time.Time  // when a frozen process resumes; zero if unknown
	thawed *sync.Cond // signalled when the process is no longer frozen
	held   []func()   // sends that are delayed until the frozen process resumes
}

// maxHeld is the maximum number of sends that a frozen process queues. Further datagrams are lost, as with a full
// socket buffer. Streams are limited by their windows.
const maxHeld = 4096

// Start starts a process. If the host is down, the process is dead from the start.
func (h *Host) Start() *Process {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	r := &Process{host: h, dead: !h.up, thawed: sync.NewCond(&h.net.mu)}
	if h.up {
		h.procs = append(h.procs, r)
	}
	return r
}

// Host returns the machine that the process runs on.
func (r *Process) Host() *Host { return r.host }

// Kill simulates SIGKILL. The kernel keeps running. It sends the data that the process had written, closes the
// process's streams, and refuses new streams. A stream is closed with a FIN, or with a reset if it has unread data.
// A stream that was armed by [Conn.Keep] is closed silently.
func (r *Process) Kill() {
	r.host.net.mu.Lock()
	defer r.host.net.mu.Unlock()
	r.die()
	for _, c := range r.host.conns {
		switch {
		case c.proc != r:
		case c.kept && !c.closed:
			c.abandon()
		default:
			c.close()
		}
	}
	for _, p := range r.host.sockets() {
		if p.proc == r {
			p.close()
		}
	}
	for _, l := range r.host.tcp {
		if l.proc == r {
			l.close()
		}
	}
}

// open returns the addresses of the process's open sockets.
func (r *Process) open() (sockets []string) {
	h := r.host
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	for _, p := range h.sockets() {
		if p.proc == r && !p.closed {
			sockets = append(sockets, "udp "+p.local.String())
		}
	}
	for _, l := range h.tcp {
		if l.proc == r && !l.closed {
			sockets = append(sockets, "listener "+l.local.String())
		}
	}
	for _, c := range h.conns {
		if c.proc == r && !c.closed {
			sockets = append(sockets, "tcp "+c.local.String()+" to "+c.remote.String())
		}
	}
	return sockets
}

// die ends the process. The caller must close its sockets.
func (r *Process) die() {
	r.dead, r.frozen, r.held = true, false, nil
	r.thawed.Broadcast()
}

// Freeze simulates SIGSTOP. The kernel keeps running: datagrams queue up, and streams are accepted and fill their
// windows. The process reads nothing. Its timers cannot be stopped, so whatever it sends is held back until Thaw. A
// frozen node may therefore send old messages long after its peers have replaced it.
func (r *Process) Freeze() {
	r.host.net.mu.Lock()
	defer r.host.net.mu.Unlock()
	r.freeze(time.Time{})
}

// FreezeFor simulates SIGSTOP, followed by SIGCONT after the given duration. It also moves the process's boot clock
// ([Process.SinceBoot]) forward to the wake-up time immediately, which Freeze does not do. A real stopped process could
// not read its clock before then.
func (r *Process) FreezeFor(d time.Duration) {
	r.host.net.mu.Lock()
	defer r.host.net.mu.Unlock()
	r.freeze(time.Now().Add(d))
	time.AfterFunc(d, r.Thaw)
}

func (r *Process) freeze(wakes time.Time) { r.frozen, r.wakes = !r.dead, wakes }

// Frozen reports whether the process is stopped.
func (r *Process) Frozen() bool {
	r.host.net.mu.Lock()
	defer r.host.net.mu.Unlock()
	return r.frozen
}

func (r *Process) awaitThaw() {
	r.host.net.mu.Lock()
	defer r.host.net.mu.Unlock()
	for r.frozen {
		r.thawed.Wait()
	}
}

// Thaw simulates SIGCONT.
func (r *Process) Thaw() {
	r.host.net.mu.Lock()
	defer r.host.net.mu.Unlock()
	r.thaw()
}

func (r *Process) thaw() {
	held := r.held
	r.frozen, r.held = false, nil
	for _, send := range held {
		send()
	}
	r.thawed.Broadcast()
}

// sends runs a function that sends data. It does so immediately or, if the process is frozen, when Thaw is called.
func (r *Process) sends(send func()) {
	if r.frozen {
		r.held = append(r.held, send)
		return
	}
	send()
}

// bind checks a local address and chooses its port if that is 0. Addresses that the host does not have yet are allowed,
// as with IP_FREEBIND. If the process is frozen, bind waits until it resumes.
func (r *Process) bind(addr netip.AddrPort, used func(netip.AddrPort) bool) (netip.AddrPort, error) {
	h := r.host
	for r.frozen {
		r.thawed.Wait()
	}
	switch {
	case r.dead:
		return addr, syscall.ENETDOWN
	case !addr.Addr().IsValid() || addr.Addr().IsUnspecified():
		return addr, syscall.EADDRNOTAVAIL // the product has no wildcard sockets
	case addr.Port() != 0 && used(addr):
		return addr, syscall.EADDRINUSE
	}
	for addr.Port() == 0 || used(addr) {
		addr = netip.AddrPortFrom(addr.Addr(), h.next)
		h.next = max(h.next+1, firstPort)
	}
	return addr, nil
}
