package members

import (
	"fmt"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// replaceableAfter is how long a node must have been down before its service addresses may be assigned to another home
// node. A node therefore keeps its addresses across a restart.
const replaceableAfter = 30 * time.Second

// claimed reports whether a service address is still reserved for its home node, which is the node whose configuration
// lists the address. It stays reserved while that node is up, and for a short time afterwards in case the node is
// restarting.
func (s *State) claimed(a *Address) bool {
	home := s.members.Get(a.Home)
	return home != nil && !a.Assigned && (home.Up || s.env.Now.Sub(home.Since) < replaceableAfter)
}

// SetHome assigns a service address to another home node, which is the node that normally serves it. If Node is empty,
// the address is retired.
type SetHome struct {
	IP   string
	Node core.NodeID
}

// Kind returns [core.KindSetHome].
func (*SetHome) Kind() core.Kind { return core.KindSetHome }

// Fields implements [core.Encodable].
func (b *SetHome) Fields(c *wire.Codec) {
	core.WireName(c, &b.IP)
	core.WireNode(c, &b.Node)
	c.Extra().End()
}

// SetHome changes the home node of a service address or retires the address. It returns Conflict if a running node has
// the address in its configuration, or if an address that is to be retired still carries calls.
func (s *State) SetHome(tx *core.Tx, b *SetHome) core.Outcome {
	a, to := s.addresses.Get(b.IP), s.members.Get(b.Node)
	conflict := func(format string, args ...any) core.Outcome {
		return core.Reject(core.Conflict, fmt.Sprintf(format, args...))
	}
	switch {
	case a == nil:
		return core.Reject(core.NotFound, fmt.Sprintf("service address %q not found", b.IP))
	case b.Node != "" && to == nil:
		return core.Reject(core.NotFound, fmt.Sprintf("node %q is not a member", b.Node))
	case b.Node != "" && a.Home == b.Node:
		return core.Outcome{}
	case s.claimed(a):
		return conflict("address %s is in the configuration of node %s, which is up or was up less than %v ago: "+
			"remove the address from that file and restart the node", a.IP, a.Home, replaceableAfter)
	case b.Node == "" && s.usedAddresses()[a.IP]:
		return conflict("address %s still carries calls: send customers to another address, and try again when the calls have ended", a.IP)
	case b.Node == "":
		s.addresses.Remove(b.IP)
		tx.Emit(core.Event{Kind: core.EventAddress, ID: b.IP})
		return core.Outcome{}
	case to.Witness || !to.Up:
		return conflict("node %s is down or is a witness: choose a node that takes calls", b.Node)
	case a.Move == MoveReinvite:
		return conflict("address %s is a host's own address and cannot move: retire it instead", a.IP)
	}
	for _, ip := range s.Together(b.IP) {
		a = s.addresses.Edit(ip)
		a.Home, a.Assigned = b.Node, true
		if a.Owner == "" {
			s.serve(tx, a, to.Node, to.Incarnation)
		}
	}
	return core.Outcome{}
}
