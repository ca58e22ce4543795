package call

import (
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/node/call/codecs"
	"tandem/node/call/verdict"
	"tandem/sip"
)

// All registered contacts of a phone ring in parallel (RFC 3261 section 16.6). Each contact is a candidate with its own
// SIP identifiers, by which a new owner can find it. If one contact is busy, the others keep ringing. When one answers,
// the others are cancelled. Forwarding targets that ring all at once are treated in the same way.

// forks reports whether the call rings in parallel, either at all contacts of a phone or at several forwarding targets.
func (h *hunt) forks() bool { return len(h.plan.Candidates) > 0 && h.lastRoute().Parallel() }

func (h *hunt) lastRoute() *directory.Egress {
	return h.plan.Candidates[len(h.plan.Candidates)-1].Egress
}

// waits reports whether a route attempt is still pending, so that its gateway or phone may yet answer the call.
func (h *hunt) waits(t *attempt) bool { return h.phase == hunting && !t.done && !t.canceled }

// current returns the latest attempt that can still answer the call, or nil.
func (h *hunt) current() *attempt {
	for i := len(h.attempts) - 1; i >= 0; i-- {
		if h.waits(h.attempts[i]) {
			return h.attempts[i]
		}
	}
	return nil
}

// someRing reports whether any outgoing attempt is ringing and may still be answered.
func (h *hunt) someRing() bool { return slices.ContainsFunc(h.attempts, h.rings) }

func (h *hunt) rings(t *attempt) bool { return t.rang && h.waits(t) }

// after returns the route to try when attempt t has failed. With parallel ringing, no route is left to try.
func (h *hunt) after(t *attempt) place {
	if h.forks() {
		return place{candidate: len(h.plan.Candidates)}
	}
	return place{candidate: int(t.candidate) + 1}
}

// cancelPending cancels all outgoing attempts still pending. If one is answered anyway, hunt.accepted hangs it up.
func (h *hunt) cancelPending(headers ...sip.Header) {
	for _, t := range h.attempts {
		if h.waits(t) {
			h.cancelAttempt(t, headers...)
		}
	}
}

// elsewhere returns the Reason header that tells a phone not to show a missed call (RFC 3326 section 2).
func elsewhere() sip.Header {
	return sip.Header{Name: "Reason", Value: `SIP;cause=200;text="Call completed elsewhere"`}
}

// selectCallee makes attempt t the current leg B. It must run before the attempt's SDP is read, so that the SDP is
// matched against the offer that was sent to this contact.
func (h *hunt) selectCallee(t *attempt) {
	b := &h.legs[media.B]
	b.source = codecs.SourceRule(h.plan.Candidates[t.candidate].Source)
	if tried := [2]uint8{t.candidate, t.number}; h.forks() && b.tried != tried {
		b.tried = tried
		b.SetSent(t.req.Body)
		h.media.forgetCallee()
		h.noteCallee(&h.plan.Candidates[t.candidate], netAddr(t.cdr.Address))
	}
}

// contactRefused handles a failure response from one of a phone's contacts, and reports whether other contacts are
// still ringing. Only a 6xx response can also cancel the other contacts (RFC 3261 section 16.7, step 5).
func (h *hunt) contactRefused(now time.Time, o verdict.Outcome) bool {
	if h.current() == nil {
		return false
	}
	if o.Status/100 == 6 && o.Status != 606 && !h.lastRoute().Together {
		h.cancelPending()
		return false
	}
	if o.Better(h.best) {
		h.best = o
	}
	rung := slices.IndexFunc(h.attempts, h.rings)
	if rung < 0 {
		rung = slices.IndexFunc(h.attempts, func(t *attempt) bool { return t.rang && !h.plan.Candidates[t.candidate].Superseded(h.lastRoute()) })
	}
	if rung >= 0 { // a new owner must not wait for a contact that has rejected the call
		h.commitProgress(now, h.attempts[rung], 180)
	}
	return true
}

// commitProgress records in the cluster which attempt is ringing.
func (h *hunt) commitProgress(now time.Time, t *attempt, status int) {
	progress := &calls.Progress{Call: h.id, Epoch: h.epoch, Candidate: t.candidate, Status: uint16(status), Attempts: h.records()}
	progress.DialogA, progress.DialogB, progress.Media = h.journal.record(t)
	h.journal.commit(now, cluster.PriorityExtend, progress)
}
