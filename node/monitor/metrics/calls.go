package metrics

import (
	"tandem/node/call"
	"tandem/node/call/lookup"
	"tandem/node/edge/health"
	"tandem/node/edge/phones"
)

// result returns the label of a counter that records the outcome of a call, or "" for any other counter. The remaining
// counters record events during calls and get their label from event.
func result(c call.Counter) string {
	switch c {
	case call.Answered:
		return "answered"
	case call.Canceled:
		return "canceled"
	case call.Failed:
		return "failed"
	case call.Rejected:
		return "rejected"
	case call.NoAnswerCalls:
		return "no-answer"
	case call.RefusedState:
		return "refused"
	case call.RefusedPending:
		return "refused-pending"
	case call.RefusedLate:
		return "refused-late"
	case call.RefusedBusy:
		return "refused-busy"
	case call.RefusedServing:
		return "refused-not-serving"
	case call.RefusedMessage:
		return "refused-message"
	case call.Voided:
		return "voided"
	case call.Unanswerable:
		return "unanswerable"
	}
	return ""
}

func event(c call.Counter) string {
	switch c {
	case call.Received:
		return "received"
	case call.Placed:
		return "placed"
	case call.Ended:
		return "ended"
	case call.Attempts:
		return "try"
	case call.Proofs:
		return "proof"
	case call.SkippedFull:
		return "skipped-full"
	case call.Extended:
		return "extended"
	case call.ExtendRefused:
		return "extend-refused"
	case call.CutCredit:
		return "cut-credit"
	case call.CutLimit:
		return "cut-limit"
	case call.MediaTimeouts:
		return "media-timeout"
	case call.NoPorts:
		return "no-media-ports"
	case call.StreamsRefused:
		return "stream-refused"
	case call.Unresolved:
		return "unresolved-host"
	case call.Outboxed:
		return "outboxed"
	case call.Adoptions:
		return "adopted"
	case call.Reaped:
		return "reaped"
	case call.Vanished:
		return "vanished"
	case call.Unacknowledged:
		return "unacknowledged"
	case call.ReapSkipped:
		return "reap-skipped"
	case call.Displaced:
		return "displaced"
	case call.Orphaned:
		return "orphaned"
	case call.Refreshes:
		return "session-refresh"
	case call.SessionTimeouts:
		return "session-timeout"
	case call.WrongSource:
		return "wrong-source"
	case call.Denied:
		return "denied"
	case call.Glares:
		return "glare"
	case call.AckTimeouts:
		return "ack-timeout"
	case call.Unmatched:
		return "unmatched"
	case call.Dropped:
		return "dropped"
	}
	return ""
}

func (s *scrape) calls(c *call.Control) {
	s.add(CallsActive, float64(c.Live()))
	s.add(CallsPending, float64(c.Pending()))
	stats := c.Stats()
	for i := range call.Counters {
		n := float64(stats.Get(i))
		if name := result(i); name != "" {
			s.add(CallsTotal, n, name)
		} else if name := event(i); name != "" {
			s.add(CallEventsTotal, n, name)
		}
	}
}

// checks adds the metrics of the OPTIONS health checks of gateways.
func (s *scrape) checks(h *health.Checker) {
	missed := h.Stats().Misses.Load()
	s.add(GatewayChecksTotal, float64(h.Stats().Checks.Load()-min(missed, h.Stats().Checks.Load())), "answered")
	s.add(GatewayChecksTotal, float64(missed), "missed")
}

// phones adds the metrics of phones that register or try to register.
func (s *scrape) phones(p *phones.Stats) {
	for _, e := range []struct {
		name string
		n    uint64
	}{
		{"register", p.Registers.Load()}, {"bound", p.Bound.Load()}, {"refreshed", p.Refreshed.Load()}, {"uncommitted", p.Uncommitted.Load()},
		{"challenged", p.Challenged.Load()}, {"wrong", p.Wrong.Load()}, {"unusable", p.Unusable.Load()}, {"suspended", p.Suspended.Load()},
		{"refused", p.Refused.Load()}, {"limited", p.Limited.Load()}, {"blocked", p.Blocked.Load()}, {"silenced", p.Silenced.Load()}, {"probe", p.Probes.Load()}, {"lost", p.Lost.Load()},
	} {
		s.add(PhoneEventsTotal, float64(e.n), e.name)
	}
}

func (s *scrape) lookups(counts map[lookup.Outcome]uint64) {
	for o, n := range counts {
		s.add(LookupsTotal, float64(n), o.Lookup, o.Result)
	}
}
