package report

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
)

// maxAlarms is the maximum number of alarms in a morning report. If there are more, the newest are omitted.
const maxAlarms = 100

// morning adds the tables of the morning report: alarms and failures, profit, and the amounts to be billed.
func (j *job) morning(ctx context.Context) error {
	j.Sort = "" // the tables have no common column to sort by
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
	if err := cmp.Or(j.fees(ctx, margins, false), j.fees(ctx, charges, false), j.fees(ctx, costs, false)); err != nil {
		return err
	}
	j.out.Notes = slices.Compact(j.out.Notes)
	return nil
}

// alarms adds a table of the alarms that were open at any time during the period.
func (j *job) alarms() {
	var found []alarms.AlarmEvent // At is the time the alarm closed, or 0 if it is still open
	j.State.View(func(s *fsm.State) {
		found = s.Alarms.AlarmEvents(0, math.MaxInt, func(e *alarms.AlarmEvent) bool { return e.Change == alarms.ChangeClosed && e.At >= logTime(j.from) })
		for _, a := range s.Alarms.List() {
			found = append(found, alarms.AlarmEvent{Alarm: a})
		}
	})
	found = slices.DeleteFunc(found, func(e alarms.AlarmEvent) bool { return e.Alarm.Opened >= logTime(j.to) })
	slices.SortFunc(found, func(a, b alarms.AlarmEvent) int { return int(a.Alarm.ID) - int(b.Alarm.ID) })
	if len(found) > maxAlarms {
		j.note(fmt.Sprintf("There were %d more alarms.", len(found)-maxAlarms))
		found = found[:maxAlarms]
	}
	clock := func(t core.Time) string {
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
