package metrics

import "tandem/fsm/core"

// history adds the metrics of everything that counts against the disk budget of the history.
func (s *scrape) history() {
	s.traces(&s.from)
	if s.from.History == nil {
		return
	}
	h := s.from.History()
	s.add(HistoryBytes, float64(h.Bytes))
	s.add(HistoryBudgetBytes, float64(h.Budget))
	s.add(HistoryLeftSeconds, float64(max(h.DaysLeft*core.SecondsPerDay, -1)))
	s.add(HistoryOrders, float64(h.Orders))
	s.add(HistoryDamageTotal, float64(h.Damaged))
	for _, t := range h.Tables {
		for state, rows := range map[string]uint64{"sealed": t.Sealed, "unsealed": t.Unsealed, "lost": t.Lost} {
			s.add(HistoryRows, float64(rows), t.Name, state)
		}
	}
}
