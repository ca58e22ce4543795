package calls

import (
	"fmt"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/members"
)

// Move implements [members.Calls]. Each call that moves gets the next epoch. The new owner also inherits the calls
// that ended recently, because their legs may still have to be notified.
func (s *State) Move(tx *core.Tx, from core.NodeID, to *members.Member, address string) (n int) {
	for _, id := range s.ix.owned.of(from) {
		if address != "" && s.live.Get(id).ServiceAddr != address {
			continue
		}
		n++
		c := s.live.Edit(id)
		s.ix.remove(c)
		c.Alive = s.alive(c)
		c.Flags |= FlagSilent // until the new owner confirms that the call is alive
		c.Owner, c.Incarnation = to.Node, to.Incarnation
		c.Epoch++
		// If the owner history is full, keep the earliest owners and the newest owner.
		keep := c.Owners[:min(len(c.Owners), maxOwners-1)]
		c.Owners = append(slices.Clip(keep), Owner{Node: to.Node, Epoch: c.Epoch, Since: s.env.Now})
		s.ix.add(c)
		tx.Emit(core.Event{Kind: core.EventCallMoved, Call: id, Node: to.Node})
	}
	s.inheritOrphans(from, to, address)
	return n
}

// CountOwned implements [members.Calls].
func (s *State) CountOwned(n core.NodeID) int { return len(s.ix.owned[n]) }

// UsedAddresses implements [members.Calls].
func (s *State) UsedAddresses() map[string]bool {
	used := map[string]bool{}
	s.live.Each(func(_ core.CallID, c *Call) { used[c.ServiceAddr] = true })
	return used
}

// alive returns the time of a call's last proof of life (RULES.md, rule 12). A proof of life is a committed command
// about the call, or a Beat from its owner that did not list the call as silent.
func (s *State) alive(c *Call) core.Time {
	m := s.members.FindMember(c.Owner)
	if c.Flags&FlagSilent != 0 || m == nil || m.Incarnation != c.Incarnation {
		return c.Alive
	}
	if since := c.Owners[len(c.Owners)-1].Since; m.LastBeat <= since {
		return c.Alive // the beat was sent before the node owned the call
	}
	return max(c.Alive, m.LastBeat)
}

const maxCallIDs = 16 << 10 // silent calls in one Beat

// Beat is a node's heartbeat, sent every 5 s. It is proof of life for the node's calls.
type Beat struct {
	Silent []core.CallID // calls of this node whose RTP has stopped in both directions
	// Unreachable lists up to [members.MaxUnreachable] routing gateways that do not answer this node's OPTIONS
	// requests. The node's calls are routed without them.
	Unreachable []string
}

// Kind returns [core.KindBeat].
func (*Beat) Kind() core.Kind { return core.KindBeat }

// Fields implements [core.Encodable].
func (b *Beat) Fields(c *wire.Codec) {
	wire.Slice(c, &b.Silent, maxCallIDs, core.WireCallID)
	x := c.Extra()
	wire.AddSlice(&x, 1, &b.Unreachable, members.MaxUnreachable, core.WireName)
	x.End()
}

// Beat records a node's proof of life for all of its calls, except the calls that it lists as silent.
func (s *State) Beat(tx *core.Tx, cmd *core.Command, b *Beat) Result {
	m := s.members.FindMember(cmd.Origin.Node)
	if m == nil {
		return refuse(core.NotFound, fmt.Sprintf("node %q is not a member", cmd.Origin.Node))
	}
	silent := make(map[core.CallID]bool, len(b.Silent))
	for _, id := range b.Silent {
		c := s.live.Get(id)
		if c == nil || c.Owner != m.Node || c.Incarnation != m.Incarnation {
			continue
		}
		silent[id] = true
		if c.Flags&FlagSilent == 0 {
			c := s.live.Edit(id)
			c.Alive = s.alive(c) // as of the previous beat
			c.Flags |= FlagSilent
			s.ix.silent.add(m.Node, id)
		}
	}
	for _, id := range s.ix.silent.of(m.Node) {
		if !silent[id] {
			s.live.Edit(id).Flags &^= FlagSilent
			s.ix.silent.remove(m.Node, id)
		}
	}
	s.members.RecordBeat(tx, cmd, b.Unreachable)
	return Result{Count: uint64(len(silent))}
}

// CountOwnedCalls returns the number of calls in [State.OwnedCalls], in constant time.
func (s *State) CountOwnedCalls(n core.NodeID, incarnation uint64) int {
	return s.ix.served[process{n, incarnation}]
}

// OwnedCalls returns the sorted IDs of the live calls that the given incarnation of node n owns and must serve.
func (s *State) OwnedCalls(n core.NodeID, incarnation uint64) []core.CallID {
	return slices.DeleteFunc(s.ix.owned.of(n), func(id core.CallID) bool { return s.live.Get(id).Incarnation != incarnation })
}
