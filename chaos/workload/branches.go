package workload

import (
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
)

// changeBranch begins a branch, and meets a successor that an operator has overruled. Neither may disturb a call.
func (g *Generator) changeBranch(s *fsm.State) []core.Body {
	if s.Level() < core.KindBeginBranch.Level() {
		return nil
	}
	const successor = 1
	if len(s.Standing().Overruled) == 0 {
		return g.authored(s, "", &fsm.ResumeDuties{Duties: core.AllDuties, Successor: successor})
	}
	return []core.Body{
		&fsm.BeginBranch{ID: core.BranchID(g.rng.Uint64() | 2), Parent: s.Branches().Current().ID, Cause: core.BranchRecovery},
		&fsm.StandDown{Successor: successor}, &fsm.ResumeDuties{Duties: core.AllDuties},
	}
}

// adoptCall books a call of another branch twice.
func (g *Generator) adoptCall(s *fsm.State) []core.Body {
	a := s.Ledger.FindAccount(g.customer())
	if a == nil || s.Level() < core.KindAdoptCall.Level() {
		return nil
	}
	length := g.seconds(20) + time.Second
	r := calls.CDR{
		Mode: cdrs.ModeExternal, Account: a.ID, Currency: a.Currency, Caller: Caller(1), Callee: g.orderedCallee(),
		Started: s.At().Add(-length), Answered: s.At().Add(-length), Ended: s.At(), Duration: length, Reason: core.EndNormal,
		Rate: billing.Rate{Price: 500_000_000, First: 1, Next: 1},
	}
	r.Call[0], r.Fee = byte(g.unique()), r.Rate.Cost(length)
	return []core.Body{&calls.AdoptCall{Theirs: r}, &calls.AdoptCall{Theirs: r}}
}
