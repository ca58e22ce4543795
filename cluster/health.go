package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// successor returns the voter that should lead instead of this node: the healthy full node with the longest log.
func (c *Cluster) successor() (best raft.Server, found bool) {
	var last uint64
	for _, s := range c.servers() {
		id := string(s.ID)
		rep, fresh := c.reports.fresh(id)
		if s.Suffrage != raft.Voter || id == c.cfg.ID || !fresh || rep.Witness || !c.isHealthy(id) {
			continue
		}
		if !found || rep.Last > last {
			best, last, found = s, rep.Last, true
		}
	}
	return best, found
}

// transferTo hands the leadership to a voter, and waits for the result.
func (c *Cluster) transferTo(ctx context.Context, to raft.Server) error {
	defer c.link.gate.Hurry()() // Raft waits for a round of replication, which may be an empty request
	return c.wait(ctx, c.raft.LeadershipTransferToServer(to.ID, to.Address))
}

// yield transfers the leadership to an up-to-date full node in three cases: this node is a witness, it is configured as
// a non-voter, or its state has diverged.
func (p *pilot) yield() {
	c := p.c
	if !c.cfg.Witness && !c.cfg.Nonvoter && !c.diverged.Load() || time.Since(p.yielded) < yieldEvery {
		return
	}
	to, found := c.successor()
	if !found {
		return
	}
	heard, _, _ := c.lease.reach()
	rep, _ := c.reports.get(string(to.ID))
	fewer := rep.Reach != 0 && (int(rep.Reach) < heard || rep.at.Before(p.led)) // or the successor's report is too old
	if fewer && !c.diverged.Load() {
		return // some member could not reach the new leader
	}
	p.yielded = time.Now()
	if err := c.transferTo(context.Background(), to); err != nil {
		c.log.Warn("leadership transfer failed", "node", string(to.ID), "err", err)
	}
}

// yieldEvery is the minimum interval between attempts to transfer the leadership.
const yieldEvery = 5 * time.Second

// track records the time at which each Raft member last became healthy.
func (c *Cluster) track() {
	servers := c.servers()
	now := time.Now()
	c.mu.Lock()
	known := c.healthy
	c.mu.Unlock()
	fresh := map[string]time.Time{}
	for _, s := range servers {
		id := string(s.ID)
		if c.isHealthy(id) {
			fresh[id] = now
			if since, was := known[id]; was {
				fresh[id] = since
			}
		}
	}
	c.mu.Lock()
	c.healthy = fresh
	c.mu.Unlock()
}

// healthySince returns the time since which a Raft member has been healthy.
func (c *Cluster) healthySince(id string) (since time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	since, ok = c.healthy[id]
	return since, ok
}
