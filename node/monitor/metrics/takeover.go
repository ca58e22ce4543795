package metrics

import (
	"tandem/cluster"
	"tandem/node/failover"
)

func (s *scrape) takeover(t failover.Takeover, n cluster.Counters) {
	s.flag(Serving, t.Serving)
	s.flag(LeaseHeld, t.Leased)
	s.flag(Draining, t.Draining)
	s.add(LeaseLeftSeconds, max(t.LeaseLeft, 0).Seconds())
	s.add(Addresses, float64(t.Open), "open")
	s.add(Addresses, float64(t.Leaving), "leaving")
	b := t.Backlog
	for result, count := range map[string]uint64{"delivered": b.Delivered, "passed": b.Passed, "expired": b.Expired, "full": b.Full} {
		s.add(SIPBacklogTotal, float64(count), result)
	}
	for event, count := range map[string]uint64{
		"address-taken": t.Taken, "address-handed-over": t.HandedOver, "address-conflict": t.Conflicts, "address-move-failed": t.Failed,
		"declared-dead": t.Declared, "fenced": t.Fenced, "stepped-aside": t.Aside, "exit-heard": n.ExitsHeard,
		"fencing vote": n.FencingVotesGiven, "fencing-vote-refused": n.FencingVotesRefused, "campaign": n.Campaigns,
		"lease-lost": n.LeaseLost,
	} {
		s.add(TakeoverEventsTotal, float64(count), event)
	}
	for result, count := range map[string]uint64{
		"sent": n.PingsSent, "answered": n.PingsAnswered, "refused": n.PingsRefused,
	} {
		s.add(LeasePingsTotal, float64(count), result)
	}
}
