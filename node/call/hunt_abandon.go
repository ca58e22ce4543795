package call

import (
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// A carrier can answer an INVITE that we have given up, and a dishonest callee can provoke that. The state machine
// therefore covers the first increment of such a leg until we report its final response (RULES.md, rule 3).

// cancelPatience is how long route failover waits for an uncovered leg whose carrier does not even respond to the CANCEL.
// That response comes from the next hop (RFC 3261 section 16.10), so no callee can delay it.
const cancelPatience = 2 * time.Second

// abandonRoute fails over from an attempt that its carrier has not rejected. It first asks the state machine to cover a
// late answer.
func (h *hunt) abandonRoute(now time.Time, t *attempt) {
	h.next = h.after(t)
	last := h.next.candidate >= len(h.plan.Candidates) && len(h.redirects) == 0 // EndCall covers the last leg
	if k := &h.plan.Candidates[t.candidate]; last || k.Carrier == "" || k.Forward != "" || h.plan.Emergency {
		h.proceed(now)
		return
	}
	if h.abandoning = t; len(h.redirects) > 0 { // the targets of a redirect share one route, which has room for one cover
		h.awaitUncovered(now)
		return
	}
	t.abandoned = true
	h.journal.commit(now, cluster.PriorityExtend, &calls.AbandonRoute{Call: h.id, Epoch: h.epoch, Candidate: t.candidate})
}

// abandonDecided handles the result of AbandonRoute. If the commit has failed, a late answer is our own loss.
func (h *hunt) abandonDecided(now time.Time, ev committed) {
	switch {
	case !h.continues(now, ev):
	case ev.err == nil && ev.result.Code == core.NoFunds:
		h.awaitUncovered(now)
	default:
		h.abandoning = nil
		h.proceed(now)
	}
}

func (h *hunt) awaitUncovered(now time.Time) {
	h.abandoning.uncovered = true
	h.ringBy.set(now.Add(cancelPatience))
}

// followOpenLegs runs after each event. It resumes a route failover that has waited for the end of an uncovered leg, and
// reports the open legs that have closed.
func (h *hunt) followOpenLegs(now time.Time) {
	if t := h.abandoning; t != nil && t.uncovered && h.phase == hunting && (t.done || !t.cancelSeen && h.ringBy.IsZero()) {
		h.ringBy.stop()
		h.abandoning = nil
		if t.answered { // the customer pays for this answer, so another answer would be a second charge
			h.teardown.failWith(now, h.best)
		} else {
			h.proceed(now)
		}
	}
	if !h.journal.drained() { // the report must not overtake the command that opens the leg
		return
	}
	for _, t := range h.attempts {
		if !t.closed || !t.abandoned && (h.phase != over || t != h.lastDialled()) {
			continue
		}
		t.closed = false
		h.do(legClosed{Call: h.id, Candidate: t.candidate})
		// If another node has ended the call, the open leg is recorded for the last route that was committed.
		for _, earlier := range h.attempts {
			if !t.abandoned && h.teardown.end == nil && earlier.done && earlier.candidate != t.candidate {
				h.do(legClosed{Call: h.id, Candidate: earlier.candidate})
			}
		}
	}
}

// lastDialled returns the latest attempt for which an INVITE was sent, or nil.
func (h *hunt) lastDialled() *attempt {
	for _, t := range slices.Backward(h.attempts) {
		if t.cdr.Skipped == "" {
			return t
		}
	}
	return nil
}
