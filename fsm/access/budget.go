package access

import (
	"cmp"
	"fmt"

	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// The daily budget limits what a tenant adds to the audit trail and to the ledger, which the nodes keep permanently.
const (
	defaultDailyChanges = 1000
	changeBytes         = 4 << 10 // a change counts once more for each 4 kB in its audit entry
)

// CheckBudget returns [core.Full] if an account or its branch has used up today's budget of changes. The operator, whose
// account is "", has no limit.
func (s *State) CheckBudget(account string) core.Outcome {
	a := s.ledger.FindAccount(account)
	if a == nil {
		return core.Outcome{}
	}
	top := s.ledger.FindAccount(s.ledger.TenantOf(account).Branch)
	own, shared := uint64(cmp.Or(a.ResellerChanges, defaultDailyChanges)), ledger.BranchFactor*uint64(cmp.Or(top.ResellerChanges, defaultDailyChanges))
	const reached = "the daily limit of %d changes has been reached; ask the provider to raise reseller_changes"
	switch today := s.env.Today(); {
	case a.ChangesDay == today && uint64(a.Changes) >= own:
		return core.Reject(core.Full, fmt.Sprintf(reached, own))
	case top.ChangesDay == today && uint64(top.BranchChanges) >= shared:
		return core.Reject(core.Full, fmt.Sprintf(reached, shared))
	}
	return core.Outcome{}
}

// CountChange counts a change that stores size bytes against the daily budgets of an account and of its branch.
func (s *State) CountChange(tx *core.Tx, account string, size int) {
	if s.ledger.FindAccount(account) == nil {
		return
	}
	today := func(id string) *ledger.Account {
		a := s.ledger.EditAccount(tx, id)
		if a.ChangesDay != s.env.Today() {
			a.ChangesDay, a.Changes, a.BranchChanges = s.env.Today(), 0, 0
		}
		return a
	}
	n := uint32(1 + size/changeBytes)
	today(account).Changes += n
	today(s.ledger.TenantOf(account).Branch).BranchChanges += n
}

// CheckActive returns [core.Forbidden] if a reseller is locked or has expired, and therefore may change nothing.
func (s *State) CheckActive(reseller string) core.Outcome {
	if a := s.ledger.FindAccount(reseller); a != nil && (a.Locked || a.Expired(s.env.Now)) {
		return core.Reject(core.Forbidden, "the reseller's account is locked or has expired")
	}
	return core.Outcome{}
}
