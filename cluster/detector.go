package cluster

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tandem/cluster/voting"
)

// This file detects dead members. A lost connection is not enough, because the process may be alive behind a firewall
// that resets connections. A death is certain if the watchdog on the member's machine reports it, or if both nodes run
// on the same machine and its kernel confirms it ([Config.Probe]). Otherwise the surviving nodes must vote to declare
// the member dead (fencing). Only Raft voters investigate and report deaths.
const (
	// turn staggers the reactions to a node failure. The surviving nodes act in name order, and each node waits this
	// much longer than the node before it.
	turn = 150 * time.Millisecond
	// askAgain is how often this node asks the other members whether they can still reach a silent member. After
	// askTries rounds it asks only every askSlowInterval, because the fault is then probably in this node's own link to
	// that member.
	askAgain        = 50 * time.Millisecond
	askSlowInterval = 500 * time.Millisecond
	askTries        = 20
	// voteTimeout is the timeout for one round of vote requests.
	voteTimeout = 200 * time.Millisecond
	// tellAgain is how often a member's death is reported again, through [Config.Down], while the member is still
	// listed as up.
	tellAgain = 500 * time.Millisecond
	// After the connection to a member is lost, the member is probed repeatedly. These constants are the interval
	// between the probes and their maximum number.
	probeEvery = 10 * time.Millisecond
	probes     = 100
	// announceExitTimeout is how long a stopping node tries to report its own exit.
	announceExitTimeout = 200 * time.Millisecond

	// voteName is the RPC that asks for a fencing vote. It keeps this name for as long as nodes of level 1 can join.
	voteName = "cluster.pledge"
)

// detector is the failure detector. Members ping each other regularly to renew their leases. If this node has answered
// no ping from a member for a while, the detector suspects that the member is dead. It then collects evidence and
// reports the death. The loop in lease.run drives the detector.
type detector struct {
	c       *Cluster
	lease   *lease
	quit    chan struct{}  // closed when the node stops
	probing sync.WaitGroup // running probes and elections

	// The fields below are guarded by the mutex of the lease. Because the mutex is shared, this node cannot vote to
	// declare a member dead while it is answering a ping from the same member.
	cases      map[voting.Process]*suspicion
	dying      map[string]bool // members whose connection was lost and that are being probed
	campaigned uint64          // newest term in which this node campaigned to replace the leader

	given, ungiven, exits, proposed, campaigns atomic.Uint64
}

func newDetector(c *Cluster, l *lease) *detector {
	fd := &detector{c: c, lease: l, quit: make(chan struct{}), cases: map[voting.Process]*suspicion{}, dying: map[string]bool{}}
	l.rpc.lost = fd.disconnected
	return fd
}

// Death is the evidence that one incarnation of a member is dead.
type Death struct {
	Node         string
	Incarnation  uint64
	FencingVotes []FencingVote
	Exited       bool // the process has certainly ended, so no fencing votes are needed
}

// suspicion holds the progress of checking whether another node's process has died.
type suspicion struct {
	since  time.Duration // when this node got the first evidence
	next   time.Duration // when the next attempt is due
	tries  int
	exited bool
	busy   bool
}

// advance updates the list of nodes that are suspected to have died, and starts the checks that are due. It returns the
// time at which advance must be called again.
func (fd *detector) advance(ctx context.Context, all *sync.WaitGroup, now time.Duration, m voting.Roster) (next time.Duration) {
	next = now + pingLease
	var suspects []voting.Process
	fd.lease.mu.Lock()
	for who := range fd.cases {
		if !m.Up(who) {
			delete(fd.cases, who)
		}
	}
	for _, p := range m.Members {
		who := p.Process()
		if p.Up && who != fd.lease.pingLog.Self() {
			if at := fd.suspect(now, who); at > now {
				next = min(next, at)
			}
		}
		if fd.cases[who] != nil {
			suspects = append(suspects, who)
		}
	}
	fd.lease.mu.Unlock()
	for _, who := range suspects {
		place := slices.Index(fd.lease.fresh(now, m, who.Node), fd.c.cfg.ID)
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

// suspect marks a member's process as possibly dead if it has sent no ping for long enough. It clears the mark when the
// pings resume. It returns the time of the next check, or 0. The caller must hold the lease's mutex.
func (fd *detector) suspect(now time.Duration, who voting.Process) (again time.Duration) {
	d := fd.cases[who]
	silent := fd.lease.pingLog.MayVote(now, who)
	switch {
	case silent && d == nil:
		fd.cases[who] = &suspicion{since: now, next: now}
	case !silent && d != nil && !d.busy:
		delete(fd.cases, who)
	case !silent:
		return now + voting.VoteAfter - fd.lease.pingLog.Silent(now, who)
	}
	return 0
}

// investigate collects evidence that a suspected node is dead: either its process has exited, or enough voters agree.
// If the evidence is sufficient, it reports the node as dead.
func (fd *detector) investigate(ctx context.Context, who voting.Process, d *suspicion, m voting.Roster) {
	fd.lease.mu.Lock()
	exited := d.exited
	fd.lease.mu.Unlock()
	evidence := Death{Node: who.Node, Incarnation: who.Incarnation, Exited: exited}
	enough := exited
	if !exited {
		evidence.FencingVotes, enough = fd.gather(ctx, who, m)
	}
	pause := tellAgain
	if enough && ctx.Err() == nil {
		fd.proposed.Add(1)
		fd.c.log.Warn("member is dead", "node", who.Node, "incarnation", who.Incarnation, "exited", exited, "votes", len(evidence.FencingVotes))
		fd.c.cfg.Down(evidence)
	} else if pause = askAgain; d.tries >= askTries {
		pause = askSlowInterval
	}
	fd.lease.mu.Lock()
	d.busy = false
	if d.exited == exited { // otherwise proof of the exit has just arrived, so retry at once
		d.next = fd.c.cfg.Boot() + pause
	}
	d.tries++
	fd.lease.mu.Unlock()
	fd.lease.wakeUp()
}

// Exited tells this node that an incarnation of a member has certainly ended. If that member was the leader, this node
// arranges for the best surviving node to start an election.
func (c *Cluster) Exited(node string, incarnation uint64) {
	fd := c.detector
	who := voting.Process{Node: node, Incarnation: incarnation}
	if c.cfg.Peers == nil {
		return
	}
	m := fd.c.roster()
	now := c.cfg.Boot()
	fd.lease.mu.Lock()
	d := fd.cases[who]
	fresh := who != fd.lease.pingLog.Self() && (d == nil || !d.exited) && fd.lease.pingLog.Fence(who)
	if member, known := m.Find(node); known && member.Incarnation > incarnation {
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
	fd.lease.wakeUp()
	fd.succeed(node)
}

// disconnected is called when the connection to a member is lost.
func (fd *detector) disconnected(addr string) {
	for _, m := range fd.c.gossip.all() {
		if m.addr == addr {
			fd.probe(m.id)
		}
	}
}

// probe checks whether a member's process has ended. It is called after the connection to that member was lost. The
// process is alive if the member still answers and has not restarted.
func (fd *detector) probe(node string) {
	m := fd.c.roster()
	peer, known := m.Find(node)
	fd.lease.mu.Lock()
	start := known && peer.Up && !fd.dying[node] && !fd.lease.over
	if start {
		fd.dying[node] = true
		fd.probing.Add(1)
	}
	self := fd.lease.pingLog.Self()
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

// rest waits for d. It returns false if the node stops meanwhile.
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
