package metrics

import (
	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
)

// alarms adds the metrics of the alarms in the replicated state, which are the same on all nodes.
func (s *scrape) alarms() {
	var alarmList []alarms.Alarm
	var failed map[string]int
	var totals alarms.AlarmTotals
	s.from.State.View(func(st *fsm.State) {
		alarmList, failed, totals = st.Alarms.List(), st.Alarms.FailedDeliveries(), st.Alarms.AlarmTotals()
	})
	var counts [core.Warning + 1][alarms.AlarmClosed]float64
	for _, a := range alarmList {
		counts[a.Cause.Severity][a.State]++
	}
	for severity := core.Critical; severity <= core.Warning; severity++ {
		for state := range alarms.AlarmClosed {
			s.add(Alarms, counts[severity][state], severity.String(), state.String())
		}
	}
	undelivered := 0
	for _, count := range failed {
		undelivered += count
	}
	s.add(AlarmMessagesFailing, float64(undelivered))
	s.add(AlarmMessagesTotal, float64(totals.Delivered), "delivered")
	s.add(AlarmMessagesTotal, float64(totals.DroppedDeliveries), "dropped")
	s.add(AlarmSymptomsDroppedTotal, float64(totals.DroppedSymptoms))
}
