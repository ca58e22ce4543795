// Package members owns the nodes of the cluster and their service addresses. It decides when a node counts as dead,
// which node takes over from it, and who serves each address.
//
// It does not know what a call is: it moves calls through the [Calls] interface. Package fsm applies its commands, such
// as [NodeUp], [NodeDown] and [HandOver], and other packages read it through [State].
package members

import (
	"cmp"
	"fmt"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// State holds the members and service addresses.
type State struct {
	env *core.Env

	members   table.Table[core.NodeID, Member]
	addresses table.Table[string, Address]
	calls     Calls
}

// Calls is the interface through which package members reaches the live calls. They belong to package calls, which this
// package may not import.
type Calls interface {
	// CountOwned returns the number of live calls that a node owns.
	CountOwned(core.NodeID) int
	// UsedAddresses returns the set of service addresses that carry live calls.
	UsedAddresses() map[string]bool
	// Move gives a node's calls on one service address to another member, or all its calls if the address is empty.
	// It returns the number of calls that moved.
	Move(tx *core.Tx, from core.NodeID, to *Member, address string) int
}

// New returns an empty state and adds its tables to env.
func New(env *core.Env) *State {
	s := &State{env: env}
	s.members = table.Add(&env.Tables, table.Shape[core.NodeID, Member]{
		Kind: core.RecordMember, Value: (*Member).Fields, Order: cmp.Compare[core.NodeID],
		Key: func(n *core.NodeID, c *wire.Codec) { core.WireNode(c, n) },
	})
	s.addresses = table.Add(&env.Tables, core.ByName(core.RecordAddress, (*Address).Fields))
	return s
}

// Connect sets the interface through which this package looks up live calls. It must be called before any other method.
func (s *State) Connect(calls Calls) { s.calls = calls }

// Verify checks the loaded records for faults that would make a command panic.
func (s *State) Verify() error {
	for _, ip := range s.addresses.Keys() {
		if stored := s.addresses.Get(ip).IP; stored != ip {
			return fmt.Errorf("the stored data is inconsistent: service address %s is stored as %s", stored, ip)
		}
	}
	return nil
}

// Check verifies that each service address has either no owner or an owner that is a member in its current incarnation.
// The error wraps [core.ErrInvariant].
func (s *State) Check() error {
	first := ""
	s.addresses.Each(func(ip string, a *Address) {
		m := s.members.Get(a.Owner)
		if a.Owner != "" && (m == nil || m.Incarnation != a.Incarnation) {
			first = core.MinNonEmpty(first, fmt.Sprintf("address %s is served by %s#%d, which does not exist", ip, a.Owner, a.Incarnation))
		}
	})
	return core.InvariantError(first)
}
