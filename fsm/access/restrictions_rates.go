package access

import (
	"fmt"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
)

// CheckRateLock returns [core.Conflict] if the operator or a reseller locks a row in a rate table that a reseller below it
// owns. The owner could change the row, import other rates or assign another table, so the lock would protect nobody.
func (s *State) CheckRateLock(by string, do core.Body) core.Outcome {
	if b, ok := do.(*rates.SetRate); ok && b.Row.Kind == rates.KindLocked && !b.Close {
		if t := s.rates.FindRateTable(b.Table); t != nil && s.outranks(by, t.Reseller) {
			return core.Reject(core.Conflict, fmt.Sprintf("rate table %q belongs to reseller %q, which could remove the lock: "+
				"set block_callee on the account of the reseller or of its customer instead", t.ID, t.Reseller))
		}
	}
	return core.Outcome{}
}

// lockedFromAbove reports whether a record uses a rate table with locked rows that a reseller cannot change, and that
// would stop applying if the record got another table.
func (s *State) lockedFromAbove(reseller string, record core.Record) bool {
	var table string
	switch r := record.(type) {
	case *ledger.Account:
		table = r.RateTable
	case *directory.MappingGateway:
		table = r.RateTable
	case *directory.Phone:
		table = r.RateTable
	}
	if !s.rates.TableHasLocks(table) || !s.outranks(s.rates.FindRateTable(table).Reseller, reseller) {
		return false
	}
	for a := s.ledger.FindAccount(reseller); a != nil; a = s.ledger.FindAccount(a.Reseller) {
		if a.Resells() && a.RateTable == table {
			return false
		}
	}
	return true
}
