package members

import (
	"fmt"
	"slices"
	"strings"

	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Voters returns the nodes that grant leases and cast fencing votes. The caller must not change the list of names.
func (s *State) Voters() core.Voters { return s.env.Head.Voters }

// Votes reports whether a node is a voter. Every member counts as a voter until the first list of voters is stored by a
// NodeUp command.
func (s *State) Votes(id core.NodeID) bool {
	names := s.env.Head.Voters.Names
	return len(names) == 0 || slices.Contains(names, id)
}

// ChangeVoters adds one voter, removes one voter, or completes the previous change (RULES.md, rule 23). The leader
// proposes it after making the same change in Raft's configuration.
type ChangeVoters struct {
	Version uint64 // version of the list that the change applies to
	// Node is the node to promote to a voter (Vote is true) or to demote (Vote is false). An empty Node completes the
	// previous change of voters: it reports that all leases granted by the old set of voters have expired.
	Node core.NodeID
	Vote bool
}

// Kind returns [core.KindChangeVoters].
func (*ChangeVoters) Kind() core.Kind { return core.KindChangeVoters }

// Fields implements [core.Encodable].
func (b *ChangeVoters) Fields(c *wire.Codec) {
	c.Uint(&b.Version)
	core.WireNode(c, &b.Node)
	c.Bool(&b.Vote)
	c.Extra().End()
}

// ChangeVoters changes the list of nodes that vote in Raft. It returns Conflict if the command is based on a different
// version of the list, if the previous change is not complete, or if no voter would be left.
func (s *State) ChangeVoters(tx *core.Tx, b *ChangeVoters) core.Outcome {
	v := &s.env.Head.Voters
	at, votes := slices.BinarySearch(v.Names, b.Node)
	switch {
	case len(v.Names) == 0:
		return core.Reject(core.Conflict, "the cluster has no voters yet")
	case b.Version != v.Version:
		return core.Reject(core.Conflict, fmt.Sprintf("the list of voters has version %d, not %d", v.Version, b.Version))
	case b.Node == "":
		v.Changing = false
		return core.Outcome{}
	case v.Changing:
		return core.Reject(core.Conflict, "the previous change of the voters is not complete")
	case b.Vote == votes:
		return core.Outcome{}
	case b.Vote && len(v.Names) >= core.MaxMembers:
		return core.Reject(core.Full, fmt.Sprintf("a cluster can have at most %d members", core.MaxMembers))
	case b.Vote:
		v.Names = slices.Insert(slices.Clone(v.Names), at, b.Node) // snapshots share the old list
	case len(v.Names) == 1:
		return core.Reject(core.Conflict, fmt.Sprintf("node %s is the last voter", b.Node))
	default:
		v.Names = slices.Delete(slices.Clone(v.Names), at, at+1)
	}
	v.Version++
	v.Changing = true
	tx.Emit(core.Event{Kind: core.EventMember, Node: b.Node})
	return core.Outcome{}
}

// foundVoters records the initial list of voters of a new or restored cluster. Any list is safe at this point, because
// no node holds a lease yet.
func (s *State) foundVoters(names []core.NodeID) {
	if v := &s.env.Head.Voters; len(v.Names) == 0 && len(names) > 0 {
		*v = core.Voters{Names: slices.Compact(slices.Sorted(slices.Values(names))), Version: v.Version + 1}
	}
}

// votesNeeded returns how many voters must vote to declare a node dead (fencing votes). Normally this is half of the
// voters, rounded up. A voter stops answering the node once it has voted, so the node can then no longer renew its
// lease with a majority. While the set of voters is changing, more than half must vote, because the node may still
// renew its lease with the previous set.
func (s *State) votesNeeded() int {
	v := &s.env.Head.Voters
	switch {
	case plant.On(plant.NoFencingVote):
		return 0
	case len(v.Names) == 0:
		return (s.members.Len() + 1) / 2
	case v.Changing:
		return len(v.Names)/2 + 1
	}
	return (len(v.Names) + 1) / 2
}

// votes counts the valid votes for declaring a node dead. A vote is valid if it comes from another Raft voter that is
// up and has not restarted since it voted.
func (s *State) votes(b *NodeDown) int {
	from := map[core.NodeID]bool{}
	for _, p := range b.FencingVotes {
		m := s.members.Get(p.Node)
		if p.Node != b.Node && m != nil && m.Up && m.Incarnation == p.Incarnation && s.Votes(p.Node) {
			from[p.Node] = true
		}
	}
	return len(from)
}

// Zone holds the number of nodes, running nodes and voters in one zone.
type Zone struct {
	Name              string // empty for the members that have no zone
	Nodes, Up, Voters int
}

// Zones returns the zones of the members, sorted by name.
func (s *State) Zones() (zones []Zone) {
	for _, m := range s.List() {
		i, found := slices.BinarySearchFunc(zones, m.Zone, func(z Zone, name string) int { return strings.Compare(z.Name, name) })
		if !found {
			zones = slices.Insert(zones, i, Zone{Name: m.Zone})
		}
		zones[i].Nodes++
		if m.Up {
			zones[i].Up++
		}
		if s.Votes(m.Node) {
			zones[i].Voters++
		}
	}
	return zones
}
