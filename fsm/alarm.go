package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// Severity says how urgent an alarm is.
type Severity uint8

// The severities of ITU-T X.733, most severe first.
const (
	Critical Severity = 1 + iota // calls or money are affected, or will be at the next failure: act now
	Major                        // service is degraded: act within hours
	Minor                        // act today
	Warning                      // nothing is affected yet: act within days
)

var (
	severityNames = []string{"", "critical", "major", "minor", "warning"}
	alarmSeverity = schema.Enum[Severity](severityNames...)
)

// String returns the severity's name.
func (v Severity) String() string { return named(severityNames, int(v)) }

// SeverityNamed returns the severity with the given name, or 0 if the name is unknown.
func SeverityNamed(name string) Severity { return Severity(max(slices.Index(severityNames, name), 0)) }

// AlarmState says what operators have done about an alarm.
type AlarmState uint8

// The states of an alarm.
const (
	AlarmOpen         AlarmState = iota
	AlarmAcknowledged            // being handled: no reminders, but it reopens if it worsens
	AlarmSilenced                // no messages are sent until Alarm.Until
	AlarmClosed
)

var alarmStateNames = []string{"open", "acknowledged", "silenced", "closed"}

// String returns the state's name.
func (v AlarmState) String() string { return named(alarmStateNames, int(v)) }

// AlarmStateNamed returns the state with the given name, or AlarmOpen if the name is unknown.
func AlarmStateNamed(name string) AlarmState {
	return AlarmState(max(slices.Index(alarmStateNames, name), 0))
}

// Alarm groups the symptoms of one carrier, node or customer into a single incident for operators to handle.
type Alarm struct {
	ID       uint64 // sequential, without gaps
	State    AlarmState
	Cause    Symptom // first most severe symptom, kept after it clears; Group is the alarm's key
	Opened   Time
	Until    Time   // when a silence ends
	By, Note string // the operator who set the state, and the operator's note
	Notified Time   // when messages were last queued for channels
	Sent     []Sent // last message per channel; replaced, never modified in place
}

// AlarmChange is a kind of change to an alarm.
type AlarmChange uint8

// The kinds of change. The first four have the same values as the states that they lead to.
const (
	ChangeReopened AlarmChange = iota // by an operator, or because a silence ended
	ChangeAcknowledged
	ChangeSilenced
	ChangeClosed
	ChangeOpened
	ChangeWorsened
	ChangeReminded // only in messages, never in the history
)

// String returns the change's name.
func (v AlarmChange) String() string {
	return named([]string{"reopened", "acknowledged", "silenced", "closed", "opened", "worsened", "reminded"}, int(v))
}

// AlarmEvent is one change in the history of alarms.
type AlarmEvent struct {
	Seq    uint64 // sequential, without gaps
	At     Time
	Change AlarmChange
	// Alarm is the alarm after the change, without Sent. If the alarm has worsened, Cause is the new symptom.
	Alarm Alarm
}

// maxAlarmEvents limits the alarm history, which takes about 500 bytes per event. The oldest events are dropped.
const maxAlarmEvents = 10_000

// AlarmTotals holds the cluster's counters for alarms and their messages.
type AlarmTotals struct {
	Alarms, Events, Deliveries uint64 // the last ID or sequence number assigned to each
	Delivered                  uint64
	DroppedSymptoms            uint64 // reports dropped because there were too many symptoms
	DroppedDeliveries          uint64 // undelivered messages dropped to make room for newer messages
	Backup                     Time   // time of the last backup or, before the first, when monitoring began
}

// alarmTables holds the tables of the state that concern alarms.
type alarmTables struct {
	channels    table[string, Channel]
	alarmRules  table[string, AlarmRule]
	symptoms    table[SymptomKey, Symptom]
	alarms      table[string, Alarm] // keyed by group; closed alarms exist only in the history
	alarmEvents table[uint64, AlarmEvent]
	deliveries  table[uint64, Delivery]
	alarmTotals table[uint64, AlarmTotals] // a single record with key 0
}

func (s *State) buildAlarms() {
	serial := func(n *uint64, c *wire.Codec) { c.Uint(n) }
	s.channels = addTable(s, text(recordChannel, (*Channel).fields))
	s.alarmRules = addTable(s, text(recordAlarmRule, (*AlarmRule).fields))
	s.symptoms = addTable(s, shape[SymptomKey, Symptom]{kind: recordSymptom, key: (*SymptomKey).fields, value: (*Symptom).fields, order: SymptomKey.compare})
	s.alarms = addTable(s, shape[string, Alarm]{
		kind: recordAlarm, key: func(k *string, c *wire.Codec) { memo(c, k) }, value: (*Alarm).fields, order: strings.Compare,
	})
	s.alarmEvents = addTable(s, shape[uint64, AlarmEvent]{kind: recordAlarmEvent, key: serial, value: (*AlarmEvent).fields, order: cmp.Compare[uint64]})
	s.deliveries = addTable(s, shape[uint64, Delivery]{kind: recordDelivery, key: serial, value: (*Delivery).fields, order: cmp.Compare[uint64]})
	s.alarmTotals = addTable(s, shape[uint64, AlarmTotals]{kind: recordAlarmTotals, key: serial, value: (*AlarmTotals).fields, order: cmp.Compare[uint64]})
}

// alarmCommand is implemented by the commands that change alarmTables.
type alarmCommand interface {
	Body
	changeAlarms(*State) Result
}

func (s *State) editAlarmTotals() *AlarmTotals {
	if t := s.alarmTotals.edit(0); t != nil {
		return t
	}
	return s.alarmTotals.put(0, AlarmTotals{Backup: s.now})
}

// recordAlarm adds a change to the alarm history and emits a notification for it.
func (s *State) recordAlarm(change AlarmChange, a Alarm) {
	totals := s.editAlarmTotals()
	totals.Events++
	a.Sent = nil
	s.alarmEvents.put(totals.Events, AlarmEvent{Seq: totals.Events, At: s.now, Change: change, Alarm: a})
	s.notifyAlarm(change, &a)
	if totals.Events > maxAlarmEvents {
		s.alarmEvents.remove(totals.Events - maxAlarmEvents)
	}
}

// Alarms returns the alarms that are not closed, sorted by group.
func (s *State) Alarms() []Alarm { return allOf(s.alarms) }

// AlarmTotals returns the counters for alarms and their messages.
func (s *State) AlarmTotals() AlarmTotals {
	totals, _ := one(s.alarmTotals, 0)
	return totals
}

// AlarmEvents returns up to limit matching events, newest first. If before is not 0, it returns only events with a
// lower sequence number.
func (s *State) AlarmEvents(before uint64, limit int, match func(*AlarmEvent) bool) (out []AlarmEvent) {
	seq := s.AlarmTotals().Events
	if before != 0 {
		seq = min(seq, before-1)
	}
	for e := s.alarmEvents.get(seq); e != nil && len(out) < limit; e = s.alarmEvents.get(e.Seq - 1) {
		if match(e) {
			out = append(out, *e)
		}
	}
	return out
}

// checkAlarms verifies that every confirmed symptom has an alarm, and that every alarm without a confirmed symptom is
// silenced.
func (s *State) checkAlarms() error {
	groups := map[string]bool{}
	for _, y := range s.Symptoms() {
		if y.Confirmed && s.alarms.get(y.Group) == nil || !y.Confirmed && y.Gone != 0 {
			return fmt.Errorf("symptom %s %s has no alarm", y.Kind, y.Subject)
		}
		groups[y.Group] = groups[y.Group] || y.Confirmed
	}
	for _, a := range s.Alarms() {
		if !groups[a.Cause.Group] && a.State != AlarmSilenced {
			return fmt.Errorf("alarm %d has no symptom", a.ID)
		}
	}
	return nil
}

// allOf returns copies of all records of a small table, in key order.
func allOf[K comparable, V any](t table[K, V]) []V {
	out := make([]V, 0, t.len())
	for _, k := range t.keys() {
		out = append(out, *t.get(k))
	}
	return out
}

// BackupTaken records that a node has written a complete backup.
type BackupTaken struct{}

// Kind returns [KindBackupTaken].
func (*BackupTaken) Kind() Kind { return KindBackupTaken }

func (*BackupTaken) fields(c *wire.Codec) { c.Extra().End() }

func (*BackupTaken) changeAlarms(s *State) Result {
	s.editAlarmTotals().Backup = s.now
	return Result{}
}

func (a *Alarm) fields(c *wire.Codec) {
	c.Uint(&a.ID)
	wire.Enum(c, &a.State, AlarmClosed)
	a.Cause.fields(c)
	wire.Int(c, &a.Opened)
	wire.Int(c, &a.Until)
	name(c, &a.By)
	memo(c, &a.Note)
	wire.Int(c, &a.Notified)
	wire.Slice(c, &a.Sent, maxChannels, each)
	c.Extra().End()
}

func (e *AlarmEvent) fields(c *wire.Codec) {
	c.Uint(&e.Seq)
	wire.Int(c, &e.At)
	wire.Enum(c, &e.Change, ChangeReminded)
	e.Alarm.fields(c)
	c.Extra().End()
}

func (t *AlarmTotals) fields(c *wire.Codec) {
	for _, n := range []*uint64{&t.Alarms, &t.Events, &t.Deliveries, &t.Delivered, &t.DroppedSymptoms, &t.DroppedDeliveries} {
		c.Uint(n)
	}
	wire.Int(c, &t.Backup)
	c.Extra().End()
}
