package checks

import (
	"cmp"
	"slices"
	"strings"

	"tandem/fsm"
	"tandem/node/notify/alarm"
)

// BranchOf returns the top-level account to which the subject of a built-in check belongs, or "" if the check is not
// about accounts or phones.
func BranchOf(s *fsm.State, kind alarm.Kind, subject string) string {
	var account string
	switch kind {
	case alarm.Fraud, alarm.Balance, alarm.Emergency:
		account, _, _ = strings.Cut(subject, "/")
	case alarm.Phone:
		p, _ := s.Directory.Phone(subject)
		account = p.Account
	}
	return s.Ledger.TenantOf(account).Branch
}

// shortened cuts a list of alarms to the given length by dropping the least severe alarms. Among equally severe alarms
// the tenants take turns, so that one tenant cannot hide the alarms about the others.
func shortened(s *fsm.State, kind alarm.Kind, found []alarm.Alarm, most int) []alarm.Alarm {
	if len(found) <= most {
		return found
	}
	slices.SortFunc(found, func(a, b alarm.Alarm) int {
		return cmp.Or(cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.Subject, b.Subject))
	})
	count, turn := map[string]int{}, map[string]int{}
	for _, a := range found {
		branch := BranchOf(s, kind, a.Subject)
		count[branch]++
		turn[a.Subject] = count[branch]
	}
	slices.SortStableFunc(found, func(a, b alarm.Alarm) int {
		return cmp.Or(cmp.Compare(a.Severity, b.Severity), turn[a.Subject]-turn[b.Subject])
	})
	return found[:most]
}
