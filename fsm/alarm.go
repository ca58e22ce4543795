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

// The severities of ITU-T X.733, the gravest first.
const (
	Critical Severity = 1 + iota // calls or money suffer, or will with the next failure: act now
	Major                        // service is degraded: act within hours
	Minor                        // act today
	Warning                      // nobody suffers yet: act within days
)

var (
	severityNames = []string{"", "critical", "major", "minor", "warning"}
	alarmSeverity = schema.Enum[Severity](severityNames...)
)

// String returns the severity's name.
func (v Severity) String() string { return named(severityNames, int(v)) }

// SeverityNamed returns the severity of a name, or 0.
func SeverityNamed(name string) Severity { return Severity(max(slices.Index(severityNames, name), 0)) }

// AlarmState says what operators have done about an alarm.
type AlarmState uint8

// The states of an alarm.
const (
	AlarmOpen         AlarmState = iota
	AlarmAcknowledged            // somebody sees to it: no reminders, but it opens again if it worsens
	AlarmSilenced                // no messages at all until a time
	AlarmClosed
)

var alarmStateNames = []string{"open", "acknowledged", "silenced", "closed"}

// String returns the state's name.
func (v AlarmState) String() string { return named(alarmStateNames, int(v)) }

// AlarmStateNamed returns the state of a name, or AlarmOpen.
func AlarmStateNamed(name string) AlarmState {
	return AlarmState(max(slices.Index(alarmStateNames, name), 0))
}

// Alarm is the symptoms of one carrier, node or customer, as one thing to see to.
type Alarm struct {
	ID       uint64 // dense
	State    AlarmState
	Cause    Symptom // the first of its gravest symptoms, kept when it is gone; its group is the alarm's
	Opened   Time
	Until    Time   // the end of a silence
	By, Note string // of the operator who set the state
	Notified Time   // when channels were last given a message
	Sent     []Sent // replaced as a whole
}

// AlarmChange is what happens to an alarm.
type AlarmChange uint8

// The changes. The first ones are numbered as the states that they lead to.
const (
	ChangeReopened AlarmChange = iota // by an operator, or at the end of a silence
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
	Seq    uint64 // dense
	At     Time
	Change AlarmChange
	// Alarm is as the change left it, without Sent. If it has worsened, Cause is the new symptom.
	Alarm Alarm
}

// maxAlarmEvents bounds the history, at about 500 bytes an event: the oldest go.
const maxAlarmEvents = 10_000

// AlarmTotals is what the state counts about alarms.
type AlarmTotals struct {
	Alarms, Events, Deliveries uint64 // numbers of the last ones
	Delivered                  uint64
	DroppedSymptoms            uint64 // reports beyond the bound of symptoms
	DroppedDeliveries          uint64 // undelivered when newer ones took their place
	Backup                     Time   // of the last backup; before the first, since when one is expected
}

// alarmTables is the part of the state that is about alarms.
type alarmTables struct {
	channels    table[string, Channel]
	alarmRules  table[string, AlarmRule]
	symptoms    table[SymptomKey, Symptom]
	alarms      table[string, Alarm] // by group; closed ones are only in the history
	alarmEvents table[uint64, AlarmEvent]
	deliveries  table[uint64, Delivery]
	alarmTotals table[uint64, AlarmTotals] // one record, of key 0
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

// alarmCommand is a command about alarms.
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

// recordAlarm adds a change to the history.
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

// Alarms returns those that are not closed, by group.
func (s *State) Alarms() []Alarm { return allOf(s.alarms) }

// AlarmTotals returns what the state counts about alarms.
func (s *State) AlarmTotals() AlarmTotals {
	totals, _ := one(s.alarmTotals, 0)
	return totals
}

// AlarmEvents returns, newest first, at most limit events that match. They are those before
// a sequence number, unless that is 0.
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

// checkAlarms verifies that each confirmed symptom has its alarm, and that only a silence
// keeps an alarm without one.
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

// allOf returns copies of all records of a small table, in order.
func allOf[K comparable, V any](t table[K, V]) []V {
	out := make([]V, 0, t.len())
	for _, k := range t.keys() {
		out = append(out, *t.get(k))
	}
	return out
}

// BackupTaken says that a node has written a whole backup.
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
