package call

import (
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/media"
	"tandem/sip"
)

// A phone rings at all of its contacts at once (RFC 3261 section 16.6), each of them a
// candidate with names of its own. One that is busy ends only itself, the first that
// answers ends the others, and a failover target finds all of them by their names.

// forks reports that the candidates of a call are the contacts of one phone.
func (h *hunt) forks() bool { return len(h.plan.Candidates) > 0 && h.plan.Candidates[0].Contact != "" }

// waits reports that an attempt may still win the call.
func (h *hunt) waits(t *attempt) bool { return h.phase == hunting && !t.done && !t.canceled }

// current is the newest attempt that may still win, or nil.
func (h *hunt) current() *attempt {
	for i := len(h.attempts) - 1; i >= 0; i-- {
		if h.waits(h.attempts[i]) {
			return h.attempts[i]
		}
	}
	return nil
}

// someRing reports that somebody rings who may still win.
func (h *hunt) someRing() bool {
	return slices.ContainsFunc(h.attempts, func(t *attempt) bool { return t.rang && h.waits(t) })
}

// after is where hunting goes on after an attempt: of a phone everybody has been called.
func (h *hunt) after(t *attempt) place {
	if h.forks() {
		return place{candidate: len(h.plan.Candidates)}
	}
	return place{candidate: int(t.candidate) + 1}
}

// cancelPending cancels whoever may still win; a 200 that crosses is ended by accepted.
func (h *hunt) cancelPending(headers ...sip.Header) {
	for _, t := range h.attempts {
		if h.waits(t) {
			h.cancelAttempt(t, headers...)
		}
	}
}

// elsewhere tells a phone that it need not show a missed call (RFC 3326 section 2).
func elsewhere() sip.Header {
	return sip.Header{Name: "Reason", Value: `SIP;cause=200;text="Call completed elsewhere"`}
}

// selectCallee makes an attempt the callee's side, whose SDP is about to be read: what was sent to it
// counts, and not what another contact was sent.
func (h *hunt) selectCallee(t *attempt) {
	b := &h.legs[media.B]
	if tried := [2]uint8{t.candidate, t.number}; h.forks() && b.tried != tried {
		b.tried, b.sent = tried, t.req.Body
		h.media.forgetCallee()
		h.noteCallee(&h.plan.Candidates[t.candidate], netAddr(t.cdr.Address))
	}
}

// contactRefused takes the refusal of one contact while others still ring, and reports whether
// they do. Only a 6xx speaks for the user everywhere (RFC 3261 section 16.7, step 5).
func (h *hunt) contactRefused(now time.Time, o outcome) bool {
	left := h.current()
	if left == nil {
		return false
	}
	if o.status/100 == 6 && o.status != 606 {
		h.cancelPending()
		return false
	}
	if o.better(h.best) {
		h.best = o
	}
	for _, t := range h.attempts { // a failover target must not wait for a contact that has refused
		if h.waits(t) && t.rang {
			h.commitProgress(now, t, 180)
			break
		}
	}
	return true
}

// commitProgress has the cluster know who rings.
func (h *hunt) commitProgress(now time.Time, t *attempt, status int) {
	progress := &calls.Progress{Call: h.id, Epoch: h.epoch, Candidate: t.candidate, Status: uint16(status), Attempts: h.records()}
	progress.DialogA, progress.DialogB, progress.Media = h.journal.record(t)
	h.journal.commit(now, cluster.PriorityExtend, progress)
}
