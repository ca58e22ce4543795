package cluster

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// How a member is found dead. A lost connection proves nothing: the process may
// live behind a firewall that resets. Proof is the word of the watchdog on its own
// machine, or of the kernel that both share ([Config.Probe]); without proof there
// are fencing votes.
const (
	// turn is how long each survivor waits for those before it in rank.
	turn = 150 * time.Millisecond
	// askAgain is how soon the others are asked again whether they hear a silent
	// member, askSeldom how often after askTries: it may be this node's link alone.
	askAgain  = 50 * time.Millisecond
	askSeldom = 500 * time.Millisecond
	askTries  = 20
	// voteTimeout bounds one round of questions.
	voteTimeout = 200 * time.Millisecond
	// tellAgain is how long after Down a member that is still up is reported again.
	tellAgain = 500 * time.Millisecond
	// probeEvery and probes bound the probing after a connection was lost.
	probeEvery = 10 * time.Millisecond
	probes     = 100
	// farewellTimeout bounds the goodbye of a node that stops.
	farewellTimeout = 200 * time.Millisecond

	voteName = "cluster.pledge"
)

// detector is the failure detector. It suspects the members that the lease no longer
// answers, collects the evidence, and reports their deaths. The lease's loop drives it.
type detector struct {
	c       *Cluster
	lease   *lease
	quit    chan struct{}  // closed when the node stops
	probing sync.WaitGroup // probes and elections

	// The lease's mutex guards what follows: a member must not vote against an
	// incarnation while it answers one of its pings.
	cases      map[incarnationID]*suspicion
	dying      map[string]bool // members whose connection was lost and that are being probed
	campaigned uint64          // newest term whose leader this node has campaigned against

	given, ungiven, exits, proposed, campaigns atomic.Uint64
}

func newDetector(c *Cluster, l *lease) *detector {
	fd := &detector{c: c, lease: l, quit: make(chan struct{}), cases: map[incarnationID]*suspicion{}, dying: map[string]bool{}}
	l.rpc.lost = fd.disconnected
	return fd
}

// Death is the evidence against one incarnation of a member.
type Death struct {
	Node         string
	Incarnation  uint64
	FencingVotes []FencingVote
	Exited       bool // its process has ended for certain: no fencing votes are needed
}

// suspicion is the case against one incarnation.
type suspicion struct {
	since  time.Duration // when this node had its first evidence
	next   time.Duration // when to go on
	tries  int
	exited bool
	busy   bool
}

// advance goes on with every case that is due and says when to look again.
func (fd *detector) advance(ctx context.Context, all *sync.WaitGroup, now time.Duration, m membership) (next time.Duration) {
	next = now + pingLease
	fd.lease.mu.Lock()
	for who := range fd.cases {
		if !m.up(who) {
			delete(fd.cases, who)
		}
	}
	for _, p := range m.set {
		who := incarnationID{p.ID, p.Incarnation}
		if p.Up && who != fd.lease.pingLog.self {
			if at := fd.suspect(now, who); at > now {
				next = min(next, at)
			}
		}
	}
	fd.lease.mu.Unlock()
	for _, p := range m.set {
		who := incarnationID{p.ID, p.Incarnation}
		place := slices.Index(fd.lease.fresh(now, m, who.node), fd.c.cfg.ID)
		fd.lease.mu.Lock()
		d := fd.cases[who]
		due := d != nil && !d.busy && fd.c.cfg.Down != nil && place >= 0 && !fd.lease.over
		if due {
			at := max(d.next, d.since+time.Duration(place)*turn)
			due = at <= now
			if !due {
				next = min(next, at)
			}
			d.busy = due
		}
		fd.lease.mu.Unlock()
		if due {
			all.Go(func() { fd.investigate(ctx, who, d, m) })
		}
	}
	return next
}

// suspect opens the case of an incarnation that has been silent for long enough, closes
// it when it is heard again, and says when to look again. Called with the lease's mutex held.
func (fd *detector) suspect(now time.Duration, who incarnationID) (again time.Duration) {
	d := fd.cases[who]
	silent := fd.lease.pingLog.mayVote(now, who)
	switch {
	case silent && d == nil:
		fd.cases[who] = &suspicion{since: now, next: now}
	case !silent && d != nil && !d.busy:
		delete(fd.cases, who)
	case !silent:
		return now + voteAfter - fd.lease.pingLog.silent(now, who)
	}
	return 0
}

// investigate gathers the evidence for one death and reports it.
func (fd *detector) investigate(ctx context.Context, who incarnationID, d *suspicion, m membership) {
	fd.lease.mu.Lock()
	exited := d.exited
	fd.lease.mu.Unlock()
	evidence := Death{Node: who.node, Incarnation: who.incarnation, Exited: exited}
	enough := exited
	if !exited {
		evidence.FencingVotes, enough = fd.gather(ctx, who, m)
	}
	pause := tellAgain
	if enough && ctx.Err() == nil {
		fd.proposed.Add(1)
		fd.c.log.Warn("member is dead", "node", who.node, "incarnation", who.incarnation, "exited", exited, "votes", len(evidence.FencingVotes))
		fd.c.cfg.Down(evidence)
	} else if pause = askAgain; d.tries >= askTries {
		pause = askSeldom
	}
	fd.lease.mu.Lock()
	d.busy = false
	if d.exited == exited { // else the proof came meanwhile: go on at once
		d.next = fd.c.cfg.Boot() + pause
	}
	d.tries++
	fd.lease.mu.Unlock()
	fd.lease.poke()
}

// Exited tells that an incarnation of a member has ended for certain. If it led, this
// node sees to it that the best survivor does.
func (c *Cluster) Exited(node string, incarnation uint64) {
	fd := c.detector
	who := incarnationID{node, incarnation}
	if c.cfg.Peers == nil {
		return
	}
	m := fd.lease.members()
	now := c.cfg.Boot()
	fd.lease.mu.Lock()
	d := fd.cases[who]
	fresh := who != fd.lease.pingLog.self && (d == nil || !d.exited) && fd.lease.pingLog.fence(who)
	if member, known := m.find(node); known && member.Incarnation > incarnation {
		fresh = false // a later incarnation has been announced
	}
	if fresh {
		if d == nil {
			d = &suspicion{}
			fd.cases[who] = d
		}
		d.exited, d.since, d.next = true, now, now
	}
	fd.lease.mu.Unlock()
	if !fresh {
		return
	}
	fd.exits.Add(1)
	fd.lease.poke()
	fd.succeed(node)
}

// disconnected hears that the connection to a member was lost.
func (fd *detector) disconnected(addr string) {
	for _, m := range fd.c.gossip.all() {
		if m.addr == addr {
			fd.probe(m.id)
		}
	}
}

// probe finds out whether a member whose connection was lost has ended. It is
// alive if it answers in the same incarnation.
func (fd *detector) probe(node string) {
	m := fd.lease.members()
	peer, known := m.find(node)
	fd.lease.mu.Lock()
	start := known && peer.Up && !fd.dying[node] && !fd.lease.over
	if start {
		fd.dying[node] = true
		fd.probing.Add(1)
	}
	self := fd.lease.pingLog.self
	fd.lease.mu.Unlock()
	if !start {
		return
	}
	go func() {
		defer fd.probing.Done()
		for range probes {
			if fd.c.cfg.Probe != nil && fd.c.cfg.Probe(node) {
				fd.c.Exited(node, peer.Incarnation)
				break
			}
			ctx, cancel := context.WithTimeout(context.Background(), 5*probeEvery)
			alive := fd.lease.ask(ctx, node, self, m) == peer.Incarnation
			cancel()
			if alive || !fd.rest(probeEvery) {
				break
			}
		}
		fd.lease.mu.Lock()
		delete(fd.dying, node)
		fd.lease.mu.Unlock()
	}()
}

// rest waits, and says whether the node still runs.
func (fd *detector) rest(d time.Duration) bool {
	select {
	case <-fd.quit:
		return false
	case <-time.After(d):
		return true
	}
}

// close ends all probes and waits for them.
func (fd *detector) close() {
	close(fd.quit)
	fd.probing.Wait()
}
