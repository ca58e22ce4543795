package metrics

import "tandem/fsm"

// alarms adds the metrics of the alarms in the replicated state, which are the same on all nodes.
func (s *scrape) alarms() {
	var alarms []fsm.Alarm
	var failed map[string]int
	var totals fsm.AlarmTotals
	s.from.State.View(func(st *fsm.State) { alarms, failed, totals = st.Alarms(), st.FailedDeliveries(), st.AlarmTotals() })
	var counts [fsm.Warning + 1][fsm.AlarmClosed]float64
	for _, a := range alarms {
		counts[a.Cause.Severity][a.State]++
	}
	for severity := fsm.Critical; severity <= fsm.Warning; severity++ {
		for state := range fsm.AlarmClosed {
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
