package access

import (
	"fmt"

	"tandem/fsm/core"
)

// maxSettingBytes is the maximum encoded size of a setting that a reseller changes. It is enough for about 250
// prefixes. This limit and the limit on the number of records (maxBranchRecords) keep a reseller from using too much
// memory on the nodes.
const maxSettingBytes = 2048

// maxRechecked limits how many records may use an account or rate table whose owner, currency or type a reseller changes.
// Apply must check each of those records again.
const maxRechecked = 1000

// maxBranchRecords limits, for each kind of record, how many records a reseller and the accounts below it may have. At
// the limit, the reseller cannot create more.
var maxBranchRecords = map[core.SubjectKind]int{
	core.SubjectAccount: maxCustomers, core.SubjectPhone: 10_000, core.SubjectMapping: 500, core.SubjectRateTable: 50,
	core.SubjectUser: 2000, core.SubjectReportSchedule: 4,
}

// agentLimit checks whether a reseller has reached a limit on creating records. It returns an error message
// that names the limit, or "" if no limit has been reached.
func (s *State) agentLimit(agent string, about core.Subject) string {
	most, bounded := maxBranchRecords[about.Kind]
	if !bounded || s.env.Record(about) != nil {
		return ""
	}
	n := 0
	for at := range s.branch(s.ledger.TenantOf(agent).Branch) {
		if at.Kind == about.Kind {
			n++
		}
	}
	if n >= most {
		return fmt.Sprintf("the reseller has reached the limit of %d %ss, which it shares with its sub-resellers", n, about.Kind)
	}
	return ""
}

// BranchRateRows implements [rates.Resellers]. It counts the rate rows of the whole reseller hierarchy that contains
// the given account. The hierarchy consists of the topmost reseller and all accounts below it. All versions of their
// rate tables count.
func (s *State) BranchRateRows(agent string) int {
	agent = s.ledger.TenantOf(agent).Branch
	return s.rates.RowsOwnedBy(func(owner string) bool { return s.ledger.InBranch(agent, owner) })
}
