package alarms

import (
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// AlarmState says what operators have done about an alarm.
type AlarmState uint8

// The states of an alarm.
const (
	AlarmOpen         AlarmState = iota
	AlarmAcknowledged            // being handled; sends no reminders, but reopens if the problem gets worse
	AlarmSilenced                // no messages are sent until Alarm.Until
	AlarmClosed
)

var alarmStateNames = []string{"open", "acknowledged", "silenced", "closed"}

// String returns the state's name.
func (v AlarmState) String() string { return core.EnumName(alarmStateNames, int(v)) }

// AlarmStateNamed returns the state with the given name, or AlarmOpen if the name is unknown.
func AlarmStateNamed(name string) AlarmState {
	return AlarmState(max(slices.Index(alarmStateNames, name), 0))
}

// Alarm groups the symptoms of one carrier, node or customer into a single incident for operators to handle.
type Alarm struct {
	ID       uint64 // sequential, without gaps
	State    AlarmState
	Cause    Symptom // most severe symptom, kept after it clears; its Group is the alarm's key
	Opened   core.Time
	Until    core.Time // when a silence ends
	By, Note string    // the operator who set the state, and the operator's note
	Notified core.Time // when messages about the alarm were last queued for sending
	Sent     []Sent    // last message per channel; replaced, never modified in place
}

// Fields implements [core.Encodable].
func (a *Alarm) Fields(c *wire.Codec) {
	c.Uint(&a.ID)
	wire.Enum(c, &a.State, AlarmClosed)
	a.Cause.Fields(c)
	wire.Int(c, &a.Opened)
	wire.Int(c, &a.Until)
	core.WireName(c, &a.By)
	core.WireMemo(c, &a.Note)
	wire.Int(c, &a.Notified)
	wire.Slice(c, &a.Sent, maxChannels, core.WireEach)
	c.Extra().End()
}

// AlarmChange is a kind of change to an alarm.
type AlarmChange uint8

// The kinds of alarm change. The first four set an [AlarmState], and have the same numeric value as that state.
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
	return core.EnumName([]string{"reopened", "acknowledged", "silenced", "closed", "opened", "worsened", "reminded"}, int(v))
}

// AlarmEvent is one change in the history of alarms.
type AlarmEvent struct {
	Seq    uint64 // sequential, without gaps
	At     core.Time
	Change AlarmChange
	// Alarm is a copy of the alarm after the change, with its Sent field left empty. If the change is that the alarm
	// has worsened, Alarm.Cause holds the symptom that made it worse.
	Alarm Alarm
}

// Fields implements [core.Encodable].
func (e *AlarmEvent) Fields(c *wire.Codec) {
	c.Uint(&e.Seq)
	wire.Int(c, &e.At)
	wire.Enum(c, &e.Change, ChangeReminded)
	e.Alarm.Fields(c)
	c.Extra().End()
}

// maxAlarmEvents limits the alarm history, which takes about 500 bytes per event. The oldest events are dropped.
const maxAlarmEvents = 10_000

// AlarmTotals holds the cluster's counters for alarms and their messages.
type AlarmTotals struct {
	Alarms, Events, Deliveries uint64 // the last ID or sequence number assigned to each
	Delivered                  uint64
	DroppedSymptoms            uint64    // reports dropped because there were too many symptoms
	DroppedDeliveries          uint64    // undelivered messages dropped to make room for newer messages
	Backup                     core.Time // time of the last backup, or the start of monitoring if there was none
}

// Fields implements [core.Encodable].
func (t *AlarmTotals) Fields(c *wire.Codec) {
	for _, n := range []*uint64{&t.Alarms, &t.Events, &t.Deliveries, &t.Delivered, &t.DroppedSymptoms, &t.DroppedDeliveries} {
		c.Uint(n)
	}
	wire.Int(c, &t.Backup)
	c.Extra().End()
}

func (s *State) editAlarmTotals() *AlarmTotals {
	if t := s.alarmTotals.Edit(0); t != nil {
		return t
	}
	return s.alarmTotals.Put(0, AlarmTotals{Backup: s.env.Now})
}

// recordAlarm adds a change to the alarm history and emits a notification for it.
func (s *State) recordAlarm(tx *core.Tx, change AlarmChange, a Alarm) {
	totals := s.editAlarmTotals()
	totals.Events++
	a.Sent = nil
	s.alarmEvents.Put(totals.Events, AlarmEvent{Seq: totals.Events, At: s.env.Now, Change: change, Alarm: a})
	s.notifyAlarm(tx, change, &a)
	if totals.Events > maxAlarmEvents {
		s.alarmEvents.Remove(totals.Events - maxAlarmEvents)
	}
}

func (s *State) notifyAlarm(tx *core.Tx, change AlarmChange, a *Alarm) {
	tx.Notify(core.Notice{
		Type:  core.NoticeType("alarm." + change.String()),
		Alarm: a.ID, Severity: a.Cause.Severity, Subject: a.Cause.Subject, Reason: a.Cause.Text,
	})
}

// List returns the alarms that are not closed, sorted by group.
func (s *State) List() []Alarm { return table.All(s.alarms) }

// AlarmTotals returns the counters for alarms and their messages.
func (s *State) AlarmTotals() AlarmTotals {
	totals, _ := table.Copy(s.alarmTotals, 0)
	return totals
}

// AlarmEvents returns up to limit matching events, newest first. If the argument before is not 0, only events with a
// lower sequence number are returned.
func (s *State) AlarmEvents(before uint64, limit int, match func(*AlarmEvent) bool) (out []AlarmEvent) {
	seq := s.AlarmTotals().Events
	if before != 0 {
		seq = min(seq, before-1)
	}
	for e := s.alarmEvents.Get(seq); e != nil && len(out) < limit; e = s.alarmEvents.Get(e.Seq - 1) {
		if match(e) {
			out = append(out, *e)
		}
	}
	return out
}

// BackupTaken records that a node has written a complete backup.
type BackupTaken struct {
	// Export records instead that an export is about to be written. Its only effect is an entry in the audit trail. It
	// is set only from [core.LevelExports] on.
	Export bool
}

// Kind returns [core.KindBackupTaken].
func (*BackupTaken) Kind() core.Kind { return core.KindBackupTaken }

// Fields implements [core.Encodable].
func (b *BackupTaken) Fields(c *wire.Codec) {
	x := c.Extra()
	wire.Add(&x, 1, &b.Export, (*wire.Codec).Bool)
	x.End()
}

func (b *BackupTaken) apply(_ *core.Tx, s *State) core.Outcome {
	if !b.Export {
		s.editAlarmTotals().Backup = s.env.Now
	}
	return core.Outcome{}
}
