package calls

import (
	"maps"
	"slices"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// countCalls returns the number of live calls for which match returns true.
func (s *State) countCalls(match func(*Call) bool) (n uint32) {
	s.live.Each(func(_ core.CallID, c *Call) {
		if match(c) {
			n++
		}
	})
	return n
}

// vendor reports whether any of the call's candidates belongs to the given carrier account.
func (c *Call) vendor(account string) bool {
	for i := range c.Candidates {
		if c.Candidates[i].Vendor == account {
			return true
		}
	}
	return false
}

// UsesAccount implements [ledger.Calls].
func (s *State) UsesAccount(id string) bool {
	return s.countCalls(func(c *Call) bool { return c.Account == id || c.vendor(id) }) > 0
}

// CountFrom implements [directory.Calls].
func (s *State) CountFrom(ingress string) uint32 {
	return s.countCalls(func(c *Call) bool { return c.Ingress == ingress })
}

// CountTo implements [directory.Calls].
func (s *State) CountTo(egress string) uint32 {
	return s.countCalls(func(c *Call) bool { return c.gateway() == egress })
}

// Count returns the number of live calls, and of ended calls that are still remembered.
func (s *State) Count() (live, ended int) { return s.live.Len(), s.ended.Len() }

// fundedBranch emits EventAccountFunded for each customer whose calls may have been limited by the reseller's lack of
// money.
func (s *State) fundedBranch(tx *core.Tx, agent string) {
	for _, customer := range slices.Sorted(maps.Keys(s.ix.starved[agent])) {
		for id := range s.ix.starved[agent][customer] {
			if c := s.live.Get(id); c.Granted < c.MaxLength {
				tx.Emit(core.Event{Kind: core.EventAccountFunded, ID: customer})
				break
			}
		}
	}
}

// Funded implements [ledger.Calls] and [directory.Calls]. It announces that the account has received money, so that
// nodes can try again to extend calls that had run out of funds.
func (s *State) Funded(tx *core.Tx, account string) {
	if s.ix.lastGrants[account] > 0 {
		tx.Emit(core.Event{Kind: core.EventAccountFunded, ID: account})
	}
	if len(s.ix.starved[account]) > 0 {
		s.fundedBranch(tx, account)
	}
}

// Call returns a live call.
func (s *State) Call(id core.CallID) (Call, bool) { return table.Copy(s.live, id) }

// CallFilter selects live calls. An empty field matches every call.
type CallFilter struct {
	Account string
	Ingress string
	Egress  string
	Owner   core.NodeID
	Number  string // caller or callee, normalised
}

// List returns up to limit live calls that match f and whose IDs sort after the given ID, in ID order.
func (s *State) List(f CallFilter, after core.CallID, limit int) []Call {
	var from *core.CallID
	if after != (core.CallID{}) {
		from = &after
	}
	return s.live.Page(from, table.PageSize(limit), func(c *Call) bool {
		return (f.Account == "" || c.Account == f.Account) && (f.Ingress == "" || c.Ingress == f.Ingress) &&
			(f.Egress == "" || c.gateway() == f.Egress) && (f.Owner == "" || c.Owner == f.Owner) &&
			(f.Number == "" || c.Caller == f.Number || c.Callee == f.Number)
	})
}

// EachCall calls visit for every live call, in no particular order. visit must not modify or retain its argument.
func (s *State) EachCall(visit func(*Call)) {
	s.live.Each(func(_ core.CallID, c *Call) { visit(c) })
}

// Grant returns the grant that the current reservation of a live call allows. It returns false if the call is not live.
func (s *State) Grant(id core.CallID) (Grant, bool) {
	c := s.live.Get(id)
	if c == nil {
		return Grant{}, false
	}
	return c.Grant(), true
}

// Grant returns the grant that the call's current reservation allows.
func (c *Call) Grant() Grant { return c.grant(min(c.Granted, billing.LongestQuota)) }

// Ended returns the CDR sequence number of a recently ended call. ok is false if the call has no tombstone.
func (s *State) Ended(id core.CallID) (cdr uint64, ok bool) {
	t, ok := table.Copy(s.ended, id)
	return t.CDR, ok
}
