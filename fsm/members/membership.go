package members

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// NodeUp announces that a node has started a new incarnation (a new run of its process). Further commands from the
// previous incarnation are rejected. The node's calls and addresses get new epochs (ownership numbers), and the node
// stops draining, unless the drain is persistent.
type NodeUp struct {
	Node        core.NodeID
	Incarnation uint64
	Level       uint16 // newest feature level the binary can apply
	Version     string
	Addresses   []ServiceAddress
	Witness     bool
	Zone        string
	// Voters lists the voters in Raft's configuration. If the replicated state has no list of voters yet, it is
	// initialized from this field.
	Voters []core.NodeID
}

// Kind returns [core.KindNodeUp].
func (*NodeUp) Kind() core.Kind { return core.KindNodeUp }

// Fields implements [core.Encodable].
func (b *NodeUp) Fields(c *wire.Codec) {
	core.WireNode(c, &b.Node)
	c.Uint(&b.Incarnation)
	c.U16(&b.Level)
	core.WireName(c, &b.Version)
	wire.Slice(c, &b.Addresses, core.MaxAddrs, core.WireEach[ServiceAddress])
	c.Bool(&b.Witness)
	x := c.Extra()
	wire.Add(&x, 230, &b.Zone, core.WireName)
	wire.AddSlice(&x, 231, &b.Voters, core.MaxMembers, core.WireNode)
	x.End()
}

// NodeUp records the start of a node's process, which implies that its previous process has died (RULES.md, rule 14).
// Commands from the previous process are then rejected. Its calls and addresses get a new epoch (an ownership counter).
func (s *State) NodeUp(tx *core.Tx, b *NodeUp) core.Outcome {
	if b.Node == "" || b.Incarnation == 0 {
		return core.Reject(core.Invalid, "node and incarnation are required")
	}
	m := s.members.Get(b.Node)
	switch {
	case m == nil && s.members.Len() >= core.MaxMembers:
		return core.Reject(core.Full, fmt.Sprintf("a cluster can have at most %d members", core.MaxMembers))
	case m != nil && m.Witness && !b.Witness:
		return core.Reject(core.Conflict, fmt.Sprintf("node %s is a witness: to make it a full node, remove it from the cluster and admit it again", b.Node))
	case b.Level < s.env.Head.Level:
		return core.Reject(core.Unsupported, fmt.Sprintf("feature level %d is in force, but node %s supports only level %d", s.env.Head.Level, b.Node, b.Level))
	case m != nil && m.Incarnation == b.Incarnation && m.Up:
		return core.Outcome{} // duplicate announcement
	case m != nil && (m.Incarnation >= b.Incarnation || plant.On(plant.StaysDown) && !m.Up):
		return core.Reject(core.StaleCommand, fmt.Sprintf("node %s has already reached incarnation %d", b.Node, m.Incarnation))
	}
	if r := s.checkAddresses(b); r.Code != core.OK {
		return r
	}
	n := Member{
		Node: b.Node, Incarnation: b.Incarnation, Up: true, Witness: b.Witness, Level: b.Level, Zone: b.Zone,
		Version: b.Version, Addresses: b.Addresses, Since: s.env.Now, LastBeat: s.env.Now, Low: 1, Joined: s.env.Now,
	}
	if s.env.Since(core.LevelRollback) {
		n.StartIndex, n.StartCDRs, n.StartTransfers = s.env.Index, s.env.Head.CDRs, s.env.Head.Transfers
	}
	if m != nil {
		n.Joined = m.Joined
		if m.DrainPersists {
			n.Draining, n.DrainPersists, n.Unverified, n.DrainBy, n.DrainReason = true, true, true, m.DrainBy, m.DrainReason
		}
	}
	s.calls.Move(tx, b.Node, &n, "")
	s.members.Put(b.Node, n)
	s.stopAwaiting(b.Node)
	s.foundVoters(b.Voters)
	tx.Emit(core.Event{Kind: core.EventMember, Node: b.Node})
	s.configure(tx, b)
	s.failOver(tx)
	return core.Outcome{}
}

// FencingVote is one member's vote to declare an unresponsive node dead. Its fields identify the voter. The vote counts
// only while the voter is up and has not restarted.
//
// A node may serve calls only while it holds a lease, which the voters renew. Before voting, a voter stops renewing the
// unresponsive node's lease and waits for it to expire. The vote is a promise never to renew that lease again.
type FencingVote struct {
	Node        core.NodeID
	Incarnation uint64
}

// Fields implements [core.Encodable].
func (p *FencingVote) Fields(c *wire.Codec) {
	core.WireNode(c, &p.Node)
	c.Uint(&p.Incarnation)
	c.Extra().End()
}

// NodeDown declares a node's process dead and moves all its calls and addresses to one other node. The command is
// rejected if too few voters have voted that the process is dead; see [FencingVote].
type NodeDown struct {
	Node         core.NodeID
	Incarnation  uint64
	FencingVotes []FencingVote
	Exited       bool // a watchdog reported the exit, so no fencing votes are needed
}

// Kind returns [core.KindNodeDown].
func (*NodeDown) Kind() core.Kind { return core.KindNodeDown }

// Fields implements [core.Encodable].
func (b *NodeDown) Fields(c *wire.Codec) {
	core.WireNode(c, &b.Node)
	c.Uint(&b.Incarnation)
	wire.Slice(c, &b.FencingVotes, core.MaxMembers, core.WireEach[FencingVote])
	c.Bool(&b.Exited)
	c.Extra().End()
}

// NodeDown declares a node's process dead, and moves its calls and service addresses to a surviving node. Unless the
// process is known to have exited, enough nodes must have voted that it is dead. Otherwise NodeDown returns Conflict.
func (s *State) NodeDown(tx *core.Tx, b *NodeDown) core.Outcome {
	m := s.members.Get(b.Node)
	if m == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("node %q is not a member", b.Node))
	}
	if m.Incarnation != b.Incarnation || !m.Up {
		return core.Outcome{} // the command refers to an older process, or is a duplicate
	}
	if need, got := s.votesNeeded(), s.votes(b); !b.Exited && got < need {
		return core.Reject(core.Conflict, fmt.Sprintf("only %d of the %d required nodes have confirmed that node %s (incarnation %d) is down", got, need, b.Node, b.Incarnation))
	}
	m = s.members.Edit(b.Node)
	m.Up, m.Since = false, s.env.Now
	tx.Emit(core.Event{Kind: core.EventMember, Node: b.Node})
	for _, ip := range s.addressesOf(b.Node) {
		if s.addresses.Get(ip).Move == MoveReinvite { // no other node can serve this address
			s.serve(tx, s.addresses.Edit(ip), "", 0)
		}
	}
	s.failOver(tx)
	return core.Outcome{}
}

// failOver moves the calls and addresses of dead nodes to surviving nodes. Everything from one node goes to the same
// survivor, because the calls on one service address cannot be split between nodes. If there is no survivor, the move
// happens when the next node comes up.
func (s *State) failOver(tx *core.Tx) {
	for _, id := range s.members.Keys() {
		m := s.members.Get(id)
		if m.Up {
			continue
		}
		targets := s.Targets(id)
		if len(targets) == 0 {
			return
		}
		target := s.members.Get(targets[0])
		for _, ip := range s.addressesOf(id) {
			s.serve(tx, s.addresses.Edit(ip), target.Node, target.Incarnation)
		}
		s.calls.Move(tx, id, target, "")
	}
	s.sweepAddresses(tx)
}

// Targets returns the members that can take over the calls of the given node, best first. These are all other members
// that are up and are not witnesses. They are ranked by these criteria, in order: not draining, in a different zone,
// fewest calls, and name.
//
// A different zone is preferred because the other nodes in the failed node's zone may fail next. A member loses this
// advantage if it already serves another node's address. Otherwise a small zone could receive all calls.
func (s *State) Targets(from core.NodeID) []core.NodeID {
	var zone string
	if m := s.members.Get(from); m != nil {
		zone = m.Zone
	}
	burdened := map[core.NodeID]bool{}
	s.addresses.Each(func(_ string, a *Address) {
		if a.Owner != a.Home {
			burdened[a.Owner] = true
		}
	})
	count := func(yes bool) int {
		if yes {
			return 1
		}
		return 0
	}
	var targets []core.NodeID
	rank := map[core.NodeID][]int{}
	s.members.Each(func(id core.NodeID, m *Member) {
		if m.Up && !m.Witness && id != from {
			targets = append(targets, id)
			rank[id] = []int{count(m.Unverified), count(m.Draining), count(m.Zone == zone || burdened[id]), s.calls.CountOwned(id)}
		}
	})
	slices.SortFunc(targets, func(a, b core.NodeID) int { return cmp.Or(slices.Compare(rank[a], rank[b]), cmp.Compare(a, b)) })
	return targets
}

// SetDrain starts or stops draining a node. A draining node is not chosen as a failover target while another node is
// available, and it accepts a hand-over only if the address has failed on its owner.
type SetDrain struct {
	Node       core.NodeID
	On         bool
	By         string // who requested the change
	Reason     string
	Persistent bool // a restart of the node does not end the drain
}

// Kind returns [core.KindSetDrain].
func (*SetDrain) Kind() core.Kind { return core.KindSetDrain }

// Fields implements [core.Encodable].
func (b *SetDrain) Fields(c *wire.Codec) {
	core.WireNode(c, &b.Node)
	c.Bool(&b.On)
	core.WireName(c, &b.By)
	core.WireMemo(c, &b.Reason)
	c.Bool(&b.Persistent)
	c.Extra().End()
}

// SetDrain starts or stops draining a node.
func (s *State) SetDrain(tx *core.Tx, b *SetDrain) core.Outcome {
	m := s.members.Edit(b.Node)
	if m == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("node %q is not a member", b.Node))
	}
	if m.DrainPersists && b.On && !b.Persistent { // every node drains itself when it stops
		return core.Outcome{}
	}
	m.DrainPersists, m.Unverified = b.On && b.Persistent, b.On && m.Unverified
	m.Draining, m.DrainBy, m.DrainReason = b.On, "", ""
	if b.On {
		m.DrainBy, m.DrainReason = b.By, b.Reason
	}
	tx.Emit(core.Event{Kind: core.EventMember, Node: b.Node})
	return core.Outcome{}
}

// RemoveMember removes a node that is down and owns nothing. A node with that name cannot rejoin until [AdmitMember].
type RemoveMember struct {
	Node core.NodeID
	// MayRejoin allows the removed node to rejoin without an [AdmitMember] command. A restore from backup sets it,
	// because a restore removes all nodes from the cluster.
	MayRejoin bool
}

// Kind returns [core.KindRemoveMember].
func (*RemoveMember) Kind() core.Kind { return core.KindRemoveMember }

// Fields implements [core.Encodable].
func (b *RemoveMember) Fields(c *wire.Codec) {
	core.WireNode(c, &b.Node)
	x := c.Extra()
	wire.Add(&x, 1, &b.MayRejoin, (*wire.Codec).Bool)
	x.End()
}

// RemoveMember removes a node from the cluster. It returns Conflict if the node is up or still owns calls.
func (s *State) RemoveMember(tx *core.Tx, b *RemoveMember) core.Outcome {
	id := b.Node
	m := s.members.Get(id)
	switch {
	case m == nil && !slices.Contains(s.Awaited(), id):
		return core.Reject(core.NotFound, fmt.Sprintf("node %q is not a member", id))
	case m != nil && m.Up:
		return core.Reject(core.Conflict, fmt.Sprintf("node %s is up: stop it first", id))
	case s.calls.CountOwned(id) > 0:
		return core.Reject(core.Conflict, fmt.Sprintf("node %s still owns %d calls", id, s.calls.CountOwned(id)))
	case !b.MayRejoin && len(s.env.Head.Removals) >= core.MaxRemovals:
		return core.Reject(core.Full, fmt.Sprintf("the list of removed nodes has reached its limit of %d entries", core.MaxRemovals))
	}
	if !b.MayRejoin {
		s.keepOut(id)
		s.stopAwaiting(id)
	}
	for _, ip := range s.addresses.Keys() {
		a := s.addresses.Edit(ip)
		if a.Owner == id {
			s.serve(tx, a, "", 0)
		}
		if a.Home == id {
			a.Home, a.Assigned = "", false
		}
	}
	s.sweepAddresses(tx)
	if s.members.Remove(id) && s.members.Len() == 0 { // after a restore, the first node to start names the voters again
		s.env.Head.Voters.Names = nil
	}
	tx.Emit(core.Event{Kind: core.EventMember, Node: id})
	return core.Outcome{}
}

// RecordBeat records a heartbeat of the member that proposed cmd, with the routing gateways that it cannot reach.
func (s *State) RecordBeat(_ *core.Tx, cmd *core.Command, unreachable []string) {
	m := s.members.Edit(cmd.Origin.Node)
	m.Unreachable = slices.Sorted(slices.Values(unreachable))
	m.LastBeat = s.env.EventTime(cmd, m.LastBeat)
}
