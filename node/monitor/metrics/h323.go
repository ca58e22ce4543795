package metrics

import "tandem/sip/h323"

// h323 adds the sums of the H.323 counters of all service addresses.
func (s *scrape) h323(adapters []*h323.Stats) {
	sums := map[[2]string]uint64{}
	var calls int64
	for _, a := range adapters {
		calls += a.Calls.Load()
		sums[[2]string{H323MessagesTotal, in}] += a.MessagesIn.Load()
		sums[[2]string{H323MessagesTotal, out}] += a.MessagesOut.Load()
		sums[[2]string{H323ErrorsTotal, "malformed"}] += a.Malformed.Load()
		sums[[2]string{H323ErrorsTotal, "limit"}] += a.Limited.Load()
		sums[[2]string{H323ErrorsTotal, "timeout"}] += a.Timeouts.Load()
		sums[[2]string{H323FailoversTotal, "resumed"}] += a.Resumed.Load()
		sums[[2]string{H323FailoversTotal, "lost"}] += a.Lost.Load()
	}
	s.add(H323Legs, float64(calls))
	for k, n := range sums {
		s.add(k[0], float64(n), k[1])
	}
}
