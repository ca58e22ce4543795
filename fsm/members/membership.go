package members

import (
	"fmt"
	"slices"
	"time"

	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// NodeUp announces a new incarnation of a node. It fences the previous incarnation, increments the epochs of the node's
// calls and addresses, and ends any drain.
type NodeUp struct {
	Node        core.NodeID
	Incarnation uint64
	Level       uint16 // newest feature level the binary can apply
	Version     string
	Addresses   []ServiceAddress
	Witness     bool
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
	c.Extra().End()
}

// NodeUp records the start of a node's process, which also implies the death of its previous process (RULES.md, rule
// 14). The previous incarnation's commands are fenced, and its calls and addresses get a new epoch.
func (s *State) NodeUp(tx *core.Tx, b *NodeUp) core.Outcome {
	if b.Node == "" || b.Incarnation == 0 {
		return core.Reject(core.Invalid, "node, incarnation: needed")
	}
	m := s.members.Get(b.Node)
	switch {
	case m == nil && s.members.Len() >= core.MaxMembers:
		return core.Reject(core.Full, fmt.Sprintf("%d members", core.MaxMembers))
	case m != nil && m.Witness && !b.Witness:
		return core.Reject(core.Conflict, fmt.Sprintf("node %s is a witness: it is removed and admitted again before it may be more", b.Node))
	case b.Level < s.env.Head.Level:
		return core.Reject(core.Unsupported, fmt.Sprintf("feature level %d is in force, node %s knows %d", s.env.Head.Level, b.Node, b.Level))
	case m != nil && m.Incarnation == b.Incarnation && m.Up:
		return core.Outcome{} // duplicate announcement
	case m != nil && m.Incarnation >= b.Incarnation:
		return core.Reject(core.StaleCommand, fmt.Sprintf("node %s has had incarnation %d", b.Node, m.Incarnation))
	}
	if r := s.checkAddresses(b); r.Code != core.OK {
		return r
	}
	n := Member{
		Node: b.Node, Incarnation: b.Incarnation, Up: true, Witness: b.Witness, Level: b.Level,
		Version: b.Version, Addresses: b.Addresses, Since: s.env.Now, LastBeat: s.env.Now, Low: 1, Joined: s.env.Now,
	}
	if m != nil {
		n.Joined = m.Joined
	}
	s.calls.Move(tx, b.Node, &n, "")
	s.members.Put(b.Node, n)
	tx.Emit(core.Event{Kind: core.EventMember, Node: b.Node})
	s.configure(tx, b)
	s.failOver(tx)
	return core.Outcome{}
}

// FencingVote is a member's promise never again to renew the lease of an unresponsive incarnation of another node. A
// member votes only after it has stopped answering that incarnation for long enough that the lease has expired. The
// fields identify the voter. The vote counts only while the voter is up and has not restarted.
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

// NodeDown declares an incarnation dead and moves everything that it owned to one failover target. The command is
// rejected if it has too few fencing votes.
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

// NodeDown declares an incarnation dead and moves its calls and addresses to a surviving node. It returns Conflict if
// the process is not known to have exited and there are too few fencing votes.
func (s *State) NodeDown(tx *core.Tx, b *NodeDown) core.Outcome {
	m := s.members.Get(b.Node)
	if m == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("node %q is not a member", b.Node))
	}
	if m.Incarnation != b.Incarnation || !m.Up {
		return core.Outcome{} // refers to an older process, or is a duplicate
	}
	if need, got := s.votesNeeded(m), s.votes(b); !b.Exited && got < need {
		return core.Reject(core.Conflict, fmt.Sprintf("%d of %d fencing votes that node %s, incarnation %d is silent", got, need, b.Node, b.Incarnation))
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
		target := s.target()
		if target == nil {
			return
		}
		for _, ip := range s.addressesOf(id) {
			s.serve(tx, s.addresses.Edit(ip), target.Node, target.Incarnation)
		}
		s.calls.Move(tx, id, target, "")
	}
	s.sweepAddresses(tx)
}

// strictFor is the period after a new member joins in which declaring a node dead needs fencing votes from all other
// members that are up. During this period, a node that does not yet know of the new member may still renew its lease
// with the old, smaller majority.
const strictFor = 10 * time.Second

// votesNeeded returns the number of fencing votes needed to declare a node dead. Once that many other members have
// stopped answering the node, the node and the remaining members are fewer than a majority and cannot renew its lease.
func (s *State) votesNeeded(dead *Member) int {
	if plant.On(plant.NoFencingVote) {
		return 0
	}
	most := (s.members.Len()-1)/2 + 1
	var grown core.Time
	up := 0
	s.members.Each(func(id core.NodeID, m *Member) {
		grown = max(grown, m.Joined)
		if m.Up && id != dead.Node {
			up++
		}
	})
	if s.env.Now.Sub(grown) < strictFor {
		return max(most, up)
	}
	return most
}

// votes counts the valid fencing votes in b. A vote is valid if it comes from the current incarnation of another member
// that is up.
func (s *State) votes(b *NodeDown) int {
	from := map[core.NodeID]bool{}
	for _, p := range b.FencingVotes {
		m := s.members.Get(p.Node)
		if p.Node != b.Node && m != nil && m.Up && m.Incarnation == p.Incarnation {
			from[p.Node] = true
		}
	}
	return len(from)
}

// target returns the failover target, or nil if there is none. Among the members that are up and are not witnesses, it
// picks the member with the fewest calls, and then the first by name. It picks a draining member only if there is no
// other.
func (s *State) target() *Member {
	var best *Member
	for _, id := range s.members.Keys() {
		m := s.members.Get(id)
		switch {
		case !m.Up || m.Witness:
		case best == nil, best.Draining && !m.Draining,
			best.Draining == m.Draining && s.calls.CountOwned(id) < s.calls.CountOwned(best.Node):
			best = m
		}
	}
	return best
}

// SetDrain starts or stops draining a node. A draining node is not chosen as a failover target while another node is
// available, and it accepts no hand-overs.
type SetDrain struct {
	Node   core.NodeID
	On     bool
	By     string // who requested the change
	Reason string
}

// Kind returns [core.KindSetDrain].
func (*SetDrain) Kind() core.Kind { return core.KindSetDrain }

// Fields implements [core.Encodable].
func (b *SetDrain) Fields(c *wire.Codec) {
	core.WireNode(c, &b.Node)
	c.Bool(&b.On)
	core.WireName(c, &b.By)
	core.WireMemo(c, &b.Reason)
	c.Extra().End()
}

// SetDrain starts or stops draining a node.
func (s *State) SetDrain(tx *core.Tx, b *SetDrain) core.Outcome {
	m := s.members.Edit(b.Node)
	if m == nil {
		return core.Reject(core.NotFound, fmt.Sprintf("node %q is not a member", b.Node))
	}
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
	// Welcome lets the node rejoin without [AdmitMember]. This applies to all nodes after the cluster is restored from
	// a backup.
	Welcome bool
}

// Kind returns [core.KindRemoveMember].
func (*RemoveMember) Kind() core.Kind { return core.KindRemoveMember }

// Fields implements [core.Encodable].
func (b *RemoveMember) Fields(c *wire.Codec) {
	core.WireNode(c, &b.Node)
	x := c.Extra()
	wire.Add(&x, 1, &b.Welcome, (*wire.Codec).Bool)
	x.End()
}

// RemoveMember removes a node from the cluster. It returns Conflict if the node is up or still owns calls.
func (s *State) RemoveMember(tx *core.Tx, b *RemoveMember) core.Outcome {
	id := b.Node
	m := s.members.Get(id)
	switch {
	case m == nil:
		return core.Reject(core.NotFound, fmt.Sprintf("node %q is not a member", id))
	case m.Up:
		return core.Reject(core.Conflict, fmt.Sprintf("node %s is up", id))
	case s.calls.CountOwned(id) > 0:
		return core.Reject(core.Conflict, fmt.Sprintf("node %s owns %d calls", id, s.calls.CountOwned(id)))
	case !b.Welcome && len(s.env.Head.Removals) >= core.MaxRemovals:
		return core.Reject(core.Full, fmt.Sprintf("%d removed nodes are kept out", core.MaxRemovals))
	}
	if !b.Welcome {
		s.keepOut(id)
	}
	for _, ip := range s.addresses.Keys() {
		a := s.addresses.Edit(ip)
		if a.Owner == id {
			s.serve(tx, a, "", 0)
		}
		if a.Home == id {
			a.Home = ""
		}
	}
	s.sweepAddresses(tx)
	s.members.Remove(id)
	tx.Emit(core.Event{Kind: core.EventMember, Node: id})
	return core.Outcome{}
}

// RecordBeat records a heartbeat of the member that proposed cmd, with the routing gateways that it cannot reach.
func (s *State) RecordBeat(_ *core.Tx, cmd *core.Command, unreachable []string) {
	m := s.members.Edit(cmd.Origin.Node)
	m.Unreachable = slices.Sorted(slices.Values(unreachable))
	m.LastBeat = s.env.EventTime(cmd, m.LastBeat)
}
