package call

import (
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// seize asks the cluster for room at the next candidate. When a large carrier fails, all
// its calls hunt on at once, and each of their plans has seen the same free lines.
func (h *hunt) seize(now time.Time) {
	body := &calls.SeizeGateway{Call: h.id, Epoch: h.epoch, Candidate: uint8(h.next.candidate), Attempts: h.records()}
	h.journal.commit(now, cluster.PriorityExtend, body)
}

// seizeDecided dials the candidate, or passes over it if it has no room.
func (h *hunt) seizeDecided(now time.Time, body *calls.SeizeGateway, ev committed) {
	switch {
	case h.phase != hunting:
	case ev.err == nil && ev.result.Code == core.StaleEpoch:
		h.drop()
	case ev.err == nil && ev.result.Code == core.OK:
		h.seized = int(body.Candidate)
		if plan := ev.result.Plan; plan != nil {
			h.plan.Candidates = plan.Candidates
		}
		h.proceed(now)
	case ev.err == nil && ev.result.Code == core.GatewayLimit:
		h.count(SkippedFull)
		h.skip(&h.plan.Candidates[body.Candidate], ev.result.Detail)
		h.next = place{candidate: int(body.Candidate) + 1}
		h.proceed(now)
	default: // an answer could not be committed either
		h.teardown.failWith(now, h.best)
	}
}
