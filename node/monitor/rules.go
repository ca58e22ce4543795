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
	checkGrace      = 10 * time.Second // how long a failed check must last before its alarm opens
)

// metric describes a value that alarm rules compare with a threshold. It also holds the defaults of the built-in rule
// of the same name.
type metric struct {
	measure        measure
	scope          scope
	low            bool // alarm below the threshold instead of at or above it
	followsCarrier bool // a carrier outage also triggers this metric

	threshold  uint32
	pendingFor time.Duration
	severity   core.Severity
	disabled   bool // off by default, because no threshold suits everybody

	text, meaning, next string // text is a format string for the value
}

var metrics = map[string]metric{
	"routing-asr": {
		measure: ratio(stats.Gateway, asr), scope: ofCarrier, low: true, threshold: 15, pendingFor: 5 * time.Minute, severity: core.Major,
		text: "has an ASR of %.0f%%", meaning: "calls fail or go to more expensive gateways", next: "review the gateway's " +
			"quality, then contact its owner: tandem route quality NAME",
	},
	"routing-acd": {
		measure: ratio(stats.Gateway, acd), scope: ofCarrier, low: true, threshold: 15, pendingFor: 10 * time.Minute, severity: core.Minor,
		text: "has an ACD of %.0f s", meaning: "callers hang up early, which suggests poor audio or false answer supervision", next: "review the " +
			"gateway's quality and make a test call: tandem route quality NAME",
	},
	"routing-pdd": {
		measure: ratio(stats.Gateway, pdd), scope: ofCarrier, threshold: 8, pendingFor: 10 * time.Minute, severity: core.Minor,
		text: "has a post-dial delay of %.1f s", meaning: "callers may give up before they hear ringing", next: "review the gateway's quality, " +
			"then contact its owner: tandem route quality NAME",
	},
	"routing-failures": {
		measure: ratio(stats.Gateway, failures), scope: ofCarrier, threshold: 50, pendingFor: 5 * time.Minute, severity: core.Major,
		text: "fails %.0f%% of its calls", meaning: "the failures come from the gateway's network, not from the callees", next: "review the " +
			"gateway's quality, then contact its owner: tandem route quality NAME",
	},
	"routing-drop": {
		measure: callCountChange(stats.Gateway, drop), scope: ofCarrier, threshold: 80, pendingFor: 3 * time.Minute, severity: core.Minor,
		text: "has %.0f%% fewer calls than before", meaning: "its calls are failing or going to other gateways", next: "check the gateway " +
			"and recent changes to its settings: tandem gateway show NAME; tandem user audit search --since 1h",
	},
	"routing-rise": {
		measure: callCountChange(stats.Gateway, rise), scope: ofCarrier, followsCarrier: true, threshold: 200, pendingFor: 2 * time.Minute, severity: core.Warning,
		text: "has %.0f%% more calls than before", meaning: "it is taking over the calls of another gateway, " +
			"or the traffic is fraudulent", next: "review the quality " +
			"of the other gateways, and the live calls: tandem route quality; tandem calls list",
	},
	"mapping-asr": {
		measure: ratio(stats.MappingGateway, asr), scope: ofCustomer, low: true, followsCarrier: true, threshold: 10, pendingFor: 5 * time.Minute, severity: core.Minor,
		text: "has an ASR of %.0f%%", meaning: "the customer's calls are being rejected, " +
			"or the customer dials invalid numbers", next: "check the end reasons in the CDRs: tandem cdr search --gateway NAME",
	},
	"mapping-acd": {
		measure: ratio(stats.MappingGateway, acd), scope: ofCustomer, low: true, followsCarrier: true, threshold: 10, pendingFor: 10 * time.Minute, severity: core.Warning,
		text: "has an ACD of %.0f s", meaning: "the cause may be poor audio or an autodialler; carriers may add a surcharge " +
			"for autodialler traffic", next: "review the gateway's CDRs: tandem cdr search --gateway NAME",
	},
	"mapping-drop": {
		measure: callCountChange(stats.MappingGateway, drop), scope: ofCustomer, followsCarrier: true, threshold: 80, pendingFor: 3 * time.Minute, severity: core.Minor,
		text: "has %.0f%% fewer calls than before", meaning: "the customer cannot get through, or has moved its traffic to another provider", next: "review the " +
			"gateway's CDRs, then contact the customer: tandem cdr search --gateway NAME",
	},
	"mapping-rise": {
		measure: callCountChange(stats.MappingGateway, rise), scope: ofCustomer, threshold: 200, pendingFor: 2 * time.Minute, severity: core.Minor,
		text: "has %.0f%% more calls than before", meaning: "the customer is running a calling campaign, or an attacker is " +
			"making calls on the customer's account", next: "review the live calls, then contact the customer: tandem calls list",
	},
	alarms.CarrierAudio: {
		measure: ratio(stats.Carrier, badAudio(stats.CarrierAudio)), threshold: 20, pendingFor: 5 * time.Minute, severity: core.Major,
		text: "has bad audio on the carrier's side in %.0f%% of its calls", meaning: "people hear nothing, or hear gaps or a long delay",
		next: "review the calls, then contact the carrier: tandem cdr search --account NAME --audio-fault carrier",
	},
	alarms.CustomerAudio: {
		measure: ratio(stats.Customer, badAudio(stats.CustomerAudio)), threshold: 20, pendingFor: 5 * time.Minute, severity: core.Minor,
		text: "has bad audio on the customer's side in %.0f%% of its calls", meaning: "people hear nothing, or hear gaps or a long delay",
		next: "review the calls, then contact the customer: tandem cdr search --account NAME --audio-fault customer",
	},
	"call-duration": {
		measure: longestCalls, threshold: 120, severity: core.Warning,
		text: "has a call that has lasted %.0f minutes", meaning: "the customer may be paying for a call that was never " +
			"hung up, or for fraud", next: "review the account's live calls: tandem calls list --account NAME",
	},
	"spend": {
		measure: spending, threshold: 1000, severity: core.Major, disabled: true,
		text: "has spent %.2f in its currency", meaning: "somebody may be calling at this customer's expense", next: "review the account's CDRs: tandem cdr search --account NAME",
	},
	"illegal-calls": {
		measure: illegalCalls, threshold: 1000, pendingFor: 5 * time.Minute, severity: core.Warning,
		text: "has rejected %.0f unauthorised calls", meaning: "the cause may be a scanner, a customer with a new IP " +
			"address, or calls to forbidden numbers", next: "check the source " +
			"addresses in the CDRs: tandem cdr search --reason unknown-source",
	},
	"cpu": {
		measure: gauge, scope: ofNode, threshold: 85, pendingFor: 5 * time.Minute, severity: core.Major,
		text: "uses %.0f%% of its CPUs", meaning: "audio may stutter, and the node has no capacity to take " +
			"over from another node", next: "check which processes use the CPUs of NAME; add CPUs or nodes",
	},
	"memory": {
		measure: gauge, scope: ofNode, threshold: 90, pendingFor: 5 * time.Minute, severity: core.Major,
		text: "uses %.0f%% of its memory", meaning: "the kernel may kill the Tandem process", next: "check which processes use the memory of NAME; add memory",
	},
	"disk-usage": {
		measure: gauge, scope: ofNode, threshold: 85, pendingFor: 5 * time.Minute, severity: core.Minor,
		text: "uses %.0f%% of its disk", meaning: "when the disk is full, other nodes must take over this node's calls", next: "enlarge the disk of NAME, or keep CDRs for fewer days",
	},
	"rx-packets":   network("receives %.0f packets per second", 500_000),
	"tx-packets":   network("sends %.0f packets per second", 500_000),
	"rx-bandwidth": network("receives %.0f Mbit/s", 800),
	"tx-bandwidth": network("sends %.0f Mbit/s", 800),
	"sign-ins": {
		measure: gauge, scope: ofRule, threshold: 10, pendingFor: time.Minute, severity: core.Minor,
		text: "rejects %.0f sign-ins per minute", meaning: "somebody is guessing console passwords", next: "block the API port " +
			"from the Internet, and review the users: tandem user list",
	},
	"pending-cdrs": {
		measure: gauge, scope: ofNode, threshold: 100, pendingFor: time.Minute, severity: core.Major,
		text: "has %.0f ended calls waiting to be settled", meaning: "the money for these calls stays reserved, and their CDRs are delayed", next: "check the connections between the nodes: tandem cluster raft peers",
	},
	"replica-lag": {
		measure: replicaLag, scope: ofNode, threshold: 10_000, pendingFor: time.Minute, severity: core.Major,
		text: "is %.0f entries behind the leader", meaning: "the node would be slow to take over calls", next: "check the disk and the network of NAME: tandem cluster raft peers",
	},
	"restart": {
		measure: restarts, scope: ofNode, threshold: 1, pendingFor: time.Minute, severity: core.Warning,
		text: "has restarted at least %.0f time(s)", meaning: "unless the restart was planned, the node crashed or lost its network", next: "read the log on NAME: journalctl -u tandem",
	},
	"failover": {
		measure: addressesAway, scope: ofNode, threshold: 1, pendingFor: 2 * time.Minute, severity: core.Minor,
		text: "is not serving %.0f of its service addresses", meaning: "another node is carrying this node's calls in addition to its own", next: "check the state of the nodes: tandem cluster members",
	},
	"backup-age": {
		measure: backupAge, threshold: 48, severity: core.Minor,
		text: "has had no backup for %.0f hours", meaning: "changes since the last backup are lost if all nodes lose their disks", next: "create a backup: tandem cluster backup create FILE",
	},
	"undelivered": {
		measure: undelivered, threshold: 1, pendingFor: 10 * time.Minute, severity: core.Major,
		text: "has %.0f undelivered messages", meaning: "the recipients of this channel are not being notified of alarms", next: "check the channel's " +
			"settings and send a test message: tandem alarm channel undelivered; tandem alarm channel test NAME",
	},
}

// network returns the description of a metric that measures a node's busiest network interface. The built-in thresholds
// correspond to 80% of a gigabit link carrying G.711.
func network(text string, threshold uint32) metric {
	return metric{
		measure: gauge, scope: ofNode, threshold: threshold, pendingFor: 2 * time.Minute, severity: core.Minor,
		text: text, meaning: "the node is being flooded with packets, or carries more audio than its network link can handle", next: "check the traffic on NAME, " +
			"or raise this rule's threshold if the link is faster than 1 Gbit/s: ip -s link",
	}
}

// ReadyRules returns the built-in alarm rules that every cluster has: one for each check and one for each metric.
func ReadyRules() (rules []alarms.AlarmRule) {
	for _, k := range alarm.Kinds() {
		rule := alarms.AlarmRule{ID: string(k.Kind), For: checkGrace}
		if k.Kind == alarm.Quality {
			// When a gateway goes down, its call quality drops before the OPTIONS checks detect the outage. Delay the
			// quality alarm, so that operators get only the more severe outage alarm.
			rule.For = 2 * time.Minute
		}
		rules = append(rules, rule)
	}
	for _, name := range slices.Sorted(maps.Keys(metrics)) {
		m := metrics[name]
		rules = append(rules, alarms.AlarmRule{ID: name, Metric: name, Threshold: m.threshold, For: m.pendingFor, Severity: m.severity, Disabled: m.disabled})
	}
	return rules
}

// ExplainRule returns an example of a rule's alarm text, using the rule's threshold as the measured value. It also
// returns the impact of the problem. The text is empty for a built-in check, which has no threshold.
func ExplainRule(r *alarms.AlarmRule) (text, impact string) {
	if m, ok := metrics[r.Metric]; ok {
		return fmt.Sprintf(m.text, float64(r.Threshold)), m.meaning
	}
	return "", alarm.Kind(r.ID).Impact()
}

// CheckRule validates the parts of an alarm rule that Apply cannot check. The error is a [*schema.Error].
func CheckRule(r *alarms.AlarmRule) error {
	switch low, check := metrics[r.Metric].low, alarm.Kind(r.ID).Known(); {
	case r.Metric == "" && !check:
		return &schema.Error{Path: "metric", Err: fmt.Errorf("is required, because there is no built-in check named %q", r.ID)}
	case r.Metric != "" && check:
		return &schema.Error{Path: "metric", Err: fmt.Errorf("%q is a built-in check: give your rule another name", r.ID)}
	case r.ClearAt != 0 && (low && r.ClearAt < r.Threshold || !low && r.ClearAt > r.Threshold):
		return &schema.Error{Path: "clear_at", Err: errors.New("must be better than the threshold, so that the alarm can close")}
	}
	return nil
}

// evaluate checks a rule and returns the symptoms that it finds.
func (v *evaluation) evaluate(ctx context.Context, r alarms.AlarmRule, recorded []alarms.Symptom) (found []alarms.Symptom, _ error) {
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
			text = fmt.Sprintf("%s (threshold %d)", text, r.Threshold)
		}
		found = append(found, ruled(&r, alarms.Symptom{
			SymptomKey: alarms.SymptomKey{Kind: r.ID, Subject: subject}, Severity: m.severity, Text: text, Meaning: m.meaning, Next: m.next,
		}))
	}
	return found, err
}

// bad reports whether a measured value violates the rule. It normally compares the value with the rule's threshold. If
// the alarm is already raised for the subject, it uses the level at which the alarm clears instead.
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
