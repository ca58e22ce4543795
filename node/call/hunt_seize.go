package call

import (
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// mustSeize reports whether a candidate is dialled only after a commit. Besides reserving a line, the commit tells a new
// owner that an earlier route has stopped ringing.
func (h *hunt) mustSeize(candidate *calls.Candidate) bool {
	return candidate.Limited || !h.forks() && !h.plan.Emergency && slices.ContainsFunc(h.attempts, func(t *attempt) bool { return t.rang })
}

// seize asks the cluster to reserve a line at the next candidate. When a large carrier goes down, all its calls fail
// over at once. Without a reservation, they would all see the same free lines and overload the next gateway.
func (h *hunt) seize(now time.Time) {
	body := &calls.SeizeGateway{Call: h.id, Epoch: h.epoch, Candidate: uint8(h.next.candidate), Attempts: h.records()}
	h.journal.commit(now, cluster.PriorityExtend, body)
}

// continues reports whether route failover goes on after the result of one of its commands. If the result shows that the call has
// moved or has ended, continues gives the call up.
func (h *hunt) continues(now time.Time, ev committed) bool {
	switch {
	case h.phase != hunting:
	case ev.err == nil && ev.result.Code == core.StaleEpoch:
		h.drop()
	case ev.err == nil && ev.result.Code == core.CallEnded:
		h.teardown.endedElsewhere(now)
	default:
		return true
	}
	return false
}

// seizeDecided handles the result of reserving a line on a gateway: it dials the gateway, or skips it if it is full.
func (h *hunt) seizeDecided(now time.Time, body *calls.SeizeGateway, ev committed) {
	switch {
	case !h.continues(now, ev):
	case ev.err == nil && ev.result.Code == core.OK,
		(ev.err != nil || ev.result.Code == core.Internal) && !h.plan.Candidates[body.Candidate].Limited:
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
	default: // do not dial, because an answer from the callee could not be committed either
		h.teardown.failWith(now, h.best)
	}
}
