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

// AlarmRule says when a metric, or a built-in check of the nodes, raises an alarm. The rule's ID is the kind of the
// symptoms that it produces.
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

var alarmSeverity = schema.Enum[core.Severity](core.SeverityNames...)

var (
	alarmMetric = schema.OneOf(
		"egress-asr", "egress-acd", "egress-pdd", "egress-failures", "egress-drop", "egress-rise",
		"ingress-asr", "ingress-acd", "ingress-drop", "ingress-rise", "call-duration", "spend", "illegal-calls",
		"cpu", "memory", "disk-usage", "rx-packets", "tx-packets", "rx-bandwidth", "tx-bandwidth", "sign-ins",
		"pending-cdrs", "replica-lag", "restart", "failover", "backup-age", "undelivered")
	alarmLevel    = schema.Count("")
	alarmSubjects = schema.List(core.LongText, 256)
	alarmChannels = schema.List(ChannelRef, maxChannels)
)

// AlarmRuleEntity describes the alarm rule as an entity.
var AlarmRuleEntity = core.Entity{
	Kind: core.SubjectAlarmRule, Path: "/alarm-rules", Key: "id",
	Help: "When an alarm opens and closes",
	New:  func(id string) core.Record { return &AlarmRule{ID: id} },
}

// Subject implements [core.Record].
func (r *AlarmRule) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectAlarmRule, ID: r.ID}
}

// Describe implements [core.Record].
func (r *AlarmRule) Describe(d *schema.Description) {
	d.Group("what")
	schema.Add(d, 1, "disabled", &r.Disabled, schema.Bool, "It opens no alarms").Common()
	schema.Add(d, 2, "metric", &r.Metric, alarmMetric, "What is measured").Common().Default("the built-in check of the rule's name")
	schema.Add(d, 3, "subjects", &r.Subjects, alarmSubjects, "Gateways, accounts or nodes that it watches").Default("all")
	schema.Add(d, 4, "except", &r.Except, alarmSubjects, "Those that it does not watch")
	d.Group("limits")
	schema.Add(d, 20, "threshold", &r.Threshold, alarmLevel, "In the metric's unit: ASR and ACD are bad below it, all others from it on").Common()
	schema.Add(d, 21, "clear_at", &r.ClearAt, alarmLevel, "What the metric has to pass to be good again").Default("a tenth better than the threshold")
	schema.Add(d, 22, "window", &r.Window, schema.Duration, "The calls that ended within this time are measured").Within(60, core.SecondsPerDay).Default("15 minutes")
	schema.Add(d, 23, "min_calls", &r.MinCalls, core.CallCount, "Fewer calls are not judged").Default("20")
	d.Group("when")
	schema.Add(d, 40, "for", &r.For, schema.Duration, "How long it has to be bad before an alarm opens").Within(1, core.SecondsPerDay).Common().Default("at once")
	schema.Add(d, 41, "clear_after", &r.ClearAfter, schema.Duration, "How long it has to be good before the alarm closes").Within(1, core.SecondsPerDay).Default("2 minutes")
	schema.Add(d, 42, "hours", &r.Hours, core.LongText, "When it applies: such as mon-fri 08:00-18:00, or a period of the calendar").Default("always")
	schema.Add(d, 43, "quiet_hours", &r.QuietHours, core.LongText, "When it does not apply, written likewise")
	schema.Add(d, 44, "calendar", &r.Calendar, core.CalendarRef, "Has the time zone, holidays and periods").Default("TIME_ZONE, no holidays")
	d.Group("action")
	schema.Add(d, 60, "severity", &r.Severity, alarmSeverity, "How urgent its alarms are").Common().Default("that of the metric or check")
	schema.Add(d, 61, "channels", &r.Channels, alarmChannels, "Channels that get its alarms whatever their severity")
	schema.Add(d, 62, "remind", &r.Remind, schema.Duration, "An alarm that nobody acknowledges is sent again after this time").Within(60, 7*core.SecondsPerDay).Default("never")
	schema.Add(d, 63, "next", &r.Next, core.LongText, "What to do; NAME stands for the subject").Default("that of the metric or check")
}

// Fields implements [core.Encodable].
func (r *AlarmRule) Fields(c *wire.Codec) {
	core.WireName(c, &r.ID)
	schema.Wire(c, r)
	c.Extra().End()
}

func (s *State) admitAlarmRule(_ *core.Tx, r, old *AlarmRule) core.Outcome {
	switch {
	case r.ID == ExternalAlarm:
		return core.Invalidf("id", "%q names the alarms that other systems raise", r.ID)
	case old != nil && old.Metric != r.Metric:
		return core.Invalidf("metric", "it cannot change: create another rule")
	case r.Metric != "" && r.Threshold == 0:
		return core.Invalidf("threshold", "a metric needs one")
	case r.Metric == "" && (r.Threshold != 0 || r.ClearAt != 0 || r.Window != 0 || r.MinCalls != 0):
		return core.Invalidf("metric", "a built-in check has no threshold, clear_at, window or min_calls")
	}
	for _, id := range r.Channels {
		if c, _ := s.Channel(id); c.IsMail() && len(c.To) == 0 {
			return core.Invalidf("channels", "channel %q has no recipients: set its to", id)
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

// AlarmRule returns the rule with the given ID. If there is none, it returns false and the zero rule, which stands for
// the defaults.
func (s *State) AlarmRule(id string) (AlarmRule, bool) { return table.Copy(s.alarmRules, id) }

// AlarmRules returns all rules, sorted by ID.
func (s *State) AlarmRules() []AlarmRule { return table.Page(s.alarmRules, "", table.MaxPage) }

// InstallAlarmRules adds the predefined rules that the state does not have yet. The rules travel through the log, so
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
	s.editAlarmTotals() // starts the clock for the backup age
	for i := range b.Rules {
		if rule := &b.Rules[i]; s.alarmRules.Get(rule.ID) == nil {
			r = cmp.Or(r, s.env.Store(core.SubjectAlarmRule).Put(tx, &core.Update{Record: rule}))
		}
	}
	return r
}
