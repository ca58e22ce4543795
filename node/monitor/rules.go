package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/data/stats"
	"tandem/node/notify/alarm"
)

// Defaults for the settings that an alarm rule leaves unset.
const (
	defaultWindow   = 15 * time.Minute
	defaultMinCalls = 20
	hysteresis      = 0.1              // as a fraction of the threshold
	checkPatience   = 10 * time.Second // how long a failed check must last before its alarm opens
)

// metric describes a value that alarm rules compare with a threshold. It also holds the defaults of the built-in rule
// of the same name.
type metric struct {
	measure        measure
	scope          scope
	low            bool // alarm below the threshold instead of at or above it
	followsCarrier bool // a carrier outage also triggers this metric

	threshold uint32
	patience  time.Duration
	severity  core.Severity
	disabled  bool // off by default, because no threshold suits everybody

	text, meaning, next string // text is a format string for the value
}

var metrics = map[string]metric{
	"egress-asr": {
		measure: ratio(stats.Gateway, asr), scope: ofCarrier, low: true, threshold: 15, patience: 5 * time.Minute, severity: core.Major,
		text: "answers %.0f%% of its calls", meaning: "calls fail or go to dearer gateways", next: "tandem route quality NAME; then ask the carrier",
	},
	"egress-acd": {
		measure: ratio(stats.Gateway, acd), scope: ofCarrier, low: true, threshold: 15, patience: 10 * time.Minute, severity: core.Minor,
		text: "has calls of %.0f s on average", meaning: "people hang up early: poor voice, or false answers", next: "tandem route quality NAME; make a test call",
	},
	"egress-pdd": {
		measure: ratio(stats.Gateway, pdd), scope: ofCarrier, threshold: 8, patience: 10 * time.Minute, severity: core.Minor,
		text: "takes %.1f s to ring", meaning: "callers give up before it rings", next: "tandem route quality NAME; then ask the carrier",
	},
	"egress-failures": {
		measure: ratio(stats.Gateway, failures), scope: ofCarrier, threshold: 50, patience: 5 * time.Minute, severity: core.Major,
		text: "fails %.0f%% of its calls", meaning: "the fault is in the carrier's network, not with the callees", next: "tandem route quality NAME; then ask the carrier",
	},
	"egress-drop": {
		measure: swing(stats.Gateway, drop), scope: ofCarrier, threshold: 80, patience: 3 * time.Minute, severity: core.Minor,
		text: "has %.0f%% fewer calls than before", meaning: "its calls fail, or go elsewhere", next: "tandem gateway show NAME; tandem audit search --since 1h",
	},
	"egress-rise": {
		measure: swing(stats.Gateway, rise), scope: ofCarrier, followsCarrier: true, threshold: 200, patience: 2 * time.Minute, severity: core.Warning,
		text: "has %.0f%% more calls than before", meaning: "it carries the calls of another gateway, or fraud", next: "tandem route quality; tandem calls list",
	},
	"ingress-asr": {
		measure: ratio(stats.Ingress, asr), scope: ofCustomer, low: true, followsCarrier: true, threshold: 10, patience: 5 * time.Minute, severity: core.Minor,
		text: "has %.0f%% of its calls answered", meaning: "the customer is refused, or dials bad numbers", next: "look at the reasons: tandem cdr search --gateway NAME",
	},
	"ingress-acd": {
		measure: ratio(stats.Ingress, acd), scope: ofCustomer, low: true, followsCarrier: true, threshold: 10, patience: 10 * time.Minute, severity: core.Warning,
		text: "has calls of %.0f s on average", meaning: "a dialler, which carriers surcharge, or poor voice", next: "tandem cdr search --gateway NAME",
	},
	"ingress-drop": {
		measure: swing(stats.Ingress, drop), scope: ofCustomer, followsCarrier: true, threshold: 80, patience: 3 * time.Minute, severity: core.Minor,
		text: "has %.0f%% fewer calls than before", meaning: "the customer does not get through, or has gone elsewhere", next: "tandem cdr search --gateway NAME; then ask the customer",
	},
	"ingress-rise": {
		measure: swing(stats.Ingress, rise), scope: ofCustomer, threshold: 200, patience: 2 * time.Minute, severity: core.Minor,
		text: "has %.0f%% more calls than before", meaning: "a campaign, or somebody calls at the customer's expense", next: "tandem calls list; then ask the customer",
	},
	"call-duration": {
		measure: longestCalls, threshold: 120, severity: core.Warning,
		text: "has a call of %.0f minutes", meaning: "a call that was never hung up, or fraud, is being charged", next: "tandem calls list --account NAME",
	},
	"spend": {
		measure: spending, threshold: 1000, severity: core.Major, disabled: true,
		text: "has spent %.2f of its currency", meaning: "somebody may be calling at this customer's expense", next: "tandem cdr search --account NAME",
	},
	"illegal-calls": {
		measure: illegalCalls, threshold: 1000, patience: 5 * time.Minute, severity: core.Warning,
		text: "has refused %.0f unauthorised calls", meaning: "a scanner, a customer at a new address, or calls to forbidden numbers", next: "tandem cdr search --reason unknown-source",
	},
	"cpu": {
		measure: gauge, scope: ofNode, threshold: 85, patience: 5 * time.Minute, severity: core.Major,
		text: "uses %.0f%% of its CPUs", meaning: "voice may stutter, and it cannot take over from another node", next: "on NAME: top; add CPUs or nodes",
	},
	"memory": {
		measure: gauge, scope: ofNode, threshold: 90, patience: 5 * time.Minute, severity: core.Major,
		text: "uses %.0f%% of its memory", meaning: "the kernel may kill the node", next: "on NAME: top -o RES; add memory",
	},
	"disk-usage": {
		measure: gauge, scope: ofNode, threshold: 85, patience: 5 * time.Minute, severity: core.Minor,
		text: "uses %.0f%% of its disk", meaning: "when it is full, the other nodes have to take its calls over", next: "enlarge the disk of NAME, or keep CDRs for fewer days",
	},
	"rx-packets":   network("receives %.0f packets a second", 500_000),
	"tx-packets":   network("sends %.0f packets a second", 500_000),
	"rx-bandwidth": network("receives %.0f Mbit/s", 800),
	"tx-bandwidth": network("sends %.0f Mbit/s", 800),
	"sign-ins": {
		measure: gauge, scope: ofRule, threshold: 10, patience: time.Minute, severity: core.Minor,
		text: "refuses %.0f sign-ins a minute", meaning: "somebody is guessing passwords of the console", next: "tandem user list; close the API's port to the Internet",
	},
	"pending-cdrs": {
		measure: gauge, scope: ofNode, threshold: 100, patience: time.Minute, severity: core.Major,
		text: "has %.0f ended calls to settle", meaning: "their money stays reserved, and their CDRs are late", next: "tandem raft peers",
	},
	"replica-lag": {
		measure: replicaLag, scope: ofNode, threshold: 10_000, patience: time.Minute, severity: core.Major,
		text: "is %.0f entries behind the leader", meaning: "it is slow to take calls over", next: "tandem raft peers; look at the disk and the network of NAME",
	},
	"restart": {
		measure: restarts, scope: ofNode, threshold: 1, patience: time.Minute, severity: core.Warning,
		text: "has had at least %.0f restart", meaning: "unless that was planned, it has crashed or was cut off", next: "on NAME: journalctl -u tandem",
	},
	"failover": {
		measure: addressesAway, scope: ofNode, threshold: 1, patience: 2 * time.Minute, severity: core.Minor,
		text: "does not serve %.0f of its addresses", meaning: "another node carries its calls as well", next: "tandem members",
	},
	"backup-age": {
		measure: backupAge, threshold: 48, severity: core.Minor,
		text: "has had no backup for %.0f hours", meaning: "what was changed since would be lost with the cluster", next: "tandem backup create FILE",
	},
	"undelivered": {
		measure: undelivered, threshold: 1, patience: 10 * time.Minute, severity: core.Major,
		text: "has not accepted %.0f of its messages", meaning: "those who rely on this channel hear of no alarms", next: "tandem channel undelivered; tandem channel test NAME",
	},
}

// network returns the description of a metric that measures a node's busiest network interface. The built-in thresholds
// correspond to 80% of a gigabit link carrying G.711.
func network(text string, threshold uint32) metric {
	return metric{
		measure: gauge, scope: ofNode, threshold: threshold, patience: 2 * time.Minute, severity: core.Minor,
		text: text, meaning: "a flood, or more voice than the link carries", next: "on NAME: ip -s link; on a faster link raise this rule's threshold",
	}
}

// ReadyRules returns the built-in alarm rules that every cluster has: one for each check and one for each metric.
func ReadyRules() (rules []alarms.AlarmRule) {
	for _, k := range alarm.Kinds() {
		rule := alarms.AlarmRule{ID: string(k.Kind), For: checkPatience}
		if k.Kind == alarm.Quality {
			// A dead gateway is demoted for poor quality before the OPTIONS checks detect the outage. Delay the quality
			// alarm, so that operators are notified only of the outage, which is more severe.
			rule.For = 2 * time.Minute
		}
		rules = append(rules, rule)
	}
	for _, name := range slices.Sorted(maps.Keys(metrics)) {
		m := metrics[name]
		rules = append(rules, alarms.AlarmRule{ID: name, Metric: name, Threshold: m.threshold, For: m.patience, Severity: m.severity, Disabled: m.disabled})
	}
	return rules
}

// CheckRule validates the parts of an alarm rule that Apply cannot check. The error is a [*schema.Error].
func CheckRule(r *alarms.AlarmRule) error {
	switch low, check := metrics[r.Metric].low, alarm.Kind(r.ID).Known(); {
	case r.Metric == "" && !check:
		return &schema.Error{Path: "metric", Err: fmt.Errorf("is required, since no built-in check is called %q", r.ID)}
	case r.Metric != "" && check:
		return &schema.Error{Path: "metric", Err: fmt.Errorf("%q is a built-in check: give your rule another name", r.ID)}
	case r.ClearAt != 0 && (low && r.ClearAt < r.Threshold || !low && r.ClearAt > r.Threshold):
		return &schema.Error{Path: "clear_at", Err: errors.New("lies on the bad side of the threshold")}
	}
	return nil
}

// judge evaluates a rule and returns the symptoms that it finds.
func (v *survey) judge(ctx context.Context, r alarms.AlarmRule, recorded []alarms.Symptom) (found []alarms.Symptom, _ error) {
	m := metrics[r.Metric]
	r.Window, r.MinCalls = cmp.Or(r.Window, defaultWindow).Truncate(time.Minute), cmp.Or(r.MinCalls, defaultMinCalls)
	values, err := m.measure(ctx, v, &r)
	alarming := map[string]bool{}
	for _, y := range recorded {
		if y.Kind == r.ID {
			alarming[y.Subject] = y.Confirmed
		}
	}
	for _, subject := range slices.Sorted(maps.Keys(values)) {
		if subject == "" || !r.Watches(subject) || !m.bad(&r, values[subject], alarming[subject]) {
			continue
		}
		text := fmt.Sprintf(m.text, values[subject])
		if r.Threshold > 1 {
			text += fmt.Sprintf(" (threshold %d)", r.Threshold)
		}
		found = append(found, ruled(&r, alarms.Symptom{
			SymptomKey: alarms.SymptomKey{Kind: r.ID, Subject: subject}, Severity: m.severity, Text: text, Meaning: m.meaning, Next: m.next,
		}))
	}
	return found, err
}

// bad reports whether value violates the rule. It compares value with the threshold or, if the subject is already
// alarming, with the level that clears the alarm.
func (m *metric) bad(r *alarms.AlarmRule, value float64, alarming bool) bool {
	limit, margin := float64(r.Threshold), -hysteresis
	if m.low {
		margin = hysteresis
	}
	if alarming {
		limit = cmp.Or(float64(r.ClearAt), limit+limit*margin)
	}
	return m.low == (value < limit)
}

// ruled applies the rule's severity and suggested next step to a symptom, and sanitizes its texts for storage in the
// replicated state.
func ruled(r *alarms.AlarmRule, y alarms.Symptom) alarms.Symptom {
	y.Severity = cmp.Or(r.Severity, y.Severity)
	if r.Metric != "" || r.Next != "" {
		y.Next = strings.ReplaceAll(cmp.Or(r.Next, y.Next), "NAME", y.Subject)
	}
	for _, text := range []*string{&y.Subject, &y.Text, &y.Meaning, &y.Next} {
		*text = alarms.SymptomText(*text)
	}
	return y
}
