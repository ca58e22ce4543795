package alarms

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// Limits on the number of symptoms.
const (
	MaxReported = 100  // per list in one ReportSymptoms command
	maxSymptoms = 4000 // in the state; the last tenth is reserved for critical symptoms
)

// SymptomKey identifies one detected problem by its alarm rule and the affected object, such as a gateway.
type SymptomKey struct {
	Kind    string // ID of the alarm rule
	Subject string // the affected gateway, account, node or address
}

func (k SymptomKey) compare(o SymptomKey) int {
	return cmp.Or(strings.Compare(k.Kind, o.Kind), strings.Compare(k.Subject, o.Subject))
}

// Fields implements [core.Encodable].
func (k *SymptomKey) Fields(c *wire.Codec) {
	core.WireName(c, &k.Kind)
	core.WireMemo(c, &k.Subject)
}

// Symptom is one problem with one subject, such as a node or a gateway. A symptom is confirmed once it has lasted long
// enough, and only a confirmed symptom opens an alarm.
type Symptom struct {
	SymptomKey
	Group     string // symptoms in the same group form one alarm, e.g. "carrier telco"
	Secondary bool   // probably caused by another symptom in the group; sends no message
	Severity  core.Severity
	Text      string   // what is wrong with the subject, e.g. "does not answer"
	Meaning   string   // the impact on calls and money
	Next      string   // the command to run or the action to take next
	Nodes     []string // the nodes that see the problem
	Branch    string   // the tenant that the subject belongs to; see [core.Shares]

	// The state machine maintains the remaining fields.
	Since     core.Time
	Reported  core.Time // time of the latest report
	Gone      core.Time // when the symptom cleared; 0: it is still present
	Confirmed bool      // it has lasted as long as its rule requires and is part of an alarm
}

// Fields implements [core.Encodable].
func (y *Symptom) Fields(c *wire.Codec) {
	y.SymptomKey.Fields(c)
	core.WireMemo(c, &y.Group)
	c.Bool(&y.Secondary)
	wire.Enum(c, &y.Severity, core.Warning)
	core.WireMemo(c, &y.Text)
	core.WireMemo(c, &y.Meaning)
	core.WireMemo(c, &y.Next)
	wire.Slice(c, &y.Nodes, core.MaxMembers, core.WireName)
	wire.Int(c, &y.Since)
	wire.Int(c, &y.Reported)
	wire.Int(c, &y.Gone)
	c.Bool(&y.Confirmed)
	x := c.Extra()
	wire.Add(&x, 1, &y.Branch, core.WireName)
	x.End()
}

// SymptomText sanitizes text for use in a symptom or delivery, reducing it to one line of limited length. The text may
// quote a hostile peer, and it ends up in terminals and email.
func SymptomText(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
	return strings.ToValidUTF8(text[:min(len(text), core.MaxMemo)], "")
}

// Compare orders the symptoms of an alarm. Symptoms that are still present come before cleared symptoms, and causes
// come before secondary symptoms. Ties are ordered by severity (highest first) and then by age (oldest first).
func (y Symptom) Compare(o Symptom) int {
	rank := func(y *Symptom) (n int) {
		if y.Gone != 0 {
			n += 2
		}
		if y.Secondary {
			n++
		}
		return n
	}
	return cmp.Or(rank(&y)-rank(&o), cmp.Compare(y.Severity, o.Severity), cmp.Compare(y.Since, o.Since), y.compare(o.SymptomKey))
}

// Symptoms returns all symptoms, including unconfirmed symptoms, sorted by kind and subject.
func (s *State) Symptoms() []Symptom { return table.All(s.symptoms) }

// SymptomsOf returns the confirmed symptoms that belong to an alarm.
func (s *State) SymptomsOf(a *Alarm) []Symptom {
	return slices.DeleteFunc(s.Symptoms(), func(y Symptom) bool { return !y.Confirmed || y.Group != a.Cause.Group })
}

// ReportSymptoms reports the symptoms that have appeared, changed or cleared. Apply uses the alarm rules and log time
// to decide which alarms open and close, so a new leader continues where the previous leader stopped. An empty report
// applies only the changes that have become due with time.
type ReportSymptoms struct {
	Present []Symptom
	Absent  []SymptomKey
}

// Kind returns [core.KindReportSymptoms].
func (*ReportSymptoms) Kind() core.Kind { return core.KindReportSymptoms }

// Fields implements [core.Encodable].
func (b *ReportSymptoms) Fields(c *wire.Codec) {
	wire.Slice(c, &b.Present, MaxReported, core.WireEach)
	wire.Slice(c, &b.Absent, MaxReported, core.WireEach)
	c.Extra().End()
}

func (b *ReportSymptoms) apply(tx *core.Tx, s *State) core.Outcome {
	for _, k := range b.Absent {
		if y := s.symptoms.Edit(k); y != nil && y.Confirmed {
			y.Gone = cmp.Or(y.Gone, s.env.Now)
		} else {
			s.symptoms.Remove(k)
		}
	}
	for _, y := range b.Present {
		if !s.putSymptom(y) {
			s.editAlarmTotals().DroppedSymptoms++
		}
	}
	s.reviewAlarms(tx)
	return core.Outcome{}
}

// putSymptom adds or updates a symptom. It reports false if there is no room for a new symptom.
func (s *State) putSymptom(y Symptom) bool {
	y.Severity = cmp.Or(y.Severity, core.Critical)
	y.Since, y.Reported, y.Gone, y.Confirmed = s.env.Now, s.env.Now, 0, false
	switch old, count := s.symptoms.Get(y.SymptomKey), s.symptoms.Len(); {
	case old != nil && old.Confirmed:
		// An updated symptom stays in the same alarm. It must be confirmed again if it is now more severe than it was
		// before and also more severe than the alarm's cause. After that confirmation, the alarm history records that
		// the alarm has worsened.
		y.Since, y.Group, y.Secondary = old.Since, old.Group, old.Secondary
		y.Confirmed = y.Severity >= min(old.Severity, s.alarms.Get(y.Group).Cause.Severity)
	case old != nil:
		y.Since = old.Since
	case count >= maxSymptoms || count >= maxSymptoms*9/10 && y.Severity != core.Critical:
		return false
	}
	s.symptoms.Put(y.SymptomKey, y)
	return true
}

// AlarmsDue reports whether any symptom or alarm is due to change at the given time, even without new symptoms. An
// empty [ReportSymptoms] command then applies the change.
func (s *State) AlarmsDue(at core.Time) (due bool) {
	s.symptoms.Each(func(_ SymptomKey, y *Symptom) { due = due || s.symptomDue(y, at) })
	s.alarms.Each(func(_ string, a *Alarm) { due = due || s.alarmDue(a, at) })
	return due
}

// symptomDue reports whether a symptom has been present long enough to be confirmed, or
// absent long enough to be dropped.
func (s *State) symptomDue(y *Symptom, at core.Time) bool {
	rule, _ := s.AlarmRule(y.Kind)
	if y.Gone != 0 {
		return at.Sub(y.Gone) >= cmp.Or(rule.ClearAfter, 2*time.Minute)
	}
	return !y.Confirmed && at.Sub(y.Since) >= rule.For
}

// alarmDue reports whether it is time to reopen a silenced alarm, or to send a reminder about an open alarm.
func (s *State) alarmDue(a *Alarm, at core.Time) bool {
	if a.State == AlarmSilenced {
		return at >= a.Until
	}
	rule, _ := s.AlarmRule(a.Cause.Kind)
	return a.State == AlarmOpen && rule.Remind > 0 && at.Sub(a.Notified) >= rule.Remind
}

// reviewAlarms confirms the symptoms that have lasted long enough, and drops those that have been absent long enough.
// It then opens, reopens or closes their alarms as needed, and queues reminders.
func (s *State) reviewAlarms(tx *core.Tx) {
	groups := map[string][]Symptom{} // confirmed symptoms by group
	var ripe []Symptom
	for _, y := range s.Symptoms() {
		switch due := s.symptomDue(&y, s.env.Now); {
		case due && y.Gone != 0:
			s.symptoms.Remove(y.SymptomKey)
			if a := s.alarms.Edit(y.Group); a.Cause.SymptomKey == y.SymptomKey {
				a.Cause.Gone = y.Gone
			}
		case due:
			ripe = append(ripe, y)
		case y.Confirmed:
			groups[y.Group] = append(groups[y.Group], y)
		}
	}
	slices.SortFunc(ripe, Symptom.Compare)
	for _, y := range ripe {
		s.confirmSymptom(tx, y, groups[y.Group])
		groups[y.Group] = append(groups[y.Group], y)
	}
	for _, a := range s.List() {
		symptoms, due := groups[a.Cause.Group], s.alarmDue(&a, s.env.Now)
		switch {
		case len(symptoms) == 0 && (a.State != AlarmSilenced || due): // keep a silenced alarm, since symptoms may return during a repair
			s.moveAlarm(tx, a, &SetAlarm{State: AlarmClosed}, nil)
		case due && a.State == AlarmSilenced:
			s.moveAlarm(tx, a, &SetAlarm{State: AlarmOpen}, symptoms)
		case due:
			s.announceAlarm(&a, ChangeReminded, symptoms)
			s.alarms.Put(a.Cause.Group, a)
		}
	}
}

// confirmSymptom marks a reported problem (symptom) as confirmed. It adds the symptom to the alarm for the affected
// carrier, customer or node, and opens that alarm if necessary. The last argument lists the alarm's other confirmed
// symptoms.
func (s *State) confirmSymptom(tx *core.Tx, y Symptom, others []Symptom) {
	y.Confirmed = true
	s.symptoms.Put(y.SymptomKey, y)
	explains := func(o Symptom) bool { return y.Secondary || o.Subject == y.Subject && o.Severity < y.Severity }
	a, there := table.Copy(s.alarms, y.Group)
	switch {
	case !there:
		totals := s.editAlarmTotals()
		totals.Alarms++
		a = Alarm{ID: totals.Alarms, Cause: y, Opened: s.env.Now}
		s.recordAlarm(tx, ChangeOpened, a)
	case !slices.ContainsFunc(others, explains):
		s.worsenAlarm(tx, &a, y)
	}
	s.announceAlarm(&a, ChangeOpened, []Symptom{y})
	s.alarms.Put(y.Group, a)
}

// regroupDelay is how long to wait before notifying operators of a new symptom of an open alarm. The wait lets one
// notification cover several symptoms. It is skipped if the alarm has become more severe.
const regroupDelay = 5 * time.Minute

func (s *State) worsenAlarm(tx *core.Tx, a *Alarm, by Symptom) {
	delay := regroupDelay
	graver := by.Severity < a.Cause.Severity || a.Cause.Secondary || a.Cause.Gone != 0
	if graver {
		a.Cause, delay = by, 0
	}
	// If similar problems are reported just after the alarm opens, do not add them to the alarm's history. Otherwise
	// one incident would produce dozens of entries.
	opening := !graver && a.State == AlarmOpen && s.env.Now.Sub(a.Opened) < defaultDelay
	if a.State == AlarmAcknowledged {
		a.State, a.By, a.Note = AlarmOpen, "", ""
	}
	if worse := *a; !opening {
		worse.Cause = by
		s.recordAlarm(tx, ChangeWorsened, worse)
	}
	for _, c := range s.Channels() {
		if a.State != AlarmSilenced && a.lastSent(c.ID) != 0 && s.subscribes(&c, &by) {
			s.enqueue(a, ChangeWorsened, &c, delay)
		}
	}
}
