package media

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"tandem/media/kernel"
)

// openAttempts limits the attempts to find ports that can be bound, since another program may use ports in our range.
const openAttempts = 8

// Config configures a relay.
type Config struct {
	// IP is the service address that all sockets bind to.
	IP netip.Addr
	// Others lists further service addresses that a side may use; see Remote.Local.
	Others []netip.Addr
	// Shares is an open relay on one of those addresses, or nil. The new relay takes its ports from the same pool, so
	// that no port is given to two sessions.
	Shares *Relay
	// Ports is the range that port pairs come from; zero means 20000-39999.
	Ports PortRange
	// Listen opens a UDP socket. If it returns a *net.UDPConn and the system supports epoll, the relay takes over the
	// file descriptor for faster I/O. Otherwise the relay uses the methods of the returned net.PacketConn.
	Listen func(netip.AddrPort) (net.PacketConn, error)
	// Open, if not nil, opens a non-blocking UDP socket and returns its file descriptor, which the relay then owns. The
	// epoll engine uses Open instead of Listen because it costs half as much. This speeds up a node failover, in which
	// the sockets of all calls are opened at once.
	Open func(netip.AddrPort) (fd int, err error)
	// Ours returns the IP address on which the cluster's sockets listen for a given service address. The argument may
	// also be the public address of a service address. For any other address, Ours returns the zero value. It is called
	// while packets are relayed, so it must not block. If Ours is nil, the relay knows only its own address.
	Ours func(netip.Addr) netip.Addr
	// Denied reports whether media must never be sent to an address, such as a node's own address or a management
	// network. It may be nil.
	Denied func(netip.Addr) bool
	// Budget limits the CPU time for transcoding. All relays of a node share one budget. Nil means unlimited.
	Budget *Budget
	// Kernel forwards the packets of sessions that need no processing. All relays of a node share it. If it is nil, all
	// packets are relayed in user space.
	Kernel *kernel.Relay
	// CopyRTCP, if not nil, gets each RTCP packet. It must not block, use the session or keep the packet.
	CopyRTCP func(RTCP)
	// Rand returns a random number in [0,n) and is used to choose ports. If it is nil, math/rand/v2 is used.
	Rand func(n int) int
	// Logger receives warnings. If it is nil, nothing is logged.
	Logger *slog.Logger
}

// Validate returns an error for the first field that is missing or invalid.
func (c Config) Validate() error {
	switch {
	case !c.IP.IsValid() || c.IP.IsUnspecified():
		return errors.New("ip: a service address is needed, not a wildcard")
	case c.Listen == nil:
		return errors.New("listen: needed")
	case c.Ports != PortRange{}:
		if err := c.Ports.validate(); err != nil {
			return fmt.Errorf("ports: %w", err)
		}
	}
	return nil
}

// Relay owns the ports of one service address and the sessions on them.
// Its methods may be called from any goroutine.
type Relay struct {
	cfg     Config
	start   time.Time
	closing chan struct{}
	watched chan struct{} // closed when the watch goroutine has returned
	wake    chan struct{} // capacity 1; wakes the watch goroutine
	plain   plainEngine
	players sync.WaitGroup // playbacks and converters
	ending  sync.Once
	err     error // result of Close, written once under the field ending

	offloader *offloader // nil without Config.Kernel

	borrows bool // the port pool belongs to another relay, which reports its usage

	mu       *sync.Mutex // guards the fields below; shared with the port pool, and never held during I/O
	ports    *ports
	pool     *socketPool // shared like ports
	sessions map[*Session]struct{}
	bridges  map[string]bridgeEnd // by SessionConfig.ID
	fast     engine               // nil until the first operating system socket is opened
	past     Totals               // counters of closed sessions
	closed   bool
	opening  sync.WaitGroup // counts running calls of Open and Reopen; none starts after Close

	eventMu  sync.Mutex // guards eventful
	eventful []*Session
}

// New starts a relay. The caller must stop it with Close.
func New(cfg Config) (*Relay, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("media: %w", err)
	}
	if cfg.Ports == (PortRange{}) {
		cfg.Ports = PortRange{First: 20000, Last: 39999}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	cfg.IP = cfg.IP.Unmap()
	r := &Relay{
		cfg:      cfg,
		start:    time.Now(),
		closing:  make(chan struct{}),
		watched:  make(chan struct{}),
		wake:     make(chan struct{}, 1),
		sessions: make(map[*Session]struct{}),
		bridges:  make(map[string]bridgeEnd),
	}
	if other := cfg.Shares; other != nil {
		r.start, r.mu, r.ports, r.pool, r.borrows, r.cfg.Shares = other.start, other.mu, other.ports, other.pool, true, nil
	} else {
		r.mu, r.ports, r.pool = new(sync.Mutex), newPorts(cfg.Ports, cfg.Rand), newSocketPool()
	}
	r.plain = plainEngine{now: r.now, log: cfg.Logger}
	if cfg.Kernel != nil {
		r.offloader = newOffloader(r)
	}
	go r.watch()
	return r, nil
}

// Reserve chooses the ports for a future session. The ports can then be committed before an SDP names them, so that
// another node can open the same ports after a failover. Reserve binds no socket and is cheap. It leaves part of the
// range for established calls, and returns ErrNoPorts when only that part is left.
func (r *Relay) Reserve() (ports [2]uint16, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.takePorts(r.ports.headroom())
}

// ReserveSecondary is like Reserve, but for an additional stream such as video. It leaves half of the port range free,
// so that additional streams cannot prevent new calls.
func (r *Relay) ReserveSecondary() (ports [2]uint16, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.takePorts(r.cfg.Ports.pairs() / 2)
}

// Free releases reserved ports on which no session was opened.
func (r *Relay) Free(ports [2]uint16) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ports.putBack(ports[A])
	r.ports.putBack(ports[B])
}

// FreeSessions returns how many more sessions can get ports from Reserve.
func (r *Relay) FreeSessions() int {
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ports.expire(now)
	return max(len(r.ports.free)-r.ports.headroom(), 0) / 2
}

// OpenReserved starts a session on reserved ports. It fails if another program has bound one of them. The caller must
// not call Free on the ports afterwards, even if OpenReserved fails.
func (r *Relay) OpenReserved(cfg SessionConfig, ports [2]uint16) (*Session, error) {
	if err := r.enter(); err != nil {
		r.Free(ports)
		return nil, err
	}
	defer r.opening.Done()
	return r.begin(cfg, ports, State{})
}

// Open starts a session on two free port pairs. It returns ErrNoPorts when the
// range is used up and ErrClosed after Close.
func (r *Relay) Open(cfg SessionConfig) (*Session, error) { return r.Relocate(cfg, State{}) }

// Relocate opens a media session that has moved to this relay from another IP address. It takes the peers, source
// validation rules, keys and SRTP counters from the saved state. It learns the peers' source addresses again, because a
// NAT uses a new port for a new destination.
func (r *Relay) Relocate(cfg SessionConfig, state State) (*Session, error) {
	state.Learned = [2]Learned{}
	if err := r.enter(); err != nil {
		return nil, err
	}
	defer r.opening.Done()
	var failed error
	for range openAttempts {
		r.mu.Lock()
		ports, err := r.takePorts(0)
		r.mu.Unlock()
		if err != nil {
			return nil, errors.Join(err, failed)
		}
		s, err := r.begin(cfg, ports, state)
		if err == nil {
			return s, nil
		}
		failed = err
	}
	return nil, failed
}

// Reopen restores a session after a node failover. The session uses exactly the ports and the learned RTP sources of
// the stored state, even if those ports were released recently and are still in quarantine. Reopen returns ErrPortTaken
// if another session holds a port. A node that takes over an address must reopen all its calls before the first Open.
func (r *Relay) Reopen(cfg SessionConfig, state State) (*Session, error) {
	if err := r.enter(); err != nil {
		return nil, err
	}
	defer r.opening.Done()
	if err := r.reservePorts(state.Port); err != nil {
		return nil, err
	}
	return r.begin(cfg, state.Port, state)
}

// Replace opens a new session on the ports of a closed session. The new session has no peers yet, but continues the
// closed session's RTP sequence numbers. If closed is nil, Replace is like Open.
func (r *Relay) Replace(cfg SessionConfig, closed *Session) (*Session, error) {
	if closed == nil {
		return r.Open(cfg)
	}
	s, err := r.Reopen(cfg, State{Port: closed.State().Port})
	for _, side := range []Side{A, B} {
		if last, sent := closed.Sequence(side); sent && err == nil {
			s.Renumber(side, last)
		}
	}
	return s, err
}

// Check returns ErrDestination, with the reason, if media must not be sent to addr. The unspecified address is allowed,
// because it means that the call is on hold (RFC 3264 section 8.4).
func (r *Relay) Check(addr netip.AddrPort) error { return r.checkDestination(addr) }

// Totals are a relay's statistics for metrics. Counters include closed sessions.
type Totals struct {
	Sessions         int                 // sessions that are currently open
	PortsInUse       int                 // RTP and RTCP ports, counted individually
	PortsQuarantined int                 // freed, but not yet available again
	Packets          uint64              // RTP and RTCP packets relayed
	KernelPackets    uint64              // the part of Packets that the kernel has forwarded
	Bytes            uint64              // bytes of UDP payload relayed
	Dropped          [DropReasons]uint64 // packets not relayed, indexed by DropReason
}

// Totals returns the relay's gauges and counters. It adds up the counters of all sessions, because the packet path
// updates no shared counter.
func (r *Relay) Totals() Totals {
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ports.expire(now)
	t := r.past
	t.Sessions = len(r.sessions)
	if !r.borrows {
		t.PortsInUse, t.PortsQuarantined = 2*r.ports.held, 2*len(r.ports.quarantined)
	}
	for s := range r.sessions {
		s.counts(&t)
	}
	return t
}

// Close ends all sessions and waits for the relay's goroutines. It must not be
// called from a Notify function.
func (r *Relay) Close() error {
	r.ending.Do(func() {
		r.mu.Lock()
		r.closed = true
		r.mu.Unlock()
		r.opening.Wait()
		close(r.closing)
		<-r.watched
		for _, s := range r.open() {
			r.err = errors.Join(r.err, s.Close())
		}
		r.err = errors.Join(r.err, r.expirePooled(0))
		r.players.Wait() // a closed session starts no converter
		if r.offloader != nil {
			r.offloader.close()
		}
		if r.fast != nil {
			r.err = errors.Join(r.err, r.fast.close())
		}
	})
	return r.err
}

// now returns the time since the relay started. Sessions store their times in this form.
func (r *Relay) now() time.Duration { return time.Since(r.start) }

// open lists the open sessions.
func (r *Relay) open() []*Session {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := make([]*Session, 0, len(r.sessions))
	for s := range r.sessions {
		list = append(list, s)
	}
	return list
}

// enter registers a running Open or Reopen, so that Close waits for it.
func (r *Relay) enter() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return ErrClosed
	}
	r.opening.Add(1)
	return nil
}

// takePorts allocates a port pair for each side. The argument leave is the number of pairs that must stay free. The
// caller holds r.mu.
func (r *Relay) takePorts(leave int) (ports [2]uint16, err error) {
	now := r.now()
	if ports, ok := r.pool.take(r.ports, now, leave); ok {
		return ports, nil
	}
	if ports[A], err = r.ports.take(now, leave); err != nil {
		return ports, err
	}
	if ports[B], err = r.ports.take(now, leave); err != nil {
		r.ports.putBack(ports[A])
		return [2]uint16{}, err
	}
	return ports, nil
}

// reservePorts allocates both of the given port pairs, or neither.
func (r *Relay) reservePorts(ports [2]uint16) error {
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.ports.takeExactly(ports[A]); err != nil {
		return err
	}
	if err := r.ports.takeExactly(ports[B]); err != nil {
		r.ports.release(ports[A], now)
		return err
	}
	return nil
}

// begin creates a session on allocated ports. If that fails, it releases the ports.
func (r *Relay) begin(cfg SessionConfig, ports [2]uint16, state State) (*Session, error) {
	s := &Session{relay: r, id: cfg.ID, notify: cfg.Notify, inherited: state != (State{})}
	if r.offloader != nil {
		s.mu.offload = &offload{session: s}
		s.LimitKernel(cfg.KernelLimit)
	}
	s.SetTimeout(cfg.Timeout)
	s.legs[A].port, s.legs[B].port = ports[A], ports[B]
	pooled, err := r.claimSockets(s)
	if pooled != nil {
		s.setLink(pooled)
	}
	if err == nil {
		err = s.restore(state)
	}
	if err == nil && pooled == nil {
		err = r.attach(s, r.cfg.IP, s.setLink)
	}
	if err != nil {
		s.change(func() { s.ended = true }) // returns the CPU budget
		err = errors.Join(err, s.closeSockets())
		r.release(ports)
		return nil, err
	}
	r.mu.Lock()
	r.sessions[s] = struct{}{}
	r.mu.Unlock()
	return s, nil
}

// fastEngine returns the optimized packet forwarding engine, which works on operating system sockets. It starts the
// engine on first use, and falls back to the plain engine if that fails.
func (r *Relay) fastEngine() engine {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fast == nil {
		fast, err := newFastEngine(r.now)
		if err != nil {
			r.cfg.Logger.Warn("media uses the plain engine", "err", err)
			fast = &r.plain
		}
		r.fast = fast
	}
	return r.fast
}

// release returns a session's ports to the pool. They are not reused until a waiting period has passed.
func (r *Relay) release(ports [2]uint16) {
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ports.release(ports[A], now)
	r.ports.release(ports[B], now)
}

// forget removes a closed session and adds its counters to the relay's totals.
func (r *Relay) forget(s *Session) {
	defer r.release(s.ports())
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.sessions, s)
	if r.bridges[s.id].session == s {
		delete(r.bridges, s.id)
		s.setBridged(nil)
	}
	s.counts(&r.past)
}
