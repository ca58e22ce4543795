package fsm

import (
	"fmt"
	"slices"
	"time"

	"tandem/chaos/plant"
)

// nodeUp records the start of a node's process, which also implies the death of its previous process (RULES.md, rule
// 14). The previous incarnation's commands are fenced, and its calls and addresses get a new epoch.
func (s *State) nodeUp(b *NodeUp) Result {
	if b.Node == "" || b.Incarnation == 0 {
		return refuse(Invalid, "node, incarnation: needed")
	}
	m := s.members.get(b.Node)
	switch {
	case m == nil && s.members.len() >= maxMembers:
		return refuse(Full, fmt.Sprintf("%d members", maxMembers))
	case m != nil && m.Witness && !b.Witness:
		return refuse(Conflict, fmt.Sprintf("node %s is a witness: it is removed and admitted again before it may be more", b.Node))
	case b.Level < s.head.Level:
		return refuse(Unsupported, fmt.Sprintf("feature level %d is in force, node %s knows %d", s.head.Level, b.Node, b.Level))
	case m != nil && m.Incarnation == b.Incarnation && m.Up:
		return Result{} // duplicate announcement
	case m != nil && m.Incarnation >= b.Incarnation:
		return refuse(StaleCommand, fmt.Sprintf("node %s has had incarnation %d", b.Node, m.Incarnation))
	}
	if r := s.checkAddresses(b); r.Code != OK {
		return r
	}
	n := Member{
		Node: b.Node, Incarnation: b.Incarnation, Up: true, Witness: b.Witness, Level: b.Level,
		Version: b.Version, Addresses: b.Addresses, Since: s.now, LastBeat: s.now, Low: 1, Joined: s.now,
	}
	if m != nil {
		s.forget(m, m.Low+maxResults)
		n.Joined = m.Joined
	}
	s.move(b.Node, &n, all)
	s.inheritOrphans(b.Node, &n, "")
	s.members.put(b.Node, n)
	s.event(Event{Kind: EventMember, Node: b.Node})
	s.configure(b)
	s.failOver()
	return Result{}
}

// nodeDown declares an incarnation dead and moves its calls and addresses to a surviving node. It returns Conflict if
// the process is not known to have exited and there are too few fencing votes.
func (s *State) nodeDown(b *NodeDown) Result {
	m := s.members.get(b.Node)
	if m == nil {
		return refuse(NotFound, fmt.Sprintf("node %q is not a member", b.Node))
	}
	if m.Incarnation != b.Incarnation || !m.Up {
		return Result{} // refers to an older process, or is a duplicate
	}
	if need, got := s.votesNeeded(m), s.votes(b); !b.Exited && got < need {
		return refuse(Conflict, fmt.Sprintf("%d of %d fencing votes that node %s, incarnation %d is silent", got, need, b.Node, b.Incarnation))
	}
	s.forget(m, m.Low+maxResults)
	m = s.members.edit(b.Node)
	m.Up, m.Since = false, s.now
	s.event(Event{Kind: EventMember, Node: b.Node})
	for _, ip := range s.addressesOf(b.Node) {
		if s.addresses.get(ip).Move == MoveReinvite { // no other node can serve this address
			s.serve(s.addresses.edit(ip), "", 0)
		}
	}
	s.failOver()
	return Result{}
}

// failOver moves the calls and addresses of dead nodes to surviving nodes. Everything from one node goes to the same
// survivor, because the calls on one service address cannot be split between nodes. If there is no survivor, the move
// happens when the next node comes up.
func (s *State) failOver() {
	for _, id := range s.members.keys() {
		m := s.members.get(id)
		if m.Up {
			continue
		}
		target := s.target()
		if target == nil {
			return
		}
		for _, ip := range s.addressesOf(id) {
			s.serve(s.addresses.edit(ip), target.Node, target.Incarnation)
		}
		s.move(id, target, all)
		s.inheritOrphans(id, target, "")
	}
	s.sweepAddresses()
}

// strictFor is how long after the cluster grows a death needs fencing votes from all members that are up. During that
// time, a node that has not heard of the new member may still renew its lease with the old, smaller majority.
const strictFor = 10 * time.Second

// votesNeeded returns the number of fencing votes needed to declare a node dead. Once that many other members have
// stopped answering the node, the node and the remaining members are fewer than a majority and cannot renew its lease.
func (s *State) votesNeeded(dead *Member) int {
	if plant.On(plant.NoFencingVote) {
		return 0
	}
	most := (s.members.len()-1)/2 + 1
	var grown Time
	up := 0
	s.members.each(func(id NodeID, m *Member) {
		grown = max(grown, m.Joined)
		if m.Up && id != dead.Node {
			up++
		}
	})
	if s.now.Sub(grown) < strictFor {
		return max(most, up)
	}
	return most
}

// votes counts the valid fencing votes in b. A vote is valid if it comes from the current incarnation of another member
// that is up.
func (s *State) votes(b *NodeDown) int {
	from := map[NodeID]bool{}
	for _, p := range b.FencingVotes {
		m := s.members.get(p.Node)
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
	for _, id := range s.members.keys() {
		m := s.members.get(id)
		switch {
		case !m.Up || m.Witness:
		case best == nil, best.Draining && !m.Draining,
			best.Draining == m.Draining && len(s.ix.owned[id]) < len(s.ix.owned[best.Node]):
			best = m
		}
	}
	return best
}

func all(*Call) bool { return true }

// move reassigns the selected calls of node from to another node, or to the same node's next incarnation, under a new
// epoch. It returns the number of calls moved.
func (s *State) move(from NodeID, to *Member, which func(*Call) bool) (n int) {
	for _, id := range s.ix.owned.of(from) {
		if !which(s.calls.get(id)) {
			continue
		}
		n++
		c := s.calls.edit(id)
		s.ix.remove(c)
		c.Alive = s.alive(c)
		c.Flags |= FlagSilent // until the new owner confirms that the call is alive
		c.Owner, c.Incarnation = to.Node, to.Incarnation
		c.Epoch++
		// If the owner history is full, keep the earliest owners and the newest owner.
		keep := c.Owners[:min(len(c.Owners), maxOwners-1)]
		c.Owners = append(slices.Clip(keep), Owner{Node: to.Node, Epoch: c.Epoch, Since: s.now})
		s.ix.add(c)
		s.event(Event{Kind: EventCallMoved, Call: id, Node: to.Node})
	}
	return n
}

// setDrain starts or stops draining a node.
func (s *State) setDrain(b *SetDrain) Result {
	m := s.members.edit(b.Node)
	if m == nil {
		return refuse(NotFound, fmt.Sprintf("node %q is not a member", b.Node))
	}
	m.Draining, m.DrainBy, m.DrainReason = b.On, "", ""
	if b.On {
		m.DrainBy, m.DrainReason = b.By, b.Reason
	}
	s.event(Event{Kind: EventMember, Node: b.Node})
	return Result{}
}

// removeMember removes a node from the cluster. It returns Conflict if the node is up or still owns calls.
func (s *State) removeMember(b *RemoveMember) Result {
	id := b.Node
	m := s.members.get(id)
	switch {
	case m == nil:
		return refuse(NotFound, fmt.Sprintf("node %q is not a member", id))
	case m.Up:
		return refuse(Conflict, fmt.Sprintf("node %s is up", id))
	case len(s.ix.owned[id]) > 0:
		return refuse(Conflict, fmt.Sprintf("node %s owns %d calls", id, len(s.ix.owned[id])))
	case !b.Welcome && len(s.head.Removals) >= maxRemovals:
		return refuse(Full, fmt.Sprintf("%d removed nodes are kept out", maxRemovals))
	}
	if !b.Welcome {
		s.keepOut(id)
	}
	for _, ip := range s.addresses.keys() {
		a := s.addresses.edit(ip)
		if a.Owner == id {
			s.serve(a, "", 0)
		}
		if a.Home == id {
			a.Home = ""
		}
	}
	s.sweepAddresses()
	s.members.remove(id)
	s.event(Event{Kind: EventMember, Node: id})
	return Result{}
}

// alive returns the time of a call's last proof of life (RULES.md, rule 12). A proof of life is a committed command
// about the call, or a Beat from its owner that did not list the call as silent.
func (s *State) alive(c *Call) Time {
	m := s.members.get(c.Owner)
	if c.Flags&FlagSilent != 0 || m == nil || m.Incarnation != c.Incarnation {
		return c.Alive
	}
	if since := c.Owners[len(c.Owners)-1].Since; m.LastBeat <= since {
		return c.Alive // the beat was sent before the node owned the call
	}
	return max(c.Alive, m.LastBeat)
}

// beat records a node's proof of life for all of its calls, except the calls that it lists as silent.
func (s *State) beat(cmd *Command, b *Beat) Result {
	m := s.members.edit(cmd.Origin.Node)
	if m == nil {
		return refuse(NotFound, fmt.Sprintf("node %q is not a member", cmd.Origin.Node))
	}
	silent := make(map[CallID]bool, len(b.Silent))
	for _, id := range b.Silent {
		c := s.calls.get(id)
		if c == nil || c.Owner != m.Node || c.Incarnation != m.Incarnation {
			continue
		}
		silent[id] = true
		if c.Flags&FlagSilent == 0 {
			c := s.calls.edit(id)
			c.Alive = s.alive(c) // as of the previous beat
			c.Flags |= FlagSilent
			s.ix.silent.add(m.Node, id)
		}
	}
	for _, id := range s.ix.silent.of(m.Node) {
		if !silent[id] {
			s.calls.edit(id).Flags &^= FlagSilent
			s.ix.silent.remove(m.Node, id)
		}
	}
	m.Unreachable = slices.Sorted(slices.Values(b.Unreachable))
	m.LastBeat = s.eventTime(cmd, m.LastBeat)
	return Result{Count: uint64(len(silent))}
}

// raiseLevel activates a feature level, provided that all members support it.
func (s *State) raiseLevel(b *RaiseFeatureLevel) Result {
	if b.Level < s.head.Level {
		return refuse(Conflict, fmt.Sprintf("feature level %d is in force and cannot fall", s.head.Level))
	}
	for _, id := range s.members.keys() {
		if m := s.members.get(id); m.Level < b.Level {
			return refuse(Conflict, fmt.Sprintf("node %s knows feature level %d", id, m.Level))
		}
	}
	// This check must come after the check of the members, because its result depends on the binary and replicas may
	// run different binaries.
	if b.Level > s.supported {
		return refuse(Unsupported, fmt.Sprintf("feature level %d: this program knows %d", b.Level, s.supported))
	}
	s.head.Level = b.Level
	return Result{}
}
