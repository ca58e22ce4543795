package alarms

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// ExternalAlarm is the alarm kind for problems that external systems report through [RaiseAlarm].
const ExternalAlarm = "external"

const (
	maxExternalAlarms = 200 // keeps external systems from crowding out the switch's own alarms
	maxSilence        = 31 * 24 * time.Hour
)

// SetAlarm acknowledges, silences, reopens or closes an alarm.
type SetAlarm struct {
	ID       uint64
	State    AlarmState
	For      time.Duration // length of a silence, at most 31 days
	By, Note string
}

// Kind returns [core.KindSetAlarm].
func (*SetAlarm) Kind() core.Kind { return core.KindSetAlarm }

// Fields implements [core.Encodable].
func (b *SetAlarm) Fields(c *wire.Codec) {
	c.Uint(&b.ID)
	wire.Enum(c, &b.State, AlarmClosed)
	wire.Int(c, &b.For)
	core.WireName(c, &b.By)
	core.WireMemo(c, &b.Note)
	c.Extra().End()
}

func (b *SetAlarm) apply(tx *core.Tx, s *State) core.Outcome {
	all := s.List()
	i := slices.IndexFunc(all, func(a Alarm) bool { return a.ID == b.ID })
	if i < 0 {
		return core.Reject(core.NotFound, fmt.Sprintf("alarm %d not found or already closed", b.ID))
	}
	a := all[i]
	symptoms := s.SymptomsOf(&a)
	lasts := slices.ContainsFunc(symptoms, func(y Symptom) bool { return y.Gone == 0 && !s.closedByHand(&y) })
	switch {
	case schema.CheckText(b.Note) != nil:
		return core.Invalidf("note", "must not contain control characters")
	case b.State == AlarmSilenced && (b.For <= 0 || b.For > maxSilence):
		return core.Invalidf("for", "enter how long to silence the alarm, up to 31 days")
	case b.State == AlarmClosed && lasts:
		return core.Reject(core.Conflict, fmt.Sprintf("alarm %d cannot be closed because the problem still exists: "+
			"acknowledge or silence the alarm, or change its rule", b.ID))
	case b.State == AlarmOpen && a.State == AlarmOpen:
		return core.Outcome{}
	}
	s.moveAlarm(tx, a, b, symptoms)
	s.reviewAlarms(tx) // closes the alarm if only the silence kept it open
	return core.Outcome{}
}

// moveAlarm changes the state of an alarm, for example to silenced or closed. It updates the alarm's notifications and
// records the change.
func (s *State) moveAlarm(tx *core.Tx, a Alarm, to *SetAlarm, symptoms []Symptom) {
	a.State, a.By, a.Note, a.Until = to.State, to.By, to.Note, 0
	switch to.State {
	case AlarmOpen:
		s.announceAlarm(&a, ChangeReopened, symptoms)
	case AlarmSilenced:
		a.Until = s.env.Now.Add(to.For)
		s.withdrawMessages(&a)
	case AlarmClosed:
		for _, c := range s.Channels() {
			if c.SendClosed && a.lastSent(c.ID) != 0 {
				s.enqueue(&a, ChangeClosed, &c, 0)
			}
		}
		for _, y := range symptoms {
			s.symptoms.Remove(y.SymptomKey)
		}
	}
	s.recordAlarm(tx, AlarmChange(to.State), a)
	if to.State == AlarmClosed {
		s.alarms.Remove(a.Cause.Group)
	} else {
		s.alarms.Put(a.Cause.Group, a)
	}
}

// RaiseAlarm opens an alarm on behalf of another system, or updates the external alarm with the same subject. The alarm
// remains until [SetAlarm] closes it. Result.Count is the alarm's ID.
type RaiseAlarm struct {
	Subject    string
	Severity   core.Severity
	Text, Next string
}

// Kind returns [core.KindRaiseAlarm].
func (*RaiseAlarm) Kind() core.Kind { return core.KindRaiseAlarm }

// Fields implements [core.Encodable].
func (b *RaiseAlarm) Fields(c *wire.Codec) {
	core.WireName(c, &b.Subject)
	wire.Enum(c, &b.Severity, core.Warning)
	core.WireMemo(c, &b.Text)
	core.WireMemo(c, &b.Next)
	c.Extra().End()
}

func (b *RaiseAlarm) apply(tx *core.Tx, s *State) core.Outcome {
	if err := core.ValidName(b.Subject); err != nil {
		return core.Invalidf("subject", "%v", err)
	}
	if b.Text == "" || schema.CheckText(b.Text+b.Next) != nil {
		return core.Invalidf("text", "must be a single line that describes the problem")
	}
	y := Symptom{
		SymptomKey: SymptomKey{ExternalAlarm, b.Subject}, Group: ExternalAlarm + " " + b.Subject, Severity: cmp.Or(b.Severity, core.Major),
		Text: b.Text, Meaning: "an external system reported this problem", Next: cmp.Or(b.Next, "fix the problem, then close this alarm"),
	}
	others := slices.DeleteFunc(s.symptoms.Keys(), func(k SymptomKey) bool { return k.Kind != ExternalAlarm || k == y.SymptomKey })
	if len(others) >= maxExternalAlarms || !s.putSymptom(y) {
		return core.Reject(core.Full, fmt.Sprintf("%d alarms from external systems are open: close some of them first", len(others)))
	}
	s.reviewAlarms(tx)
	a, _ := table.Copy(s.alarms, y.Group)
	return core.Outcome{Count: a.ID}
}
