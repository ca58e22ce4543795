package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// A link between two members may be broken while the others hear both. Then no node is dead,
// but one that does not hear the leader cannot commit anything: it refuses new calls, and its
// calls end when their reservations do. So a leader that misses a member gives way to one that
// does not.

const (
	// shortFor is how long a member must have been silent towards the leader: by then
	// the others have missed it too if it has died.
	shortFor = 2 * freshFor
	// shortPings is the pause between pings while a member is missed.
	shortPings = 250 * time.Millisecond
)

// reach counts the members that are up and answer this node's pings, itself
// included, and all that are up. Silent is for how long it has missed one.
func (l *lease) reach() (heard, up int, silent time.Duration) {
	if l.c.cfg.Peers == nil {
		return 0, 0, 0
	}
	m, now := l.members(), l.c.cfg.Boot()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range m.set {
		if !p.Up {
			continue
		}
		up++
		at, answered := l.echoed[p.ID]
		switch {
		case p.ID == l.pingLog.self.node || answered && now-at <= freshFor:
			heard++
		case answered:
			silent = max(silent, now-at)
		}
	}
	return heard, up, silent
}

// reacher sees to it that the leader is heard by as many as possible.
type reacher struct {
	c    *Cluster
	gave time.Time // when this node last gave way
}

// look lets this node give way if it has to, and says whether it misses anybody.
func (r *reacher) look() (short bool) {
	heard, up, silent := r.c.lease.reach()
	now := time.Now()
	if _, leads := r.c.sequencer.leads(); !leads || silent < shortFor || now.Sub(r.gave) < yieldEvery {
		return heard < up
	}
	if to, found := r.c.farther(heard, now.Add(shortFor-silent)); found {
		r.gave = now
		ctx, cancel := context.WithTimeout(context.Background(), transferTimeout) // raft is deaf while a write hangs
		err := r.c.wait(ctx, r.c.raft.LeadershipTransferToServer(to.ID, to.Address))
		cancel()
		r.c.log.Warn("leadership goes to who hears more members", "node", string(to.ID), "heard", heard, "up", up, "err", err)
	}
	return true
}

// farther returns the voter that hears the most members, if these are more than so
// many, by reports that came after a time; a full node rather than a witness.
func (c *Cluster) farther(than int, after time.Time) (best raft.Server, found bool) {
	var most report
	for _, s := range c.servers() {
		rep, fresh := c.reports.fresh(string(s.ID))
		if s.Suffrage != raft.Voter || !fresh || rep.at.Before(after) || int(rep.Reach) <= than || !c.isHealthy(string(s.ID)) {
			continue
		}
		if !found || rep.Reach > most.Reach || rep.Reach == most.Reach && most.Witness && !rep.Witness {
			best, most, found = s, rep, true
		}
	}
	return best, found
}
