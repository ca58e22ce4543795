package media

import (
	"errors"
	"math"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"tandem/media/kernel"
)

// This file moves sessions into the kernel relay and back. The session in user space stays in charge: the kernel forwards
// a stream only while nobody holds the session's lock. Locking the session stops its streams and collects their
// statistics. Unlocking it starts the streams that need nothing but forwarding. Neither needs a system call. So the
// rest of this package can read and change a session without knowing where its packets flow. Any packet that the kernel
// does not expect is relayed in user space.

// rerouteEvery is how often the routes of the sessions in the kernel are looked up again.
const rerouteEvery = 2 * time.Second

// sessionLock is the lock of a session. While a goroutine holds the lock, the kernel relay does not forward the
// session's packets.
type sessionLock struct {
	mutex   sync.Mutex
	offload *offload // nil if the relay does not use the kernel
}

func (l *sessionLock) Lock() {
	if l.mutex.Lock(); l.offload != nil {
		l.offload.stop()
	}
}

func (l *sessionLock) Unlock() {
	if l.offload != nil {
		l.offload.start()
	}
	l.mutex.Unlock()
}

// offload is the part of a session that concerns the kernel relay. The session's lock guards it.
type offload struct {
	session *Session
	until   time.Duration    // see Session.LimitKernel
	packets uint64           // how many packets the kernel has forwarded
	last    [2]time.Duration // when the kernel last forwarded a packet from each side
	queued  bool             // the session waits for the offloader

	// Only the offloader changes these fields, so it can read them without the lock.
	peers  [2]netip.AddrPort // the result of wanted that the offloader has last acted on
	kernel *kernel.Session   // nil if peers is zero or the kernel cannot relay between the peers
}

// LimitKernel makes the kernel relay stop forwarding the session's packets at the given time, even if this process is
// frozen then. Packets that arrive later are relayed in user space until the session is closed or the limit is raised.
// The zero time means no limit.
func (s *Session) LimitKernel(until time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o := s.mu.offload; o != nil && until.IsZero() {
		o.until = math.MaxInt64
	} else if o != nil {
		o.until = until.Sub(s.relay.start)
	}
}

// OffloadedUntil returns the latest time at which the kernel relay was forwarding packets in both directions. If it never
// did, the result is earlier than the session.
func (s *Session) OffloadedUntil() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o := s.mu.offload; o != nil {
		return s.relay.start.Add(min(o.last[A], o.last[B]))
	}
	return time.Time{}
}

// wanted decides whether the kernel should relay this session's RTP. If so, it returns the addresses from which the two
// sides send RTP. Otherwise it returns zero addresses.
func (o *offload) wanted() (peers [2]netip.AddrPort) {
	s := o.session
	a, b := &s.legs[A], &s.legs[B]
	simple := func(l *leg) bool {
		return l.rtp.peer.IsValid() && l.known && l.plan.kernel && l.ring == nil
	}
	// Do not let the kernel forward the call's RTP until a packet has arrived. After a node failover, only a received
	// packet proves that the service address has moved to this host.
	heard := a.flow.counts.Packets > 0 || b.flow.counts.Packets > 0
	if s.via[A].Load() != nil || s.via[B].Load() != nil {
		return peers
	}
	if !simple(a) || !simple(b) || !heard || s.ended || len(s.taps) > 0 || s.relay.offloader.left.Load() {
		return peers
	}
	return [2]netip.AddrPort{a.rtp.peer, b.rtp.peer}
}

// forwardsOnly reports whether the next packet from a side needs no processing beyond counting and forwarding (see
// Session.route). It assumes that the packet has the SSRC of the previous packet, and the payload type flow.voiceType.
func (s *Session) forwardsOnly(side Side) bool {
	from, peer := &s.legs[side], &s.legs[side.Other()]
	c, numbers := &from.flow.counts, &peer.sender
	switch {
	case c.Packets == 0 || from.restricted() || from.heldBy(peer) || !peer.reachable() || peer.playback != nil:
		return false
	case from.holdsKey() || peer.keysOut.sending || !s.keepsType(side, from.flow.voiceType):
		return false
	}
	return numbers.mapped && numbers.source == c.SSRC && (!numbers.own || numbers.last == from.flow.highest+numbers.offset)
}

// keepsType reports whether a side's packets of a payload type are forwarded without being read or changed.
func (s *Session) keepsType(side Side, payload uint8) bool {
	m := s.mapping(side, payload)
	return !m.events && m.out == payload && (payload < 64 || payload > 95) // see isRTCP for the excluded types
}

// start hands the forwarding of the session's RTP streams to the kernel, where possible. If the kernel's session table
// must be updated first, start only queues the update for a background goroutine.
func (o *offload) start() {
	s := o.session
	if o.wanted() != o.peers {
		if !o.queued {
			o.queued = true
			s.relay.offloader.enqueue(o)
		}
		return
	}
	for side := range s.legs {
		if o.kernel == nil || !s.forwardsOnly(Side(side)) {
			continue
		}
		f, numbers := &s.legs[side].flow, &s.legs[Side(side).Other()].sender
		state := kernel.State{
			Epoch: s.relay.offloader.epoch, Until: o.until, ClockRate: s.legs[side].agreed.clock,
			SSRC: f.counts.SSRC, Types: [2]uint8{f.voiceType, f.voiceType}, Offset: numbers.offset, MaxStep: maxDropout - 1,
			Highest: f.cycles + uint32(f.highest), Timestamp: f.timestamp, Transit: f.transit, Jitter: f.jitter, MaxJitter: f.maxJitter,
		}
		if s.keepsType(Side(side), noisePayload) {
			state.Types[1] = noisePayload
		}
		if numbers.own {
			state.MaxStep = maxStep
		}
		o.kernel.Start(side, state)
	}
}

// stop ends the forwarding of the session's RTP in the kernel, so that user space relays it again. It also records the
// packets that the kernel has forwarded.
func (o *offload) stop() {
	if o.kernel == nil {
		return
	}
	for side := range o.session.legs {
		k, _ := o.kernel.Stop(side)
		if k.Packets == 0 {
			continue
		}
		from := &o.session.legs[side]
		f, c := &from.flow, &from.flow.counts
		from.rtp.accept(from.rtp.peer, k.SSRC, k.Last)
		f.last, f.heard, f.received = k.Last, k.Last, f.received+k.Packets
		f.cycles, f.highest = k.Highest&^math.MaxUint16, uint16(k.Highest)
		f.timestamp, f.transit, f.jitter, f.maxJitter = k.Timestamp, k.Transit, k.Jitter, k.MaxJitter
		c.Packets, c.Bytes, c.PayloadType = c.Packets+k.Packets, c.Bytes+k.Bytes, k.LastType
		c.Relayed, c.RelayedBytes = c.Relayed+k.Packets, c.RelayedBytes+k.Bytes
		t := &o.session.legs[Side(side).Other()].sender
		t.last, t.stamp, t.stampAt = f.highest+k.Offset, k.Timestamp, k.Last
		t.packets, t.total, t.octets = t.packets+uint32(k.Packets), t.total+uint32(k.Packets), t.octets+k.Octets
		o.packets, o.last[side] = o.packets+k.Packets, k.Last
	}
}

// offloader adds a relay's sessions to the kernel and removes them. It has its own goroutine, because both take system
// calls.
type offloader struct {
	relay    *Relay
	epoch    time.Duration // the relay's start on the kernel's clock
	left     atomic.Bool   // LeaveKernel has been called
	wake     chan struct{} // capacity 1
	stopping chan struct{}
	stopped  chan struct{}

	// Only the offloader's own goroutine uses the following three fields.
	router *kernel.Router
	wanted map[*offload]struct{} // the sessions that belong in the kernel, whether or not it could take them
	warned bool

	mu    sync.Mutex // guards queue
	queue []*offload // in order, so that a closed session leaves the kernel before its ports are used again
}

// newOffloader starts the offloader of a relay. The caller must close it after all sessions.
func newOffloader(r *Relay) *offloader {
	f := &offloader{
		relay: r, epoch: r.cfg.Kernel.Epoch(r.start), router: r.cfg.Kernel.NewRouter(r.cfg.IP), wanted: map[*offload]struct{}{},
		wake: make(chan struct{}, 1), stopping: make(chan struct{}), stopped: make(chan struct{}),
	}
	go f.run()
	return f
}

// LeaveKernel moves all sessions to user space for good. Call it when another process on this host takes over the
// service address, because the kernel relay would keep the packets from reaching that process's sockets.
func (r *Relay) LeaveKernel() {
	if r.offloader == nil {
		return
	}
	r.offloader.left.Store(true)
	for _, s := range r.open() {
		s.Relayed() // takes the lock, which stops the session's streams
	}
}

func (f *offloader) enqueue(o *offload) {
	f.mu.Lock()
	f.queue = append(f.queue, o)
	f.mu.Unlock()
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

func (f *offloader) close() {
	close(f.stopping)
	<-f.stopped
}

func (f *offloader) run() {
	defer close(f.stopped)
	defer f.router.Close()
	ticker := time.NewTicker(rerouteEvery)
	defer ticker.Stop()
	for {
		select {
		case <-f.stopping:
			for o := range f.wanted {
				f.update(o)
			}
			return
		case <-f.wake:
			f.drain()
		case <-ticker.C:
			f.router.Refresh()
			for o := range f.wanted {
				if o.kernel == nil || f.router.Outdated(o.kernel) {
					f.update(o)
				}
			}
		}
	}
}

// drain empties the queue of changed sessions, and updates the kernel relay's entry for each of them.
func (f *offloader) drain() {
	f.mu.Lock()
	queue := f.queue
	f.queue = nil
	f.mu.Unlock()
	for _, o := range queue {
		f.update(o)
	}
}

// update reinstalls a session in the kernel relay. It removes the session and, if the kernel can still forward its
// packets, adds it again with the current peers and routes.
func (f *offloader) update(o *offload) {
	s := o.session
	s.mu.Lock()
	old, peers := o.kernel, o.wanted()
	o.kernel, o.peers, o.queued = nil, peers, false
	s.mu.Unlock()
	if old != nil {
		f.warn(s, f.router.Remove(old))
	}
	if !peers[A].IsValid() {
		delete(f.wanted, o)
		return
	}
	f.wanted[o] = struct{}{}
	added, err := f.router.Add(s.ports(), peers)
	if !errors.Is(err, kernel.ErrRoute) {
		f.warn(s, err)
	}
	s.mu.Lock()
	o.kernel = added
	s.mu.Unlock()
}

// warn logs the relay's first error. The same error would otherwise be logged for every call.
func (f *offloader) warn(s *Session, err error) {
	if err != nil && !f.warned {
		f.warned = true
		f.relay.cfg.Logger.Warn("the kernel cannot relay a call, so it is relayed in user space", "call", s.id, "err", err)
	}
}
