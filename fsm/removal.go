package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/cluster/wire"
)

// maxRemovals is the maximum number of removed node names that the state records.
const maxRemovals = 1000

// Removal records a node that was removed from the cluster. The node's certificate is still valid and its disk could be
// in anyone's hands, so its name is barred until an operator admits it again.
type Removal struct {
	Node NodeID
	At   Time
}

// AdmitMember allows a removed node to rejoin the cluster.
type AdmitMember struct{ Node NodeID }

// Removals returns the removed nodes, sorted by name.
func (s *State) Removals() []Removal { return slices.Clone(s.head.Removals) }

// Removed reports whether a node was removed and is barred from rejoining.
func (s *State) Removed(id NodeID) bool {
	_, found := s.findRemoval(id)
	return found
}

func (s *State) findRemoval(id NodeID) (at int, found bool) {
	return slices.BinarySearchFunc(s.head.Removals, id, func(r Removal, id NodeID) int { return cmp.Compare(r.Node, id) })
}

// keepOut records the removal of a node. It replaces the list instead of modifying it in place, because views share the
// list.
func (s *State) keepOut(id NodeID) {
	at, found := s.findRemoval(id)
	if !found {
		s.head.Removals = slices.Insert(slices.Clone(s.head.Removals), at, Removal{Node: id, At: s.now})
	}
}

// admitMember allows a removed node to rejoin. It returns NotFound if the node was not removed.
func (s *State) admitMember(id NodeID) Result {
	at, found := s.findRemoval(id)
	if !found {
		return refuse(NotFound, fmt.Sprintf("node %q was not removed", id))
	}
	s.head.Removals = slices.Delete(slices.Clone(s.head.Removals), at, at+1)
	s.event(Event{Kind: EventMember, Node: id})
	return Result{}
}

// forbidden returns the reason why the originating node may not issue cmd, or "" if it may. A removed node may issue no
// commands, and a node may not announce another node. A witness only stores and votes, so it may issue only NodeUp,
// NodeDown and Tick.
func (s *State) forbidden(cmd *Command) string {
	from := cmd.Origin.Node
	if from == "" {
		return ""
	}
	if s.Removed(from) {
		return fmt.Sprintf("node %s was removed from the cluster", from)
	}
	if up, ok := cmd.Body.(*NodeUp); ok {
		if up.Node != from {
			return fmt.Sprintf("node %s announces node %s", from, up.Node)
		}
		return ""
	}
	if m := s.members.get(from); m != nil && m.Witness {
		switch cmd.Body.(type) {
		case *NodeDown, *Tick:
		default:
			return fmt.Sprintf("node %s is a witness: it votes and stores, and changes nothing", from)
		}
	}
	return ""
}

func (r *Removal) fields(c *wire.Codec) {
	node(c, &r.Node)
	wire.Int(c, &r.At)
	c.Extra().End()
}

func (b *AdmitMember) fields(c *wire.Codec) {
	node(c, &b.Node)
	c.Extra().End()
}

// Kind returns [KindAdmitMember].
func (*AdmitMember) Kind() Kind { return KindAdmitMember }
