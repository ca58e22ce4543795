package fsm

import (
	"cmp"
	"fmt"

	"tandem/fsm/schema"
)

// All accounts share the size limits of the state, the audit trail and the list of payments. These limits keep a single
// reseller from exhausting them.
const (
	defaultAgentChanges = 1000      // changes per day
	maxBranchRateRows   = 1_000_000 // summed over all versions of all rate tables in the branch
)

// maxBranchRecords is the number of records of each kind at which a reseller may no longer create more in its branch.
var maxBranchRecords = map[SubjectKind]int{SubjectAccount: maxCustomers, SubjectPhone: 10_000, SubjectMapping: 500, SubjectRateTable: 50}

var changeCount = schema.Count("changes")

// agentLimit describes the limit that keeps a reseller from changing or creating a record. It returns "" if no limit is
// reached.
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

// branchRateRows counts the rows in all versions of all rate tables in the branch of the topmost reseller above agent,
// or of agent itself if there is none.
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
