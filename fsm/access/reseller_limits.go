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

// resellerLimit checks whether a reseller has reached a limit on creating records. It returns an error message
// that names the limit, or "" if no limit has been reached.
func (s *State) resellerLimit(reseller string, about core.Subject) string {
	most, bounded := maxBranchRecords[about.Kind]
	if !bounded || s.env.Record(about) != nil {
		return ""
	}
	n, devices := 0, 0
	for at := range s.branch(s.ledger.TenantOf(reseller).Branch) {
		if at.Kind == about.Kind {
			n++
		}
		if isDevice(at) {
			devices++
		}
	}
	if n >= most {
		return fmt.Sprintf("the reseller has reached the limit of %d %ss, which it shares with its sub-resellers", n, about.Kind)
	}
	if isDevice(about) {
		return s.deviceLimit(reseller, devices)
	}
	return ""
}

func isDevice(about core.Subject) bool {
	return about.Kind == core.SubjectPhone || about.Kind == core.SubjectMapping
}

// deviceLimit returns why a reseller whose branch has the given number of devices may not add a device now, or "". The first
// emergency call of a device is never rejected, so each new device is one more call that the operator may have to pay for.
func (s *State) deviceLimit(reseller string, devices int) string {
	allowance := int(s.env.Params.EmergencyCalls)
	for a := s.ledger.FindAccount(reseller); a != nil; a = s.ledger.FindAccount(a.Reseller) {
		switch money, limited := s.ledger.Spendable(a); {
		case !a.Resells():
		case s.calls.EmergencyAllowanceUsed(a.ID):
			return "the allowance of emergency calls is used up: add the device when these calls have ended"
		case devices >= allowance && (limited && money <= 0 || a.Locked || a.Overdue || a.Expired(s.env.Now)):
			return fmt.Sprintf("a reseller that is locked or has no money can create at most %d phones and gateways: top up the account, or ask the provider", allowance)
		}
	}
	return ""
}

// BranchRateRows implements [rates.Resellers]. It counts the rate rows of the whole reseller hierarchy that contains
// the given account. The hierarchy consists of the topmost reseller and all accounts below it. All versions of their
// rate tables count.
func (s *State) BranchRateRows(reseller string) int {
	reseller = s.ledger.TenantOf(reseller).Branch
	return s.rates.RowsOwnedBy(func(owner string) bool { return s.ledger.InBranch(reseller, owner) })
}
