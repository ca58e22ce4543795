package metrics

import (
	"sync/atomic"

	"tandem/node/call"
	"tandem/node/call/lookup"
	"tandem/node/edge/gatekeeper"
	"tandem/node/edge/health"
	"tandem/node/edge/phones"
)

// result returns the metric label for a counter of call outcomes, such as "answered". It returns "" if the counter
// counts mid-call events instead of outcomes.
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
	case call.ReportsLost:
		return "report-lost"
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
	case call.PartyMoves:
		return "party-moved"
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
	return serviceEvent(c)
}

// serviceEvent returns the name under which a counter for browsers, announcements, menus, phone services or headers appears in
// the metrics, such as "menu-key".
func serviceEvent(c call.Counter) string {
	switch c {
	case call.Handshakes:
		return "dtls-handshake"
	case call.HandshakesFailed:
		return "dtls-failed"
	case call.Announced:
		return "announced"
	case call.AnnouncementsSkipped:
		return "announcement-skipped"
	case call.RulesApplied:
		return "header-rule-applied"
	case call.RulesFailed:
		return "header-rule-failed"
	case call.RulesRejected:
		return "header-rule-rejected"
	case call.NotCarried:
		return "not-carried"
	case call.PartsRetried:
		return "retried-without-parts"
	case call.MenuKeys:
		return "menu-key"
	case call.MenuKeysDropped:
		return "menu-key-dropped"
	case call.AudioConnections:
		return "audio-connected"
	case call.AudioFailures:
		return "audio-connection-failed"
	case call.AgentOverflows:
		return "agent-overflow"
	case call.CopiesWithheld:
		return "copy-withheld"
	case call.Transfers:
		return "transferred"
	case call.TransfersRefused:
		return "transfer-refused"
	case call.Forwarded:
		return "forwarded"
	case call.VoicemailLost:
		return "voicemail-not-stored"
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

// ras adds the metrics of the H.323 gatekeeper, and of the registrations with the carriers' gatekeepers.
func (s *scrape) ras(g *gatekeeper.Stats) {
	for event, n := range map[string]*atomic.Uint64{
		"received": &g.Received, "sent": &g.Sent, "dropped": &g.Dropped, "malformed": &g.Malformed, "timeout": &g.Timeouts,
		"bound": &g.Bound, "denied": &g.Denied, "stale": &g.Stale, "limited": &g.Limited, "silenced": &g.Silenced,
		"uncommitted": &g.Uncommitted, "admitted": &g.Admitted, "not_admitted": &g.NotAdmitted,
	} {
		s.add(RASEventsTotal, float64(n.Load()), event)
	}
}

func (s *scrape) lookups(counts map[lookup.Outcome]uint64) {
	for o, n := range counts {
		s.add(LookupsTotal, float64(n), o.Lookup, o.Result)
	}
}
