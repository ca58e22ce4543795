package cluster

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"tandem/chaos/plant"
	"tandem/cluster/pace"
	"tandem/cluster/voting"
	"tandem/cluster/wire"
)

// A lease is a node's permission to send messages to the outside. It is granted by a majority of the voters rather than
// by the leader, so no node loses its lease in an election. Package voting holds the rules.
//
//   - Every node pings the voters every pingLease. Its lease lasts for voting.LeaseFor from the moment at which it sent
//     the newest ping that a majority of the voters has answered for this incarnation. A voter counts itself.
//   - A voter that has not answered an incarnation for voting.VoteAfter may cast a fencing vote, which is a promise never
//     to answer that incarnation again. Any majority and any quorum of votes have a voter in common. So once there are
//     enough votes, the lease has expired, whatever the node believes.
//   - Each interval is measured on one machine's boot clock, which keeps counting during suspension. Clocks of
//     different machines are never compared, so only their rates matter.
//
// An incarnation that was fenced or has exited never gets an answer again. The node returns with a higher incarnation,
// either as a new process or by calling Renew.
const (
	// pingLease is how often a member pings each voter.
	pingLease = 100 * time.Millisecond
	// pulseTimeout is the timeout of a ping.
	pulseTimeout = 300 * time.Millisecond
	// pulseMaxSilence is how long a connection must have been silent for a ping timeout to close it. Closing speeds up
	// recovery from an outage: a new connection works at once, while the old one would still be in TCP's retransmission
	// backoff.
	pulseMaxSilence = 250 * time.Millisecond
	// maxPulses is the maximum number of outstanding pings to one member.
	maxPulses = 4
	// maxBehind is how long a member may lag behind the Raft log before it stops answering lease pings. A member lags
	// if more than behindSlack committed entries are waiting to be applied.
	maxBehind   = 5 * time.Second
	behindSlack = 8 // Raft's internal entries never advance the applied index

	pulseName = "cluster.pulse"
)

// lease maintains this node's lease, and answers the pings that renew the other members' leases.
type lease struct {
	c     *Cluster
	rpc   *rpc // separate connections, so that no ping waits behind a large message
	until atomic.Int64
	since atomic.Int64  // when the lease was last gained after it had expired
	wake  chan struct{} // capacity 1; wakes the loop between two ticks

	mu       sync.Mutex // guards the fields below; never held during RPCs or callbacks
	pingLog  *voting.PingLog
	roster   voting.Roster            // as of the last tick
	inFlight map[string]int           // outstanding pings, by member
	seen     map[string]time.Duration // when each member last sent a ping or an answer
	echoed   map[string]time.Duration // when each member last answered a ping
	holds    bool                     // whether the node had a lease at the last report
	fenced   bool                     // EventFenced was reported in this incarnation
	over     bool                     // the node has ended this incarnation, so its lease is not renewed
	closing  bool                     // the node is stopping, so no incarnation follows
	absent   bool                     // the state is being replaced
	level    time.Duration            // all entries that were committed by this time have been applied locally
	target   uint64                   // the commit index at targetAt; level advances once it is applied
	targetAt time.Duration

	lost, sent, answered, refused atomic.Uint64
}

func newLease(c *Cluster) *lease {
	now := c.cfg.Boot()
	l := &lease{c: c, rpc: newRPC(c.rpc.self, c.cfg.Network, c.log), wake: make(chan struct{}, 1),
		pingLog: voting.NewPingLog(voting.Process{Node: c.cfg.ID, Incarnation: c.Incarnation()}, now), level: now, targetAt: now,
		inFlight: map[string]int{}, seen: map[string]time.Duration{}, echoed: map[string]time.Duration{}}
	l.rpc.maxSilence = pulseMaxSilence
	return l
}

// version returns the newest version of the list of Raft voters that this node has seen.
func (l *lease) version() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pingLog.Version()
}

// run sends pings, updates this node's lease and drives the failure detector until ctx ends.
func (l *lease) run(ctx context.Context) {
	if l.c.cfg.Peers == nil {
		return
	}
	var all sync.WaitGroup
	defer all.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	var ping time.Duration
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-timer.C:
		}
		now := l.c.cfg.Boot()
		m := l.look(now)
		if now >= ping {
			ping = now + pace.Until(pingLease)
			for _, voter := range m.Voters {
				l.pulse(ctx, &all, voter, m)
			}
		}
		l.publish(now, m)
		next := min(ping, l.c.detector.advance(ctx, &all, now, m))
		if until := time.Duration(l.until.Load()); until > now {
			next = min(next, until)
		}
		timer.Reset(max(next-now, time.Millisecond))
	}
}

// look updates the lease from this node's replicated state, and returns the members and voters.
func (l *lease) look(now time.Duration) voting.Roster {
	commit, applied := l.c.raft.CommitIndex(), l.c.replica.index()
	m := l.c.roster()
	l.mu.Lock()
	defer l.mu.Unlock()
	if applied+behindSlack >= l.target {
		l.level, l.target, l.targetAt = l.targetAt, commit, now
	}
	l.roster = m
	l.pingLog.Tick(now, m)
	return m
}

// pulse sends one ping.
func (l *lease) pulse(ctx context.Context, all *sync.WaitGroup, peer string, m voting.Roster) {
	l.mu.Lock()
	self := l.pingLog.Self()
	send := peer != self.Node && l.inFlight[peer] < maxPulses && !l.over && m.Up(self)
	if send {
		l.inFlight[peer]++
	}
	l.mu.Unlock()
	if !send {
		return
	}
	all.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, pulseTimeout)
		defer cancel()
		l.ask(ctx, peer, self, m)
		l.mu.Lock()
		l.inFlight[peer]--
		l.mu.Unlock()
	})
}

// ask pings a member and records its answer. It returns the member's incarnation number, or 0 if there was no answer.
func (l *lease) ask(ctx context.Context, peer string, self voting.Process, known voting.Roster) (incarnation uint64) {
	addr, ok := l.c.addrOf(peer)
	if !ok {
		return 0
	}
	l.sent.Add(1)
	sent := l.c.cfg.Boot()
	p := pulse{Incarnation: self.Incarnation, Version: known.Version}
	b, err := l.rpc.call(ctx, addr, pulseName, p.encode())
	var e echo
	if err != nil || e.decode(b) != nil || e.Node != peer {
		return 0
	}
	now := l.c.cfg.Boot()
	m := l.c.roster()
	l.mu.Lock()
	l.seen[peer], l.echoed[peer] = now, now
	same := l.pingLog.Self() == self
	if same && e.Verdict == voting.Yes {
		l.pingLog.Confirm(peer, sent)
	}
	fenced := same && e.Verdict == voting.Fenced && !l.fenced
	l.fenced = l.fenced || fenced
	l.mu.Unlock()
	if fenced {
		l.c.cfg.Notify(Event{Kind: EventFenced, Node: peer, Text: "no longer renews the lease of this incarnation of the node"})
	}
	l.publish(now, m)
	return e.Incarnation
}

// publish updates the expiry time of the lease, and sends an event when the node gains or loses the lease.
func (l *lease) publish(now time.Duration, m voting.Roster) {
	l.mu.Lock()
	var until time.Duration
	if l.fit(now) {
		until = l.pingLog.Until(now, m)
	}
	if time.Duration(l.until.Load()) <= now {
		l.since.Store(int64(now))
	}
	l.until.Store(int64(until))
	holds := until > now
	changed := holds != l.holds
	l.holds = holds
	over := l.over
	l.mu.Unlock()
	switch {
	case !changed || over:
	case holds:
		l.c.cfg.Notify(Event{Kind: EventLease, Node: l.c.cfg.ID})
	default:
		l.lost.Add(1)
		l.c.log.Warn("lease lost")
		l.c.cfg.Notify(Event{Kind: EventLeaseLost, Node: l.c.cfg.ID})
	}
}

// serve answers a ping.
func (l *lease) serve(_ context.Context, from string, b []byte) ([]byte, error) {
	var p pulse
	if err := p.decode(b); err != nil {
		return nil, err
	}
	e := echo{Node: l.c.cfg.ID, Verdict: voting.Mute}
	if l.c.cfg.Peers == nil {
		return e.encode(), nil
	}
	who := voting.Process{Node: from, Incarnation: p.Incarnation}
	l.mu.Lock()
	m := l.roster
	current := m.Up(who) && m.Up(l.pingLog.Self())
	l.mu.Unlock()
	if !current { // reading all members for each ping would make a voter's work quadratic
		m = l.c.roster()
	}
	now := l.c.cfg.Boot() // after reading the state, so that the answer is never recorded as too early
	l.mu.Lock()
	e.Incarnation = l.pingLog.Self().Incarnation
	if l.fit(now) {
		e.Verdict = l.pingLog.Answer(now, who, p.Version, m)
	}
	l.seen[from] = now
	l.mu.Unlock()
	if e.Verdict == voting.Yes {
		l.answered.Add(1)
	} else {
		l.refused.Add(1)
	}
	return e.encode(), nil
}

// fit reports whether this node's state is current enough to hold a lease and to answer pings. The caller must hold mu.
func (l *lease) fit(now time.Duration) bool {
	return !l.over && !l.absent && now-l.level <= maxBehind
}

// releaseLease permanently gives up the lease before the node stops.
func (l *lease) releaseLease() {
	l.mu.Lock()
	l.over, l.closing = true, true
	l.until.Store(0)
	l.mu.Unlock()
}

// Resign voluntarily ends this node's current incarnation, and tells the other members so that they can take over at
// once. The node must already have stopped serving its addresses and calls. Renew begins the next incarnation.
func (c *Cluster) Resign() {
	c.lease.mu.Lock()
	c.lease.over = true
	c.lease.until.Store(0)
	c.lease.mu.Unlock()
	c.lease.announceExit()
}

// suspend withdraws the lease while this node's whole state is being replaced. To regain the lease afterwards, the node
// needs new answers to its pings.
func (l *lease) suspend(on bool) {
	l.mu.Lock()
	l.absent = on
	l.pingLog.ForgetAnswers()
	l.until.Store(0)
	l.mu.Unlock()
}

// wakeUp wakes the loop in run.
func (l *lease) wakeUp() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// fresh returns the sorted names of the voters that are up and that this node has heard from recently (within
// freshFor). This node is included if it is a voter. The last argument names a member to leave out.
func (l *lease) fresh(now time.Duration, m voting.Roster, without string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []string
	for _, p := range m.Members {
		at, heard := l.seen[p.ID]
		heard = heard && now-at <= freshFor
		if p.Up && p.ID != without && m.Votes(p.ID) && (heard || p.ID == l.pingLog.Self().Node) && !l.pingLog.Gone(p.Process()) {
			out = append(out, p.ID)
		}
	}
	slices.Sort(out)
	return out
}

// freshFor is how recent the last contact with a member must be for that member to count as still running.
const freshFor = 500 * time.Millisecond

// Lease reports whether this node holds its lease, which it needs in order to send messages outside the cluster. It is
// cheap enough to call for each message.
func (c *Cluster) Lease() bool { return c.LeaseLeft() > 0 || plant.On(plant.NoFencing) }

// LeaseLeft returns how long the lease will last if no further ping is answered. It returns zero or less if the node
// has no lease.
func (c *Cluster) LeaseLeft() time.Duration {
	until := time.Duration(c.lease.until.Load())
	if until == 0 {
		return 0
	}
	return until - c.cfg.Boot()
}

// LeaseHeld returns how long the node has held its lease without interruption, or 0 if it has no lease. A lease also
// expires while the process is frozen.
func (c *Cluster) LeaseHeld() time.Duration {
	if !c.Lease() {
		return 0
	}
	return c.cfg.Boot() - time.Duration(c.lease.since.Load())
}

// Announced tells the cluster layer that this node has applied the NodeUp command for its current run (incarnation).
// Until it is called, the node answers no lease pings. A restarted node has forgotten which members it voted to declare
// dead, so it must first catch up with the replicated state.
func (c *Cluster) Announced() {
	c.lease.mu.Lock()
	c.lease.pingLog.Announce(c.cfg.Boot())
	c.lease.mu.Unlock()
	c.lease.wakeUp()
}

// Renew lets a node that was declared dead rejoin without restarting its process. It starts a new incarnation and
// returns its number. Any command that still awaits a response fails with ErrTimeout. The caller must then announce the
// new incarnation to the cluster and call Announced.
func (c *Cluster) Renew() (incarnation uint64, err error) {
	if incarnation, err = nextIncarnation(c.cfg); err != nil {
		return 0, err
	}
	l := c.lease
	l.mu.Lock()
	l.pingLog = voting.NewPingLog(voting.Process{Node: c.cfg.ID, Incarnation: incarnation}, c.cfg.Boot())
	l.fenced, l.over = false, l.closing
	l.until.Store(0)
	l.mu.Unlock()
	c.incarnation.Store(incarnation)
	c.proposer.renew(incarnation)
	return incarnation, nil
}

// systemBoot returns the time since the system booted (CLOCK_BOOTTIME), which is used to measure leases. It returns 0
// if the system does not have that clock.
func systemBoot() time.Duration {
	var ts unix.Timespec
	// The lease is checked for every SIP message, and unix.ClockGettime would wake the runtime's monitor thread each time.
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); errno != 0 {
		return 0
	}
	return time.Duration(ts.Nano())
}

// pulse is the ping that a node sends to renew its lease.
type pulse struct {
	Incarnation uint64
	Version     uint64 // version of the sender's list of voters
}

func (p *pulse) code(c *wire.Codec) {
	c.Uint(&p.Incarnation)
	c.Uint(&p.Version)
}

func (p *pulse) encode() []byte        { return encoded(p.code) }
func (p *pulse) decode(b []byte) error { return decoded(b, p.code) }

// echo is the response to a lease ping.
type echo struct {
	Node        string // the node that answers
	Incarnation uint64
	Verdict     voting.Verdict
}

func (e *echo) code(c *wire.Codec) {
	c.String(&e.Node, maxName)
	c.Uint(&e.Incarnation)
	wire.Enum(c, &e.Verdict, voting.Fenced)
}

func (e *echo) encode() []byte        { return encoded(e.code) }
func (e *echo) decode(b []byte) error { return decoded(b, e.code) }

// encoded converts a small message to bytes, and the function below converts it back. Decoding ignores trailing bytes,
// so that a newer version can append fields.
func encoded(code func(*wire.Codec)) []byte {
	w := wire.Encoder(nil)
	code(w)
	return w.Buffer()
}

func decoded(b []byte, code func(*wire.Codec)) error {
	d := wire.Decoder(b)
	code(d)
	return d.Err()
}
