package media

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

// Opening and closing a session's four sockets takes 24 system calls. So a busy relay keeps the sockets of a closed
// session bound, and gives them to a later session together with their ports. The ports stay in quarantine as usual.

const (
	// busyPairs is the number of port pairs in quarantine from which a relay keeps sockets. It corresponds to 16 calls
	// per second.
	busyPairs = 64
	// minPooled is the smallest number of pooled sets among which one is chosen, so that the next port stays hard to guess.
	minPooled = 128
	// maxPooled is enough for about 1,000 calls per second. The pool also never takes more than a quarter of the process's
	// file descriptors, and gives them up when a session needs them.
	maxPooled = 2048
	// pooledFor is how long unused sockets are kept.
	pooledFor = 10 * time.Second
)

// reusableLink is a link that can serve one session after another.
type reusableLink interface {
	link
	// vacate removes the link's session. Packets that arrive from now on are discarded.
	vacate()
	// lastDiscard returns when the link last discarded a packet.
	lastDiscard() time.Duration
	// occupy gives a vacant link to a session. It fails if the link is closed, or if a packet is waiting in a socket.
	occupy(s *Session) bool
	// closeIfVacant closes the sockets unless they have a session. It may be called repeatedly and concurrently.
	closeIfVacant() error
}

// socketSet holds the sockets of a closed session.
type socketSet struct {
	link  reusableLink
	relay *Relay
	ports [2]uint16
	// parties holds the addresses of the closed session's parties. One that has missed the end of its call may still send.
	parties [2]netip.AddrPort
	since   time.Duration
}

// usable reports whether the quarantine of the ports is over, and no packet has arrived in its second half or later.
// Such a packet shows that a former party is still sending, or that somebody is scanning the ports.
func (set *socketSet) usable(now time.Duration) bool {
	return now >= set.since+quarantine && set.link.lastDiscard() < set.since+quarantine/2
}

// socketPool lists the pooled sockets on the ports of a port pool. It is not safe for concurrent use.
type socketPool struct {
	limit  int
	byPort map[uint16]*socketSet // has an entry for both sides of each set
	// The following lists may still name a set that is gone from byPort.
	resting []*socketSet // in quarantine, oldest first
	ready   []*socketSet
}

func newSocketPool() *socketPool {
	var files syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) // after an error, the limit is zero and no sockets are kept
	return &socketPool{limit: int(min(maxPooled, files.Cur/4/components)), byPort: map[uint16]*socketSet{}}
}

// take allocates the ports of a random set, if there are enough to choose from. The argument leave is the number of
// pairs that must stay free.
func (pool *socketPool) take(p *ports, now time.Duration, leave int) (ports [2]uint16, ok bool) {
	p.expire(now)
	for len(pool.resting) > 0 && now >= pool.resting[0].since+quarantine {
		pool.ready, pool.resting = append(pool.ready, pool.resting[0]), pool.resting[1:]
	}
	for len(pool.ready) >= minPooled && len(p.free) >= leave+2 {
		i, last := p.rand(len(pool.ready)), len(pool.ready)-1
		set := pool.ready[i]
		pool.ready[i], pool.ready = pool.ready[last], pool.ready[:last]
		if pool.listed(set) && set.usable(now) && p.takeFree(set.ports) {
			return set.ports, true
		}
	}
	return ports, false
}

func (pool *socketPool) listed(set *socketSet) bool { return pool.byPort[set.ports[A]] == set }

func (pool *socketPool) remove(set *socketSet) {
	if pool.listed(set) {
		delete(pool.byPort, set.ports[A])
		delete(pool.byPort, set.ports[B])
	}
}

// keepSockets takes over the link of a session that is being closed, if the relay is busy. The session must still hold its
// ports.
func (r *Relay) keepSockets(s *Session, l link) (kept bool) {
	reusable, ok := l.(reusableLink)
	if !ok {
		return false
	}
	parties, ok := s.onlySources()
	if !ok {
		return false
	}
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	pool := r.pool
	if r.ports.expire(now); r.closed || len(r.ports.quarantined) < busyPairs || len(pool.byPort) >= 2*pool.limit {
		return false
	}
	reusable.vacate()
	set := &socketSet{link: reusable, relay: r, ports: s.ports(), parties: parties, since: now}
	pool.byPort[set.ports[A]], pool.byPort[set.ports[B]], pool.resting = set, set, append(pool.resting, set)
	return true
}

// onlySources returns the addresses in the SDP of both parties. It returns false if a party might send from another address.
func (s *Session) onlySources() (parties [2]netip.AddrPort, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for side := range s.legs {
		l := &s.legs[side].rtp
		elsewhere := l.peer.IsValid() && l.peer != l.dest || l.count > 0 && l.candidate != l.dest
		if !s.legs[side].known || l.rule == SourceAny || l.guessed || l.left != nil || elsewhere {
			return parties, false
		}
		parties[side] = l.dest
	}
	return parties, true
}

// fromFormerParty reports whether a packet comes from the party that had a side's pooled sockets before, and not from the side itself.
func (s *Session) fromFormerParty(side Side, src netip.AddrPort) bool {
	l := &s.legs[side].rtp
	return s.former != nil && src == s.former[side] && src != l.dest && src != l.peer
}

// claimSockets returns the pooled link on a new session's ports, or nil if there is none that suits the session. It closes
// all other pooled sockets on these ports, on any address, so that the session can bind them. A session that is taken
// over always binds its ports again, because the newest socket on a port gets the packets.
func (r *Relay) claimSockets(s *Session) (link, error) {
	now, ports := r.now(), s.ports()
	r.mu.Lock()
	found := [2]*socketSet{r.pool.byPort[ports[A]], r.pool.byPort[ports[B]]}
	r.mu.Unlock()
	set := found[A]
	if set != nil && set.ports == ports && !s.inherited {
		s.former = &set.parties
	}
	if set == nil || s.inherited || set.relay != r || set.ports != ports || !set.usable(now) || !set.link.occupy(s) {
		return nil, r.closePooled(slices.DeleteFunc(found[:], func(set *socketSet) bool { return set == nil }))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pool.remove(set)
	return set.link, nil
}

// expirePooled closes the relay's pooled sockets that have been unused for at least the given time.
func (r *Relay) expirePooled(age time.Duration) error {
	var old []*socketSet
	now, pool := r.now(), r.pool
	r.mu.Lock()
	for port, set := range pool.byPort {
		if port == set.ports[A] && set.relay == r && now-set.since >= age {
			old = append(old, set)
		}
	}
	gone := func(set *socketSet) bool { return !pool.listed(set) }
	pool.resting, pool.ready = slices.DeleteFunc(pool.resting, gone), slices.DeleteFunc(pool.ready, gone)
	r.mu.Unlock()
	return r.closePooled(old)
}

// freeDescriptors closes the pooled sockets of all relays that share the ports, and reports whether there were any.
func (r *Relay) freeDescriptors() bool {
	r.mu.Lock()
	sets := slices.Collect(maps.Values(r.pool.byPort))
	r.mu.Unlock()
	if err := r.closePooled(sets); err != nil {
		r.cfg.Logger.Warn("closing unused media sockets failed", "err", err)
	}
	return len(sets) > 0
}

// closePooled closes pooled sockets. Each stays listed until it is closed, so that no session binds its port too early.
func (r *Relay) closePooled(list []*socketSet) (errs error) {
	for _, set := range list {
		errs = errors.Join(errs, set.link.closeIfVacant())
		r.mu.Lock()
		r.pool.remove(set)
		r.mu.Unlock()
	}
	return errs
}
