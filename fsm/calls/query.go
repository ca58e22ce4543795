package calls

import (
	"maps"
	"slices"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/sounds"
	"tandem/fsm/table"
)

// UsesCarrier implements [ledger.Calls].
func (s *State) UsesCarrier(id string) bool { return s.ix.carriers[id] > 0 }

// CountFrom implements [directory.Calls].
func (s *State) CountFrom(mappingGateway string) uint32 { return uint32(s.ix.from[mappingGateway]) }

// CountTo implements [directory.Calls].
func (s *State) CountTo(routingGateway string) uint32 { return uint32(s.ix.to[routingGateway]) }

// CountIncoming returns the number of live calls to a DID. A range is named by its first number.
func (s *State) CountIncoming(did string) int { return s.ix.dids[did] }

// Count returns the number of live calls, and of ended calls that are still remembered.
func (s *State) Count() (live, ended int) { return s.live.Len(), s.ended.Len() }

// fundedBranch is called when a reseller has received money. It emits EventAccountFunded for the reseller's customers,
// whose calls may have been limited by the reseller's balance.
func (s *State) fundedBranch(tx *core.Tx, reseller string) {
	for _, customer := range slices.Sorted(maps.Keys(s.ix.unfunded[reseller])) {
		for id := range s.ix.unfunded[reseller][customer] {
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
	if len(s.ix.unfunded[account]) > 0 {
		s.fundedBranch(tx, account)
	}
}

// Call returns a live call.
func (s *State) Call(id core.CallID) (Call, bool) { return table.Copy(s.live, id) }

// CallFilter selects live calls. An empty field matches every call.
type CallFilter struct {
	Account        string
	MappingGateway string
	RoutingGateway string
	Owner          core.NodeID
	Number         string // caller or callee, normalised
}

// List returns up to limit live calls that match f and whose IDs sort after the given ID, in ID order.
func (s *State) List(f CallFilter, after core.CallID, limit int) []Call {
	var from *core.CallID
	if after != (core.CallID{}) {
		from = &after
	}
	return s.live.Page(from, table.PageSize(limit), func(c *Call) bool {
		return (f.Account == "" || c.Account == f.Account) && (f.MappingGateway == "" || c.MappingGateway == f.MappingGateway) &&
			(f.RoutingGateway == "" || c.gateway() == f.RoutingGateway) && (f.Owner == "" || c.Owner == f.Owner) &&
			(f.Number == "" || c.Caller == f.Number || c.Callee == f.Number)
	})
}

// IDs returns the IDs of all live calls, in no particular order. It does not read the calls' records.
func (s *State) IDs() []core.CallID {
	ids := make([]core.CallID, 0, s.live.Len())
	for _, owned := range s.ix.owned {
		ids = slices.AppendSeq(ids, maps.Keys(owned))
	}
	return ids
}

// Find returns the stored record of a live call, or nil. The caller must not modify or retain the record.
func (s *State) Find(id core.CallID) *Call { return s.live.Get(id) }

// AppendFound appends the records that [State.Find] returns for ids, and skips the calls that have ended.
func (s *State) AppendFound(found []*Call, ids []core.CallID) []*Call {
	return s.live.AppendFound(found, ids)
}

// Grant returns the talk time that the current reservation of a live call pays for. It returns false if the call is not
// live.
func (s *State) Grant(id core.CallID) (Grant, bool) {
	c := s.live.Get(id)
	if c == nil {
		return Grant{}, false
	}
	return c.Grant(), true
}

// Grant returns the talk time that the call's current reservation pays for.
func (c *Call) Grant() Grant { return c.grant(min(c.Granted, billing.LongestQuota)) }

// Ended returns the CDR sequence number of a recently ended call. It returns false if the call is not among the
// recently ended calls.
func (s *State) Ended(id core.CallID) (cdr uint64, ok bool) {
	t, ok := table.Copy(s.ended, id)
	return t.CDR, ok
}

// Sound returns the sound with the given ID and reports whether it exists.
func (s *State) Sound(id string) (sounds.Sound, bool) { return table.Copy(s.sounds, id) }

// Sounds returns up to limit sounds whose IDs sort after the given ID, in ID order.
func (s *State) Sounds(after string, limit int) []sounds.Sound {
	return table.Page(s.sounds, after, limit)
}
