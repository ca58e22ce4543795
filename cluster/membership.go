package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster/pace"
	"tandem/cluster/voting"
)

const (
	// membershipEvery is how often the gossip members are compared with Raft's configuration.
	membershipEvery = 500 * time.Millisecond
	// maxLag is the number of log entries by which a node may lag and still count as healthy.
	maxLag = 1000
	// forgetAfter is how long a dead node stays in the gossip member list if it is not in Raft's configuration.
	forgetAfter = time.Hour
	// changeTimeout is the timeout for one change of Raft's configuration.
	changeTimeout = 5 * time.Second
)

// autopilot keeps Raft's configuration in line with the members that gossip sees. Except for the bootstrap, only the
// leader changes the configuration.
type autopilot struct {
	c        *Cluster
	streaks  map[string]streak // the health of each node since this node became the leader
	eligible atomic.Int32      // number of non-voters that could become voters now
	spread   struct {          // when the leader saw that a majority of the voters has this version of the voter list
		version uint64
		at      time.Time
	}
}

// runMembership manages the cluster's membership until ctx ends. It checks for needed changes periodically and whenever
// gossip reports a change.
func (c *Cluster) runMembership(ctx context.Context) {
	for {
		c.autopilot.step()
		select {
		case <-ctx.Done():
			return
		case <-pace.After(membershipEvery):
		case <-c.gossip.wake:
		}
	}
}

// step compares gossip with Raft's configuration once, and makes the changes that are due.
func (p *autopilot) step() {
	c := p.c
	servers := c.servers()
	c.gossip.update(meta{Expect: c.cfg.Expect, Empty: len(servers) == 0 && c.raft.LastIndex() == 0,
		Joined: c.joined.Load(), Voter: !c.cfg.Nonvoter})
	p.forget(servers)
	c.verifyGossipAddrs()
	if len(servers) == 0 {
		p.bootstrap()
		return
	}
	if _, leads := c.sequencer.leads(); !leads {
		clear(p.streaks)
		p.eligible.Store(0)
		return
	}
	for _, m := range c.gossip.all() {
		if m.alive {
			p.admit(m, c.servers())
		}
	}
	p.adjustVoters()
}

// verifyGossipAddrs verifies the address changes that gossip reports. It accepts a member's new address only if the
// node at that address presents the member's certificate.
func (c *Cluster) verifyGossipAddrs() {
	for _, m := range c.gossip.all() {
		if m.alive && m.gossipAddr != "" && c.memberNetwork.finds(m.id, m.gossipAddr) {
			c.gossip.confirm(m.id, m.gossipAddr)
		}
	}
}

// forget drops members that died long ago and are not in Raft's configuration.
func (p *autopilot) forget(servers []raft.Server) {
	for _, m := range p.c.gossip.all() {
		known := slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == m.id })
		if !m.alive && !known && time.Since(m.since) > forgetAfter {
			p.c.gossip.forget(m.id)
		}
	}
}

// bootstrap creates a new cluster once the expected number of nodes (Config.Expect) see each other and none of them has
// any state. The nodes that may vote are sorted by name. Only the first of them creates the cluster, and the first five
// become voters. The other nodes receive the configuration from the first node.
func (p *autopilot) bootstrap() {
	c := p.c
	var servers []raft.Server
	var voters []string
	for _, m := range c.gossip.all() { // sorted by name
		if !m.alive || !m.meta.Voter && m.meta.Expect == 0 {
			continue
		}
		if !m.meta.Empty || m.meta.Expect != c.cfg.Expect {
			return // a cluster already exists, and its leader will add this node
		}
		if len(servers) == c.cfg.Expect {
			continue
		}
		s := raft.Server{Suffrage: raft.Nonvoter, ID: raft.ServerID(m.id), Address: raft.ServerAddress(m.addr)}
		if m.meta.Voter && len(voters) < voting.MaxVoters {
			s.Suffrage, voters = raft.Voter, append(voters, m.id)
		}
		servers = append(servers, s)
	}
	if len(servers) < c.cfg.Expect || len(voters) == 0 || voters[0] != c.cfg.ID {
		return
	}
	if err := c.raftEnd.await(c.raft.BootstrapCluster(raft.Configuration{Servers: servers})); err != nil {
		c.log.Warn("forming the cluster failed", "err", err)
		return
	}
	c.log.Info("cluster formed", "voters", len(voters), "nodes", len(servers))
}

// admit adds a member to Raft's configuration as a nonvoter, or updates its address there.
func (p *autopilot) admit(m member, servers []raft.Server) {
	c := p.c
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == m.id })
	id, addr := raft.ServerID(m.id), raft.ServerAddress(m.addr)
	old := slices.IndexFunc(servers, func(s raft.Server) bool { return s.Address == addr })
	switch {
	case i >= 0 && servers[i].Address == addr:
		return
	case i < 0 && (m.meta.Joined || c.cfg.AccessLevel(m.id) == Removed):
		return // the member was removed
	case !c.memberNetwork.finds(m.id, m.addr):
		return // gossip alone, without a certificate, must not change the voters
	case i >= 0:
		// AddNonvoter changes only the address of a known node. Raft allows no two nodes at one address, so the
		// former holder is listed under its name until it is found again.
		if old >= 0 {
			holder := servers[old].ID
			p.changed(string(holder), "left "+m.addr, c.raft.AddNonvoter(holder, raft.ServerAddress(holder), 0, changeTimeout))
		}
		p.changed(m.id, "moved to "+m.addr, c.raft.AddNonvoter(id, addr, 0, changeTimeout))
	default:
		if old >= 0 {
			// A new node has taken over the address of a dead node.
			if err := p.c.removable(string(servers[old].ID), true); err != nil {
				c.log.Warn("address belongs to another Raft node", "node", m.id, "addr", m.addr, "owner", string(servers[old].ID))
				return
			}
			p.changed(string(servers[old].ID), "replaced by "+m.id, c.raft.RemoveServer(servers[old].ID, 0, changeTimeout))
		}
		p.changed(m.id, "added as nonvoter", c.raft.AddNonvoter(id, addr, 0, changeTimeout))
	}
}

// changed waits for a Raft membership change to complete and logs the outcome. On success it also emits an
// EventMembership.
func (p *autopilot) changed(node, text string, f raft.IndexFuture) {
	if err := p.c.raftEnd.await(f); err != nil {
		p.c.log.Warn("changing the membership failed", "node", node, "change", text, "err", err)
		return
	}
	p.c.log.Info("membership changed", "node", node, "change", text)
	p.c.cfg.Notify(Event{Kind: EventMembership, Node: node, Text: text})
}

// servers returns the servers in Raft's latest configuration.
func (c *Cluster) servers() []raft.Server {
	f := c.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// isHealthy reports whether a node is alive, answers pings and keeps up with the log.
func (c *Cluster) isHealthy(id string) bool {
	if id == c.cfg.ID {
		return true
	}
	m, known := c.gossip.find(id)
	rep, fresh := c.reports.fresh(id)
	return known && m.alive && fresh && rep.Stalled < muteAfter && rep.Last+maxLag >= c.raft.LastIndex()
}

// addrOf returns a node's address. It prefers gossip, which is more current, and falls back to Raft's configuration.
func (c *Cluster) addrOf(id string) (string, bool) {
	if m, ok := c.gossip.find(id); ok {
		return m.addr, true
	}
	for _, s := range c.servers() {
		if string(s.ID) == id {
			return string(s.Address), true
		}
	}
	return "", false
}

// peerAddrs lists the addresses of the other servers in Raft's configuration. With them, a node can find the cluster
// again even if all the peers in [Config.Join] have been replaced.
func (c *Cluster) peerAddrs() []string {
	var out []string
	for _, s := range c.servers() {
		if string(s.ID) != c.cfg.ID {
			out = append(out, string(s.Address))
		}
	}
	return out
}

// removable returns an error if a node cannot be removed from Raft's configuration.
func (c *Cluster) removable(id string, force bool) error {
	found, votes, left, healthy := false, false, 0, 0
	for _, s := range c.servers() {
		if string(s.ID) == id {
			found, votes = true, s.Suffrage == raft.Voter
			continue
		}
		if s.Suffrage != raft.Voter {
			continue
		}
		left++
		if c.isHealthy(string(s.ID)) {
			healthy++
		}
	}
	switch {
	case !found:
		return fmt.Errorf("remove %s: not a member", id)
	case healthy < left/2+1:
		return fmt.Errorf("remove %s: %w: %d of the %d voters left are healthy", id, ErrQuorum, healthy, left)
	case votes && left+int(c.autopilot.eligible.Load()) < voting.MinVoters && !force:
		return fmt.Errorf("remove %s: %w: %d voters would be left, but at least %d are required", id, ErrQuorum, left, voting.MinVoters)
	}
	return nil
}

// Remove removes a node from Raft's configuration. On a node that is not the leader, it returns ErrNoLeader with the
// leader's name.
//
// It returns ErrQuorum if the healthy voters would no longer be a majority. Unless force is true, it also returns
// ErrQuorum if fewer than three voters would remain and no non-voter can be promoted.
func (c *Cluster) Remove(ctx context.Context, id string, force bool) error {
	if _, leads := c.sequencer.leads(); !leads {
		info, _ := c.leader.get()
		return fmt.Errorf("%w here: the leader is %q", ErrNoLeader, info.id)
	}
	if err := c.removable(id, force); err != nil {
		return err
	}
	c.log.Info("membership changed", "node", id, "change", "removed")
	return c.wait(ctx, c.raft.RemoveServer(raft.ServerID(id), 0, changeTimeout))
}
