package access

import (
	"cmp"
	"fmt"

	"tandem/fsm/core"
)

const defaultAgentChanges = 1000 // changes per day

// maxBranchRecords is the number of records of each kind at which a reseller may no longer create more in its branch.
var maxBranchRecords = map[core.SubjectKind]int{
	core.SubjectAccount: maxCustomers, core.SubjectPhone: 10_000, core.SubjectMapping: 500, core.SubjectRateTable: 50,
}

// agentLimit describes the limit that keeps a reseller from changing or creating a record. It returns "" if no limit is
// reached.
func (s *State) agentLimit(agent string, about core.Subject) string {
	if a := s.ledger.FindAccount(agent); a.ChangesDay == s.env.Today() && a.Changes >= cmp.Or(a.AgentChanges, defaultAgentChanges) {
		return fmt.Sprintf("%d changes today; the provider can raise agent_changes", a.Changes)
	}
	most, bounded := maxBranchRecords[about.Kind]
	if !bounded || s.env.Record(about) != nil {
		return ""
	}
	n := 0
	for at := range s.branch(agent) {
		if at.Kind == about.Kind {
			n++
		}
	}
	if n >= most {
		return fmt.Sprintf("%d %ss in its branch", n, about.Kind)
	}
	return ""
}

// CountChange counts a change that a reseller has made toward its daily limit of changes.
func (s *State) CountChange(tx *core.Tx, agent string) {
	a := s.ledger.EditAccount(tx, agent)
	if a.ChangesDay != s.env.Today() {
		a.ChangesDay, a.Changes = s.env.Today(), 0
	}
	a.Changes++
}

// BranchRateRows implements [rates.Resellers]. It counts the rows in all versions of all rate tables in the branch of
// the topmost reseller above agent, or of agent itself if there is none.
func (s *State) BranchRateRows(agent string) int {
	for above := range s.ledger.AgentsOf(s.ledger.FindAccount(agent)) {
		if above.Resells() {
			agent = above.ID
		}
	}
	return s.rates.RowsOwnedBy(func(owner string) bool { return s.ledger.InBranch(agent, owner) })
}
