package members

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Removals returns the removed nodes, sorted by name.
func (s *State) Removals() []core.Removal { return slices.Clone(s.env.Head.Removals) }

// Removed reports whether a node was removed and is barred from rejoining.
func (s *State) Removed(id core.NodeID) bool {
	_, found := s.findRemoval(id)
	return found
}

func (s *State) findRemoval(id core.NodeID) (at int, found bool) {
	return slices.BinarySearchFunc(s.env.Head.Removals, id, func(r core.Removal, id core.NodeID) int { return cmp.Compare(r.Node, id) })
}

// keepOut prevents a removed node from rejoining the cluster. It copies the list of removed nodes before adding the
// node, because snapshots may still be reading the old list.
func (s *State) keepOut(id core.NodeID) {
	at, found := s.findRemoval(id)
	if !found {
		s.env.Head.Removals = slices.Insert(slices.Clone(s.env.Head.Removals), at, core.Removal{Node: id, At: s.env.Now})
	}
}

// Awaited returns the nodes that the cluster had before a restore or recovery, and that have neither returned nor been
// removed. The caller must not modify the list.
func (s *State) Awaited() []core.NodeID { return s.env.Head.Awaited }

func (s *State) stopAwaiting(id core.NodeID) {
	if at := slices.Index(s.Awaited(), id); at >= 0 {
		s.env.Head.Awaited = slices.Concat(s.Awaited()[:at], s.Awaited()[at+1:])
	}
}

// AdmitMember allows a removed node to rejoin the cluster.
type AdmitMember struct{ Node core.NodeID }

// Kind returns [core.KindAdmitMember].
func (*AdmitMember) Kind() core.Kind { return core.KindAdmitMember }

// Fields implements [core.Encodable].
func (b *AdmitMember) Fields(c *wire.Codec) {
	core.WireNode(c, &b.Node)
	c.Extra().End()
}

// AdmitMember allows a removed node to rejoin. It returns NotFound if the node was not removed.
func (s *State) AdmitMember(tx *core.Tx, id core.NodeID) core.Outcome {
	at, found := s.findRemoval(id)
	if !found {
		return core.Reject(core.NotFound, fmt.Sprintf("node %q was not removed", id))
	}
	s.env.Head.Removals = slices.Delete(slices.Clone(s.env.Head.Removals), at, at+1)
	tx.Emit(core.Event{Kind: core.EventMember, Node: id})
	return core.Outcome{}
}
