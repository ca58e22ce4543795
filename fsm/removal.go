package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/cluster/wire"
)

// maxRemovals bounds the names that are kept out.
const maxRemovals = 1000

// Removal is the name of a node that was taken out of the cluster. Its certificate
// is as good as before, and its disk may be in anybody's hands: so the name is kept
// out until an operator lets it in again.
type Removal struct {
	Node NodeID
	At   Time
}

// AdmitMember lets a removed node come back.
type AdmitMember struct{ Node NodeID }

// Removals returns the nodes that were removed, by name.
func (s *State) Removals() []Removal { return slices.Clone(s.head.Removals) }

// Removed says whether a node was removed and may not come back.
func (s *State) Removed(id NodeID) bool {
	_, found := s.findRemoval(id)
	return found
}

func (s *State) findRemoval(id NodeID) (at int, found bool) {
	return slices.BinarySearchFunc(s.head.Removals, id, func(r Removal, id NodeID) int { return cmp.Compare(r.Node, id) })
}

// keepOut notes a removal. The list is replaced, never changed in place: views share it.
func (s *State) keepOut(id NodeID) {
	at, found := s.findRemoval(id)
	if !found {
		s.head.Removals = slices.Insert(slices.Clone(s.head.Removals), at, Removal{Node: id, At: s.now})
	}
}

// admitMember lets a removed node's name in again.
func (s *State) admitMember(id NodeID) Result {
	at, found := s.findRemoval(id)
	if !found {
		return refuse(NotFound, fmt.Sprintf("node %q was not removed", id))
	}
	s.head.Removals = slices.Delete(slices.Clone(s.head.Removals), at, at+1)
	s.event(Event{Kind: EventMember, Node: id})
	return Result{}
}

// forbidden says why a node may not ask for something, whatever it is: it was
// removed, or it is a witness, which stores and votes and wants nothing for itself.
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
