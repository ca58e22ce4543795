package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"tandem/chaos/plant"
	"tandem/cluster/pace"
)

const (
	// leadershipEvery is how often a leader checks whether it should keep leading.
	leadershipEvery = 200 * time.Millisecond
	// transferPause is how long the leader waits after a failed transfer before it starts another by itself. A failed
	// transfer delays commands by up to an election timeout.
	transferPause = 3 * time.Second
	// transferTimeout is how long a stopping leader tries to transfer the leadership.
	transferTimeout = 2 * time.Second
	// maxStall is how long an entry may wait for its commit before the cluster counts as stalled.
	maxStall = 2 * time.Second
	// A node that loses Raft's leader lease twice within unstableFor has poor links, and has an impairment for that long.
	unstableFor = 10 * time.Second
	// abstainFor is the longest time for which a node that has lost the lease leaves the election to the other voters.
	abstainFor = 2 * time.Second
)

// ErrNoSuccessor means that the leadership was not transferred, because no other voter is as fit to lead.
var ErrNoSuccessor = errors.New("no other voter is fit to lead")

// impairment is the most serious reason why a node should not lead. A higher value is more serious.
type impairment uint8

const (
	noImpairment impairment = iota
	wrongClock              // its wall clock differs from the members' median
	standby                 // it is a witness, is draining, or is configured as a non-voter
	unstable                // it has repeatedly lost contact with the majority while it was the leader
	wrongState              // its state cannot be trusted
	stopping
)

// impairment returns this node's impairment.
func (c *Cluster) impairment() impairment {
	self, _ := c.roster().Find(c.cfg.ID)
	switch {
	case c.stopping.Load():
		return stopping
	case c.diverged.Load() || c.failures.alone.Load():
		return wrongState
	case c.leadership.unstable.Load():
		return unstable
	case c.cfg.Witness || c.cfg.Nonvoter || self.Draining:
		return standby
	case c.clockWrong.Load():
		return wrongClock
	}
	return noImpairment
}

// fitness says how well a node can lead. The leadership moves by itself only to a fitter node, so two nodes never pass
// it back and forth.
type fitness struct {
	impairment impairment
	reach      uint64 // number of members that the node reaches; the other members could commit nothing through it
}

// compare returns a positive number if f is fitter than o, and 0 if they are equally fit.
func (f fitness) compare(o fitness) int {
	byHandicap := cmp.Compare(o.impairment, f.impairment)
	if max(f.impairment, o.impairment) >= wrongState {
		return byHandicap
	}
	return cmp.Or(cmp.Compare(f.reach, o.reach), byHandicap)
}

// leadership is the loop that gives up this node's leadership. No other code starts a transfer.
type leadership struct {
	c        *Cluster
	requests chan chan error
	stalled  atomic.Int64 // see [Cluster.CommitStalled]
	unstable atomic.Bool

	// Only the loop uses the fields below.
	failed    time.Time // when a transfer last failed
	commit    uint64    // Raft's commit index at the last check
	committed time.Time // when the commit index last advanced, or no entry was waiting
	followed  time.Time // when this node was last seen not to be the leader
}

// Transfer hands the leadership to the fittest other voter. It returns [ErrNoSuccessor] if all other voters are down,
// lag behind or are less fit than this node. It does nothing if this node is not the leader.
func (c *Cluster) Transfer(ctx context.Context) error {
	result := make(chan error, 1) // buffered, because the caller may have stopped waiting
	for requests := c.leadership.requests; ; {
		select {
		case requests <- result:
			requests = nil
		case err := <-result:
			return err
		case <-c.raftEnd:
			return ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// CommitStalled returns how long entries in this node's log have been waiting without any commit, or 0 if that time is
// less than 2 s.
func (c *Cluster) CommitStalled() time.Duration { return time.Duration(c.leadership.stalled.Load()) }

func (l *leadership) run(ctx context.Context) {
	l.committed = time.Now()
	for check := pace.After(leadershipEvery); ; {
		select {
		case <-ctx.Done():
			return
		case result := <-l.requests:
			result <- l.transfer(ctx, true)
		case <-check:
			l.checkCommits()
			if time.Since(l.failed) >= transferPause || plant.On(plant.StuckTransfer) {
				_ = l.transfer(ctx, false) // it logs a failed attempt
			}
			check = pace.After(leadershipEvery)
		}
	}
}

// checkCommits makes a leader step down if it commits nothing, unless a follower is catching up. Raft itself keeps a
// leader for as long as its heartbeats are answered. A new term also resets Raft's retry delays and connections.
func (l *leadership) checkCommits() {
	c, now := l.c, time.Now()
	term := c.raft.CurrentTerm()
	if commit := c.raft.CommitIndex(); commit != l.commit || commit >= c.raft.LastIndex() {
		l.commit, l.committed = commit, now
	}
	if c.raft.State() != raft.Leader {
		l.followed = now
	}
	stalled := now.Sub(l.committed)
	if stalled < maxStall {
		l.stalled.Store(0)
		return
	}
	l.stalled.Store(int64(stalled))
	if min(now.Sub(l.followed), now.Sub(c.link.gate.LastProgress())) >= maxStall && c.link.resigned.Swap(term) != term {
		c.log.Error("stepping down, because this leader cannot commit", "term", term, "for", stalled)
	}
}

// watchLease notices that this node has lost the leader lease, after which Raft steps down without a new term. It runs
// beside the transfers, because they take longest when the links are poor.
func (l *leadership) watchLease(ctx context.Context) {
	var led uint64           // the term in which this node led at the last check; 0 if it did not lead
	var deposed [2]time.Time // the last two times at which it lost the lease, the newer first
	for {
		select {
		case <-ctx.Done():
			return
		case <-pace.After(leadershipEvery):
		}
		term, leads := l.c.raft.CurrentTerm(), l.c.raft.State() == raft.Leader
		lost := !leads && led != 0 && led == term
		led = 0
		if leads {
			led = term
		} else if lost {
			deposed = [2]time.Time{time.Now(), deposed[0]}
		}
		l.unstable.Store(deposed[0].Sub(deposed[1]) < unstableFor && time.Since(deposed[0]) < unstableFor)
		if lost {
			l.c.askForSuccessor(ctx, term)
		}
	}
}

// transfer hands the leadership to a fitter voter. If the transfer was requested, an equally fit voter also qualifies.
func (l *leadership) transfer(ctx context.Context, requested bool) error {
	c := l.c
	if c.raft.State() != raft.Leader {
		return nil
	}
	if requested && len(c.successors(requested)) == 0 {
		c.pingAll(ctx) // the reports can be a second old
	}
	for _, id := range c.successors(requested) {
		if plant.On(plant.StuckTransfer) {
			return c.wait(ctx, c.raft.LeadershipTransferToServer(raft.ServerID(id), ""))
		}
		// A node counts as healthy for some seconds after its death, so ask it again before commands are held back.
		if m, _ := c.gossip.find(id); !c.ping(ctx, m) || !slices.Contains(c.successors(requested), id) {
			continue
		}
		if err := c.transferTo(ctx, raft.ServerID(id)); err != nil {
			l.failed = time.Now()
			c.log.Warn("leadership transfer failed", "node", id, "err", err)
			return fmt.Errorf("transfer the leadership to %s: %w", id, err)
		}
		c.log.Info("leadership transferred", "node", id)
		return nil
	}
	return ErrNoSuccessor
}

// successors returns the healthy voters that are fitter to lead than this node, the fittest first. If orEqual is true,
// it includes the voters that are equally fit.
func (c *Cluster) successors(orEqual bool) (ids []string) {
	heard, _, silent := c.lease.reach()
	own, roster := fitness{c.impairment(), uint64(heard)}, c.roster()
	fit, last := map[string]fitness{}, map[string]uint64{}
	for _, id := range c.Voters() {
		rep, _ := c.reports.get(id)
		f := fitness{rep.Impairment, rep.Reach}
		if m, _ := roster.Find(id); m.Draining { // the leader learns of a drain first
			f.impairment = max(f.impairment, standby)
		}
		if silent < shortFor { // the member that this node misses may be dead, and the others may not know it yet
			f.reach = min(f.reach, own.reach)
		}
		if order := f.compare(own); id != c.cfg.ID && c.isHealthy(id) && (order > 0 || order == 0 && orEqual) {
			ids, fit[id], last[id] = append(ids, id), f, rep.Last
		}
	}
	slices.SortStableFunc(ids, func(a, b string) int { return cmp.Or(fit[b].compare(fit[a]), cmp.Compare(last[b], last[a])) })
	return ids
}

// transferTo hands the leadership to a voter, as section 3.10 of the Raft thesis describes: it holds back new entries,
// waits until the voter has the whole log, and tells the voter to start an election.
//
// It does not call Raft's LeadershipTransfer. If that method times out twice for the same follower, it can leave a flag
// set that makes this node reject all entries until it restarts (hashicorp/raft issue 696).
func (c *Cluster) transferTo(ctx context.Context, to raft.ServerID) error {
	ctx, cancel := context.WithTimeout(ctx, 2*c.cfg.Timing.Election)
	defer cancel()
	term := c.raft.CurrentTerm()
	caughtUp := func() error { return c.link.gate.AwaitStored(ctx, to, term, c.raft.LastIndex()) }
	if err := caughtUp(); err != nil { // commands are not held back for a voter that lags
		return err
	}
	defer c.sequencer.hold()()
	if err := c.wait(ctx, c.raft.Barrier(c.cfg.Timing.Election)); err != nil {
		return err
	}
	if err := caughtUp(); err != nil {
		return err
	}
	c.link.tasks.Go(func() { _ = c.link.campaign(to) }) // a failure shows as a timeout below
	for {
		info, changed := c.leader.get()
		if info.id != "" && info.id != c.cfg.ID {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
