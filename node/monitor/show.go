package monitor

import (
	"cmp"
	"slices"

	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/notify/alarm"
)

// Current returns the alarms that are not closed, most severe first. It starts from the alarms in the replicated state
// and updates them with the current findings of the nodes' checks (the argument "seen"). Findings that are not in the
// state yet appear as pending. The list is therefore correct even without a quorum, when the state cannot change.
func Current(s *fsm.State, seen []alarm.Alarm, now core.Time) []client.Alarm {
	recorded := s.Alarms.Symptoms()
	// Always include critical findings, even if their rule is disabled. Most of them mark the cluster as degraded, and
	// operators must be able to see why.
	wanted, critical := checked(s, seen, now)
	symptoms := byKey(grouped(s, append(wanted, critical...), recorded, now))
	cutOff := slices.ContainsFunc(seen, func(a alarm.Alarm) bool { return a.Kind == alarm.Lease })
	for _, y := range recorded {
		if fresh, ok := symptoms[y.SymptomKey]; ok {
			fresh.Since = y.Since
			symptoms[y.SymptomKey] = fresh
		} else if y.Confirmed {
			if alarm.Kind(y.Kind).Known() && !cutOff {
				y.Gone = cmp.Or(y.Gone, now)
			}
			symptoms[y.SymptomKey] = y
		}
	}
	groups := map[string][]alarms.Symptom{}
	for _, y := range symptoms {
		groups[y.Group] = append(groups[y.Group], y)
	}
	out := []client.Alarm{}
	for _, a := range s.Alarms.List() {
		out = append(out, show(&a, groups[a.Cause.Group]))
		delete(groups, a.Cause.Group)
	}
	for _, pending := range groups {
		out = append(out, show(&alarms.Alarm{Cause: pending[0]}, pending))
	}
	slices.SortFunc(out, func(a, b client.Alarm) int {
		return cmp.Or(a.Gone.Compare(b.Gone.Time), cmp.Compare(core.SeverityNamed(a.Severity), core.SeverityNamed(b.Severity)),
			a.Since.Compare(b.Since.Time), cmp.Compare(a.Group, b.Group))
	})
	return out
}

// Find returns the alarm with the given ID from the replicated state, including a closed alarm that is still in the
// history. It returns the zero Alarm if there is none.
func Find(s *fsm.State, id uint64) client.Alarm {
	for _, a := range s.Alarms.List() {
		if a.ID == id {
			return show(&a, s.Alarms.SymptomsOf(&a))
		}
	}
	if last := s.Alarms.AlarmEvents(0, 1, func(e *alarms.AlarmEvent) bool { return e.Alarm.ID == id }); len(last) > 0 {
		return ShowEvent(&last[0]).Alarm
	}
	return client.Alarm{}
}

// ShowEvent converts an alarm event to its API representation.
func ShowEvent(e *alarms.AlarmEvent) client.AlarmEvent {
	out := client.AlarmEvent{Seq: e.Seq, At: timeOf(e.At), Change: e.Change.String(), Alarm: show(&e.Alarm, nil)}
	if e.Change == alarms.ChangeClosed {
		out.Alarm.Closed = out.At
	}
	return out
}

func show(a *alarms.Alarm, symptoms []alarms.Symptom) client.Alarm {
	out := client.Alarm{
		ID: a.ID, State: a.State.String(), Group: a.Cause.Group, Symptom: showSymptom(a.Cause),
		Opened: timeOf(a.Opened), Until: timeOf(a.Until), By: a.By, Note: a.Note,
	}
	if a.ID == 0 {
		out.State = client.AlarmPending
	}
	slices.SortFunc(symptoms, alarms.Symptom.Compare)
	for i, y := range symptoms {
		if i == 0 {
			out.Symptom = showSymptom(y)
		} else {
			out.Others = append(out.Others, showSymptom(y))
		}
	}
	return out
}

func showSymptom(y alarms.Symptom) client.Symptom {
	return client.Symptom{
		Severity: y.Severity.String(), Kind: y.Kind, Subject: y.Subject, Text: y.Text, Meaning: y.Meaning, Next: y.Next,
		Since: timeOf(y.Since), Gone: timeOf(y.Gone), Nodes: append([]string{}, y.Nodes...),
	}
}

func timeOf(t core.Time) client.Time {
	if t == 0 {
		return client.Time{}
	}
	return client.Time{Time: t.Std()}
}
