package fsm

import (
	"cmp"
	"fmt"

	"tandem/fsm/schema"
)

// The bounds of the state, the audit trail and the list of payments are shared by everybody.
// These keep one reseller from using them up.
const (
	defaultAgentChanges = 1000      // a day
	maxBranchRateRows   = 1_000_000 // in all versions of all tables
)

// maxBranchRecords is how many records of a kind a reseller may bring its branch to.
var maxBranchRecords = map[SubjectKind]int{SubjectAccount: maxCustomers, SubjectPhone: 10_000, SubjectMapping: 500, SubjectRateTable: 50}

var changeCount = schema.Count("changes")

// agentLimit names the limit that keeps a reseller from changing or creating a record, or "".
func (s *State) agentLimit(agent string, about Subject) string {
	if a := s.accounts.get(agent); a.ChangesDay == s.day() && a.Changes >= cmp.Or(a.AgentChanges, defaultAgentChanges) {
		return fmt.Sprintf("%d changes today; the provider can raise agent_changes", a.Changes)
	}
	most, bounded := maxBranchRecords[about.Kind]
	if !bounded || s.Record(about) != nil {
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

func (s *State) countChange(agent string) {
	a := s.accounts.edit(agent)
	if a.ChangesDay != s.day() {
		a.ChangesDay, a.Changes = s.day(), 0
	}
	a.Changes++
}

// branchRateRows counts the rows of all tables under the highest reseller of an agent's branch.
func (s *State) branchRateRows(agent string) (rows int) {
	for above := range s.agentsOf(s.accounts.get(agent)) {
		if above.Resells() {
			agent = above.ID
		}
	}
	s.versions.each(func(k versionKey, v *rateVersion) {
		if s.InBranch(agent, s.prices.get(k.Table).Agent) {
			rows += int(v.Rows)
		}
	})
	return rows
}
