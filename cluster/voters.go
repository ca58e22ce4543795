package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster/voting"
)

// A cluster has two lists of voters. Raft's configuration decides who elects leaders and commits entries. The list in
// the replicated state decides who grants leases and casts fencing votes. The leader changes Raft's configuration first
// and then copies the change to the state, one node at a time (RULES.md, rule 23).

// VoterChange changes the list of voting nodes that is kept in the replicated state.
type VoterChange struct {
	Version uint64 // version of the list that the change applies to
	// Node names the member whose role changes. The member becomes a voter if Vote is true, and a non-voter otherwise.
	// If Node is empty, no role changes, and the previous change is marked as complete.
	Node string
	Vote bool
}

// streak is a period in which a node has been healthy, or unhealthy, without interruption.
type streak struct {
	healthy bool
	since   time.Time
}

// adjustVoters promotes one node to a Raft voter, or demotes one, if that is needed. It does nothing until the previous
// change of voters is complete.
func (p *autopilot) adjustVoters() {
	c := p.c
	r := c.roster()
	nodes := p.assess(r)
	if !p.recordVoters(r) {
		return
	}
	n, due := voting.Next(nodes, cmp.Or(r.Want, voting.MaxVoters))
	addr, known := c.addrOf(n.ID)
	switch {
	case !due || !known:
		return
	case n.Voter:
		p.changed(n.ID, "demoted to nonvoter", c.raft.DemoteVoter(raft.ServerID(n.ID), 0, changeTimeout))
	default:
		p.changed(n.ID, "promoted to voter", c.raft.AddVoter(raft.ServerID(n.ID), raft.ServerAddress(addr), 0, changeTimeout))
	}
	p.recordVoters(r)
}

// assess returns the role and health of each node in Raft's configuration, sorted by name. A node counts as unhealthy
// unless the replicated state lists it as up, because only a node that is up answers lease pings.
func (p *autopilot) assess(r voting.Roster) (nodes []voting.Node) {
	c, now := p.c, time.Now()
	streaks := map[string]streak{}
	for _, s := range c.servers() {
		id := string(s.ID)
		m, _ := r.Find(id)
		g, gossips := c.gossip.find(id)
		n := voting.Node{ID: id, Zone: m.Zone, Voter: s.Suffrage == raft.Voter, Leader: id == c.cfg.ID, Witness: m.Witness,
			Draining: m.Draining, Barred: gossips && !g.meta.Voter}
		run := streak{c.isHealthy(id) && (m.Up || c.cfg.Peers == nil), now}
		if old, known := p.streaks[id]; known && old.healthy == run.healthy {
			run = old
		}
		switch lasted := now.Sub(run.since); {
		case run.healthy && lasted >= c.cfg.Timing.Stable:
			n.Health = voting.Stable
		case run.healthy:
			n.Health = voting.Healthy
		case r.LostAfter == 0 || lasted < r.LostAfter:
			n.Health = voting.Unhealthy
		}
		streaks[id], nodes = run, append(nodes, n)
	}
	p.streaks = streaks
	slices.SortFunc(nodes, func(a, b voting.Node) int { return cmp.Compare(a.ID, b.ID) })
	p.eligible.Store(int32(len(slices.DeleteFunc(slices.Clone(nodes), func(n voting.Node) bool { return !n.Eligible() }))))
	return nodes
}

// recordVoters updates the list of voters in the replicated state to match Raft's configuration, one change per call.
// It returns true if the lists already match and no change is in progress.
func (p *autopilot) recordVoters(r voting.Roster) bool {
	c := p.c
	if c.cfg.ChangeVoters == nil {
		return true
	}
	voters := c.Voters()
	gained := slices.IndexFunc(voters, func(id string) bool { return !r.Votes(id) })
	lost := slices.IndexFunc(r.Voters, func(id string) bool { return !slices.Contains(voters, id) })
	switch {
	case len(r.Voters) == 0: // the first NodeUp records the first voters
	case r.Changing:
		if p.oldLeasesOver(r) {
			c.cfg.ChangeVoters(VoterChange{Version: r.Version})
		}
	case lost >= 0:
		c.cfg.ChangeVoters(VoterChange{Version: r.Version, Node: r.Voters[lost]})
	case gained >= 0:
		c.cfg.ChangeVoters(VoterChange{Version: r.Version, Node: voters[gained], Vote: true})
	default:
		return true
	}
	return false
}

// oldLeasesOver reports whether all leases from before the last change of voters have expired. Such a lease can no
// longer be renewed once a majority of the new voters knows of the change.
func (p *autopilot) oldLeasesOver(r voting.Roster) bool {
	c := p.c
	if p.spread.version == r.Version {
		return time.Since(p.spread.at) >= voting.VoteAfter
	}
	know := 0
	for _, id := range r.Voters {
		if rep, _ := c.reports.get(id); rep.Voters >= r.Version || id == c.cfg.ID && c.lease.version() >= r.Version {
			know++
		}
	}
	if know >= r.Majority() {
		p.spread.version, p.spread.at = r.Version, time.Now()
	}
	return false
}

// roster returns the members and voters in the replicated state.
func (c *Cluster) roster() voting.Roster {
	if c.cfg.Peers == nil {
		return voting.Roster{}
	}
	return c.cfg.Peers()
}

// Voters returns the sorted names of the voters in Raft's latest configuration.
func (c *Cluster) Voters() (names []string) {
	for _, s := range c.servers() {
		if s.Suffrage == raft.Voter {
			names = append(names, string(s.ID))
		}
	}
	slices.Sort(names)
	return names
}

// unwatched returns the nodes that this node does not ping. Two non-voters never ping each other, so the number of
// pings grows only in proportion to the number of nodes.
func (c *Cluster) unwatched() map[string]bool {
	nonvoters := map[string]bool{}
	for _, s := range c.servers() {
		if s.Suffrage != raft.Voter {
			nonvoters[string(s.ID)] = true
		}
	}
	if !nonvoters[c.cfg.ID] {
		return nil
	}
	delete(nonvoters, c.cfg.ID)
	return nonvoters
}
