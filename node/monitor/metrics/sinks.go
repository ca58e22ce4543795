package metrics

import "tandem/node/client"

func (s *scrape) sinks() {
	if s.from.Sinks == nil {
		return
	}
	for id, k := range s.from.Sinks() {
		failing := 0.0
		if k.State == client.SinkFailing {
			failing = 1
		}
		s.add(SinkFailing, failing, id)
		s.add(SinkBacklog, float64(k.Backlog), id)
		s.add(SinkDeliveredTotal, float64(k.Delivered), id)
		s.add(SinkLostTotal, float64(k.Lost), id)
	}
}
