package alarms

import (
	"cmp"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// AlarmRule says when a metric, or a built-in check of the nodes, raises an alarm. The symptoms that the rule produces
// have the rule's ID as their kind.
type AlarmRule struct {
	ID         string
	Disabled   bool
	Metric     string // empty: the rule configures the built-in check named ID
	Subjects   []string
	Except     []string
	Threshold  uint32
	ClearAt    uint32
	Window     time.Duration
	MinCalls   uint32
	For        time.Duration
	ClearAfter time.Duration
	Hours      string
	QuietHours string
	Calendar   string
	Severity   core.Severity
	Channels   []string
	Remind     time.Duration
	Next       string
}

// MaxAlarmRules limits the number of alarm rules, including the predefined rules.
const MaxAlarmRules = 200

// The metrics for the share of an account's calls that had bad audio on its side.
const (
	CarrierAudio  = "carrier-audio"
	CustomerAudio = "customer-audio"
)

var alarmSeverity = schema.Enum[core.Severity](core.SeverityNames...)

var (
	alarmMetric = schema.Extended([]string{
		"routing-asr", "routing-acd", "routing-pdd", "routing-failures", "routing-drop", "routing-rise",
		"mapping-asr", "mapping-acd", "mapping-drop", "mapping-rise", "call-duration", "spend", "illegal-calls",
		"cpu", "memory", "disk-usage", "rx-packets", "tx-packets", "rx-bandwidth", "tx-bandwidth", "sign-ins",
		"pending-cdrs", "replica-lag", "restart", "failover", "backup-age", "undelivered",
	}, CarrierAudio, CustomerAudio)
	alarmLevel    = schema.Count("")
	alarmSubjects = schema.List(core.LongText, 256)
	alarmChannels = schema.List(ChannelRef, maxChannels)
)

// AlarmRuleEntity defines the API path, help text and constructor of alarm rule records.
var AlarmRuleEntity = core.Entity{
	Kind: core.SubjectAlarmRule, Path: "/alarm-rules", Key: "id",
	Help: "An alarm rule decides when an alarm opens and closes",
	New:  func(id string) core.Record { return &AlarmRule{ID: id} },
	Roles: []schema.Role{
		{Name: "metric", Setting: "metric"},
	},
}

// Subject implements [core.Record].
func (r *AlarmRule) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectAlarmRule, ID: r.ID}
}

// Describe implements [core.Record].
func (r *AlarmRule) Describe(d *schema.Description) {
	d.Group("what to watch")
	schema.Add(d, 1, "disabled", &r.Disabled, schema.Bool,
		"Turn this rule off, so that it opens no alarms").
		Label("Rule is disabled").Basic()
	schema.Add(d, 2, "metric", &r.Metric, alarmMetric,
		"The measurement that the rule compares with its threshold. You cannot change the metric later").
		Label("Metric to watch").Default("the built-in check with this rule's name").Basic()
	schema.Add(d, 3, "subjects", &r.Subjects, alarmSubjects,
		"The names of the gateways, accounts or nodes that the rule watches").
		Label("Watch only these").Example("carrier-a,carrier-b").Default("all")
	schema.Add(d, 4, "except", &r.Except, alarmSubjects,
		"The names of the gateways, accounts or nodes that the rule ignores").
		Label("Do not watch these").Example("test-trunk")
	d.Group("measurement and thresholds")
	schema.Add(d, 20, "threshold", &r.Threshold, alarmLevel,
		"The value at which an alarm opens, in the metric's unit. For ASR and ACD, the alarm opens below this value. For other metrics, it opens at or above this value").
		Label("Alarm threshold").For("metric").Basic()
	schema.Add(d, 21, "clear_at", &r.ClearAt, alarmLevel,
		"An open alarm closes only when the metric has recovered beyond this value").
		Label("Recovery threshold").Default("10 % better than the threshold").For("metric")
	schema.Add(d, 22, "window", &r.Window, schema.Duration,
		"Compute the metric from the calls that ended within this time").
		Label("Measurement window").Default("900 s").For("metric").Within(60, core.SecondsPerDay)
	schema.Add(d, 23, "min_calls", &r.MinCalls, core.CallCount,
		"Raise no alarm if fewer calls than this were measured in the time window").
		Label("Minimum sample size").Default("20").For("metric")
	d.Group("timing and hours")
	schema.Add(d, 40, "for", &r.For, schema.Duration,
		"Open an alarm only if the problem lasts this long").
		Label("Delay before opening").Default("immediately").Within(1, core.SecondsPerDay).Basic()
	schema.Add(d, 41, "clear_after", &r.ClearAfter, schema.Duration,
		"Close the alarm after the problem has been gone for this long").
		Label("Delay before closing").Default("120 s").Within(1, core.SecondsPerDay)
	schema.Add(d, 42, "hours", &r.Hours, core.LongText,
		"Apply the rule only during these hours. Enter days and times, or the name of a period in the calendar").
		Label("Active hours").Example("mon-fri 08:00-18:00").Default("always")
	schema.Add(d, 43, "quiet_hours", &r.QuietHours, core.LongText,
		"Do not apply the rule during these hours. Enter days and times, or the name of a period in the calendar").
		Label("Quiet hours").Example("sun 02:00-04:00")
	schema.Add(d, 44, "calendar", &r.Calendar, core.CalendarRef,
		"The calendar that supplies the time zone, holidays and named periods").
		Label("Calendar for hours").Default("the system time zone, no holidays")
	d.Group("severity and notification")
	schema.Add(d, 60, "severity", &r.Severity, alarmSeverity,
		"The severity of the alarms that this rule opens").
		Label("Alarm severity").Default("the severity built into the metric or check").Basic()
	schema.Add(d, 61, "channels", &r.Channels, alarmChannels,
		"Send this rule's alarms to these channels, regardless of severity").
		Label("Always notify these channels")
	schema.Add(d, 62, "remind", &r.Remind, schema.Duration,
		"Send the alarm again after this time if nobody has acknowledged it").
		Label("Reminder interval").Default("never").Within(60, 7*core.SecondsPerDay)
	schema.Add(d, 63, "next", &r.Next, core.LongText,
		"The advice that is shown with the alarm. If the text contains the word NAME, it is replaced by the name "+
			"of the affected gateway, account or node").
		Label("Recommended action").Example("Call the NOC of NAME").Default("the advice built into the metric or check")
}

// Fields implements [core.Encodable].
func (r *AlarmRule) Fields(c *wire.Codec) {
	core.WireName(c, &r.ID)
	schema.Wire(c, r)
	c.Extra().End()
}

// NeedsLevel implements [core.Levelled].
func (r *AlarmRule) NeedsLevel() core.Gate {
	if r.Metric == CarrierAudio || r.Metric == CustomerAudio {
		return core.LevelAudio
	}
	return 0
}

func (s *State) admitAlarmRule(_ *core.Tx, r, old *AlarmRule) core.Outcome {
	if o := core.CheckLevel(r, s.env.Head.Level); o.Code != core.OK {
		return o
	}
	switch {
	case r.ID == ExternalAlarm:
		return core.Invalidf("id", "the name %q is reserved for alarms from external systems", r.ID)
	case old != nil && old.Metric != r.Metric:
		return core.Invalidf("metric", "cannot be changed in an existing rule: create a new rule instead")
	case r.Metric != "" && r.Threshold == 0:
		return core.Invalidf("threshold", "is required for a rule with a metric")
	case r.Metric == "" && (r.Threshold != 0 || r.ClearAt != 0 || r.Window != 0 || r.MinCalls != 0):
		return core.Invalidf("metric", "threshold, clear_at, window and min_calls apply only to rules with a metric")
	}
	for _, id := range r.Channels {
		if c, _ := s.Channel(id); c.IsMail() && len(c.To) == 0 {
			return core.Invalidf("channels", `channel %q has no recipients: add an address to the channel's "to" setting`, id)
		} else if c.IsSFTP() {
			return core.Invalidf("channels", "channel %q is an SFTP server, which cannot receive alarms", id)
		}
	}
	return cmp.Or(s.rates.CheckHours(r.Calendar, r.Hours), s.rates.CheckHours(r.Calendar, r.QuietHours))
}

// Watches reports whether the rule applies to a subject.
func (r *AlarmRule) Watches(subject string) bool {
	return (len(r.Subjects) == 0 || slices.Contains(r.Subjects, subject)) && !slices.Contains(r.Except, subject)
}

// AlarmRuleApplies reports whether a rule is enabled and in effect at the given time.
func (s *State) AlarmRuleApplies(r *AlarmRule, at core.Time) bool {
	return !r.Disabled && (r.Hours == "" || s.rates.InHours(r.Calendar, r.Hours, at)) &&
		(r.QuietHours == "" || !s.rates.InHours(r.Calendar, r.QuietHours, at))
}

// AlarmRule returns the rule with the given ID. If there is none, it returns false and the zero rule, whose fields
// select the default behaviour.
func (s *State) AlarmRule(id string) (AlarmRule, bool) { return table.Copy(s.alarmRules, id) }

// AlarmRules returns all rules, sorted by ID.
func (s *State) AlarmRules() []AlarmRule { return table.Page(s.alarmRules, "", table.MaxPage) }

// InstallAlarmRules adds the predefined rules that the state does not have yet. The rules are part of the command, so
// that a release can add rules without changing the behaviour of Apply.
type InstallAlarmRules struct{ Rules []AlarmRule }

// Kind returns [core.KindInstallAlarmRules].
func (*InstallAlarmRules) Kind() core.Kind { return core.KindInstallAlarmRules }

// Fields implements [core.Encodable].
func (b *InstallAlarmRules) Fields(c *wire.Codec) {
	wire.Slice(c, &b.Rules, MaxAlarmRules, core.WireEach)
	c.Extra().End()
}

func (b *InstallAlarmRules) apply(tx *core.Tx, s *State) (r core.Outcome) {
	s.editAlarmTotals() // create the totals record, from which the time without a backup is measured
	for i := range b.Rules {
		if rule := &b.Rules[i]; s.alarmRules.Get(rule.ID) == nil {
			r = cmp.Or(r, s.env.Store(core.SubjectAlarmRule).Put(tx, &core.Update{Record: rule}))
		}
	}
	return r
}
