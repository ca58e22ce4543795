package report

import (
	"context"
	"fmt"
	"math"
	"slices"

	"tandem/fsm"
)

// maxAlarms bounds the alarms of a morning report; the newest are left out.
const maxAlarms = 100

// morning adds what broke, what was earned and what is to be billed.
func (j *job) morning(ctx context.Context) error {
	j.Sort = "" // its tables have no column in common
	j.alarms()
	part := func(b breakdown, key, title, by, sort string) breakdown {
		b.key, b.title, b.by, b.sort, b.limit, b.leastAttempts = key, title, by, sort, 10, 0
		return b
	}
	for _, b := range []breakdown{
		part(worst(), "gateways", "Gateways, the worst first", "gateway", "ner"),
		part(causes(), "causes", "Causes", "cause", "-attempts"),
		part(profit(), "profit", "Profit with the largest customers", "customer", "-revenue"),
		part(profit(), "losses", "Least profitable destinations", "destination", "profit"),
		part(bill(), "bill", "Charged to customers", "customer", "-gross"),
		part(settlement(), "settlement", "Owed to carriers", "carrier", "-gross"),
	} {
		if err := b.add(j, ctx); err != nil {
			return err
		}
	}
	j.out.Notes = slices.Compact(j.out.Notes)
	return nil
}

// alarms adds those that were open at some time of the period.
func (j *job) alarms() {
	var found []fsm.AlarmEvent // At is when it closed
	j.State.View(func(s *fsm.State) {
		found = s.AlarmEvents(0, math.MaxInt, func(e *fsm.AlarmEvent) bool { return e.Change == fsm.ChangeClosed && e.At >= logTime(j.from) })
		for _, a := range s.Alarms() {
			found = append(found, fsm.AlarmEvent{Alarm: a})
		}
	})
	found = slices.DeleteFunc(found, func(e fsm.AlarmEvent) bool { return e.Alarm.Opened >= logTime(j.to) })
	slices.SortFunc(found, func(a, b fsm.AlarmEvent) int { return int(a.Alarm.ID) - int(b.Alarm.ID) })
	if len(found) > maxAlarms {
		j.note(fmt.Sprintf("There were %d more alarms.", len(found)-maxAlarms))
		found = found[:maxAlarms]
	}
	clock := func(t fsm.Time) string {
		if t == 0 {
			return ""
		}
		return t.Std().In(j.from.Location()).Format(dateAndMinute)
	}
	t := newTable("alarms", "Alarms", 4, "Alarm", "Severity", "Opened", "Closed")
	for _, e := range found {
		cause := &e.Alarm.Cause
		t.Rows = append(t.Rows, []string{cause.Group + ": " + cause.Subject + " " + cause.Text, cause.Severity.String(), clock(e.Alarm.Opened), clock(e.At)})
	}
	j.out.Tables = append(j.out.Tables, t)
}
