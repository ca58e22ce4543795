package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/node/monitor/checks"
	"tandem/node/notify/alarm"
)

// scope determines which symptoms are grouped into one alarm.
type scope uint8

const (
	alone      scope = iota // one alarm per rule and subject
	ofCarrier               // one alarm per account; the subject is a routing gateway
	ofCustomer              // one alarm per account; the subject is a mapping gateway
	ofNode
	ofRule // one alarm for all subjects of the rule
)

// checkScopes says, for each health check, which of its symptoms are combined into one alarm, for example all symptoms
// of one carrier. A check that is not listed raises a separate alarm for each affected object.
var checkScopes = map[alarm.Kind]scope{
	alarm.Gateway: ofCarrier, alarm.Registration: ofCarrier, alarm.Quality: ofCarrier, alarm.NoACK: ofCustomer, alarm.Phone: ofRule,
	alarm.Node: ofNode, alarm.Lease: ofNode, alarm.Disk: ofNode, alarm.Clock: ofNode, alarm.Records: ofNode,
	alarm.Snapshot: ofRule, alarm.Backup: ofRule, alarm.Invariant: ofRule, alarm.Recording: ofRule, alarm.Panic: ofRule, alarm.Command: ofRule,
	alarm.Limit: ofRule,
	alarm.State: ofRule, alarm.Overload: ofRule, alarm.Ports: ofRule, alarm.Transcoding: ofRule, alarm.Reaper: ofRule, alarm.Certificate: ofRule,
}

// outageWindow is the period after the start of an outage during which new symptoms are attributed to that outage. The
// period is limited so that a gateway that stays down for weeks does not hide other problems.
const outageWindow = 30 * time.Minute

// grouped assigns each symptom (a detected problem) to an alarm group, after limiting the number of symptoms per rule.
// It takes two lists: the symptoms that are detected now, and the symptoms already recorded in the replicated state.
func grouped(s *fsm.State, present, recorded []alarms.Symptom, now core.Time) []alarms.Symptom {
	was := byKey(recorded)
	for i := range present {
		present[i].Branch = branchOf(s, &present[i])
	}
	present = bounded(present, was)
	for i := range present {
		present[i].Group = ownGroup(s, &present[i])
	}
	outages := slices.DeleteFunc(slices.Concat(recorded, present), func(y alarms.Symptom) bool {
		return y.Subject == others || now.Sub(y.Since) > outageWindow
	})
	for i := range present {
		y := &present[i]
		if old := was[y.SymptomKey]; old.Confirmed {
			y.Group, y.Secondary = old.Group, old.Secondary
			continue
		}
		for _, kind := range causesOf(s, y) {
			if j := slices.IndexFunc(outages, func(o alarms.Symptom) bool { return o.Kind == string(kind) }); j >= 0 {
				y.Group, y.Secondary = outages[j].Group, true
				break
			}
		}
	}
	return present
}

// causesOf returns the kinds of alarms that are likely root causes of a problem. For example, a node failure is a
// likely cause of a quorum alarm.
func causesOf(s *fsm.State, y *alarms.Symptom) []alarm.Kind {
	rule, _ := s.Alarms.AlarmRule(y.Kind)
	switch kind := alarm.Kind(y.Kind); {
	case kind == alarm.Quorum:
		return []alarm.Kind{alarm.Node, alarm.Lease}
	case metrics[rule.Metric].followsCarrier, kind == alarm.Gateway && y.Subject == others:
		return []alarm.Kind{alarm.Gateway}
	}
	return nil
}

func ownGroup(s *fsm.State, y *alarms.Symptom) string {
	rule, _ := s.Alarms.AlarmRule(y.Kind)
	group := y.Kind + " " + y.Subject
	switch cmp.Or(metrics[rule.Metric].scope, checkScopes[alarm.Kind(y.Kind)]) {
	case ofCarrier:
		g, _ := s.Directory.RoutingGateway(y.Subject)
		group = ownerGroup(s, g.Account, "carrier "+y.Subject)
	case ofCustomer:
		g, _ := s.Directory.MappingGateway(y.Subject)
		group = ownerGroup(s, g.Account, "customer "+y.Subject)
	case ofNode:
		group = "node " + y.Subject
	case ofRule:
		group = y.Kind
	}
	return alarms.SymptomText(group)
}

// ownerGroup returns the alarm group of a gateway's account, or fallback if the gateway has no account. Both customers
// and carriers can have gateways in either direction.
func ownerGroup(s *fsm.State, account, fallback string) string {
	if a := s.Ledger.FindAccount(account); a != nil {
		return a.Type.String() + " " + a.ID
	}
	return fallback
}

// branchOf returns the top-level account to which the subject of a symptom belongs, or "" for the operator.
func branchOf(s *fsm.State, y *alarms.Symptom) string {
	rule, _ := s.Alarms.AlarmRule(y.Kind)
	switch scope := cmp.Or(metrics[rule.Metric].scope, checkScopes[alarm.Kind(y.Kind)]); {
	case scope == ofCustomer:
		g, _ := s.Directory.MappingGateway(y.Subject)
		return s.Ledger.TenantOf(g.Account).Branch
	case scope == alone && rule.Metric != "" && s.Ledger.FindAccount(y.Subject) != nil:
		return s.Ledger.TenantOf(y.Subject).Branch
	}
	return checks.BranchOf(s, alarm.Kind(y.Kind), y.Subject)
}

// bounded limits the reported problems (symptoms) to maxSubjects per alarm rule, and replaces the excess with a single
// summary. Problems that are already recorded have priority, because dropping them would close their alarms although
// nothing was fixed. A tenant gets only its share of each rule's subjects.
func bounded(present []alarms.Symptom, recorded map[alarms.SymptomKey]alarms.Symptom) (out []alarms.Symptom) {
	var old, fresh []alarms.Symptom
	for _, y := range present {
		if _, there := recorded[y.SymptomKey]; there {
			old = append(old, y)
		} else {
			fresh = append(fresh, y)
		}
	}
	// For each kind: the numbers of listed and of omitted symptoms, and the index of the summary in the result.
	listed, omitted, rest := map[string]int{}, map[string]int{}, map[string]int{}
	shares := map[string]*core.Shares{}
	for i, y := range append(old, fresh...) {
		if shares[y.Kind] == nil {
			shares[y.Kind] = new(core.Shares)
		}
		if free := maxSubjects - listed[y.Kind]; i < len(old) && free > 0 || !shares[y.Kind].UsedUp(y.Branch, free) {
			listed[y.Kind]++
			shares[y.Kind].Add(y.Branch, 1)
			out = append(out, y)
		} else if omitted[y.Kind]++; omitted[y.Kind] == 1 {
			rest[y.Kind], y.Subject, y.Text = len(out), others, "such as "+y.Subject+", which "+y.Text
			out = append(out, y)
		}
	}
	for kind, i := range rest {
		out[i].Text = alarms.SymptomText(fmt.Sprintf("(at least %d) %s", omitted[kind], out[i].Text))
	}
	return out
}
