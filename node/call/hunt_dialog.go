package call

import (
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"tandem/fsm/calls"
	"tandem/media"
	"tandem/sip"
)

// fork is an early dialog of an attempt: a gateway may fork the call behind itself.
type fork struct {
	dialog sip.Dialog
	rseq   uint32        // of the newest reliable response
	agreed bool          // offer and answer are complete: UPDATE may change them
	offer  *sip.Response // reliable, whose offer waits for the caller's answer
	sdp    []byte        // its newest, which its 200 need not repeat
	update bool          // it takes UPDATE
}

// maxSurplus bounds the BYEs to surplus answers that a call has under way, so that
// a gateway cannot make us send more and more requests to wherever it says.
const maxSurplus = 2 * maxForks

// errDialogEnded says that a gateway has answered in a dialog that a BYE had ended.
var errDialogEnded = errors.New("2xx of a dialog that has ended")

// forkDialog makes the dialog of a 2xx from the response alone, since it repeats
// all that is needed of our INVITE.
func forkDialog(res *sip.Response) (sip.Dialog, error) {
	if res.CSeqMethod != sip.INVITE {
		return sip.Dialog{}, errors.New("not a response to an invite")
	}
	called := ""
	if to, err := sip.ParseAddress(res.To); err == nil {
		called = to.URI.String()
	}
	d, err := sip.NewClientDialog(&sip.Request{
		Method: sip.INVITE, URI: called, From: res.From, FromTag: res.FromTag, CallID: res.CallID, CSeq: res.CSeq, Dest: res.Source,
	}, res)
	if errors.Is(err, sip.ErrDialogSize) {
		err = nil // it is not kept
	}
	d.Jump(maxJumps) // its BYE is the last request, above each PRACK of whichever owner
	d.NAT = true     // what it names may be the address of a phone at home
	return d, err
}

// earlyDialog keeps the early dialog of a 18x, and returns the PRACK of a reliable one
// (RFC 3262 section 4). It returns false for what has come before, or too early.
func (h *hunt) earlyDialog(t *attempt, res *sip.Response) (prack []action, ok bool) {
	rseq, reliable := res.Reliable()
	d, err := sip.NewClientDialog(t.req, res)
	f := t.forks[d.RemoteTag]
	if err != nil || f == nil && len(t.forks) >= maxForks {
		return nil, !reliable // what cannot be acknowledged comes to nothing
	}
	if f == nil {
		h.completeDialog(&d, &h.plan.Candidates[t.candidate])
		f = &fork{dialog: d}
		if t.forks == nil {
			t.forks = map[string]*fork{}
		}
		t.forks[d.RemoteTag] = f
	}
	if reliable {
		if f.rseq != 0 && rseq != f.rseq+1 {
			return nil, false
		}
		f.rseq = rseq
		if h.setup.offersEarly() && isSDP(res.Headers, res.Body) {
			f.offer = res
		} else {
			prack = h.acknowledge(f, res, h.owedAnswer(t, res))
		}
		f.agreed = f.agreed || !h.setup.late && isSDP(res.Headers, res.Body)
	}
	if isSDP(res.Headers, res.Body) {
		f.sdp = res.Body
	}
	f.update = f.update || res.Headers.HasTag("Allow", "UPDATE")
	b := &h.legs[media.B]
	b.dialog, b.update = f.dialog, f.update // the latest fork is the one that is heard
	return prack, true
}

// owedAnswer returns the answer to the offer in a response, where the caller has given one
// that this early dialog has not been sent: it has offered unreliably, or to a former owner.
func (h *hunt) owedAnswer(t *attempt, res *sip.Response) []byte {
	if f := t.forks[res.ToTag]; !t.offerless || h.setup.late || f != nil && f.agreed || !isSDP(res.Headers, res.Body) {
		return nil
	}
	answer, _ := h.media.offerTo(&h.plan.Candidates[t.candidate]) // without one the callee ends the call
	return answer
}

// acknowledge makes the PRACK of a reliable response, with the answer to its offer.
func (h *hunt) acknowledge(f *fork, res *sip.Response, answer []byte) []action {
	req, err := f.dialog.Prack(res)
	if err != nil {
		return nil
	}
	if answer != nil {
		req.SetBody(sdpType, answer)
	}
	h.asks++
	return []action{ask{leg: media.B, to: forPrack, req: req}}
}

// owing is the early dialog whose offer the caller has to answer.
func (h *hunt) owing() *fork {
	for _, t := range h.attempts {
		for _, f := range t.forks {
			if f.offer != nil && h.waits(t) {
				return f
			}
		}
	}
	return nil
}

// earlyFork finds the early dialog that a request of the callee's side belongs to.
func (h *hunt) earlyFork(tag string) *fork {
	for _, t := range h.attempts {
		if f := t.forks[tag]; f != nil && h.waits(t) {
			return f
		}
	}
	return nil
}

// completeDialog completes a dialog with a gateway.
func (h *hunt) completeDialog(d *sip.Dialog, candidate *calls.Candidate) {
	d.Jump(uint32(min(h.epoch-1, maxJumps))) // a former owner may have sent a PRACK
	d.NAT, d.Flow, d.LocalAddr = candidate.NAT, candidate.Contact != "", netip.AddrPortFrom(h.listener.ip, 0)
	h.kit.aim(d, candidate.Gateway, false)
}

// noteEnded remembers that a callee's dialog has ended while the call hunts, so that a 2xx
// of it is not taken as the answer: the caller would pay for a call with nobody.
func (h *hunt) noteEnded(key sip.DialogKey) {
	if h.phase == hunting && len(h.dead) < maxSurplus && !slices.Contains(h.dead, key) {
		h.dead = append(h.dead, key)
	}
}

// accepted takes a 2xx: the one that wins, one of its repetitions, or one that
// comes from another fork or after a CANCEL and has to be ended again.
func (h *hunt) accepted(now time.Time, t *attempt, res *sip.Response) {
	if h.waits(t) && slices.Contains(h.dead, res.DialogKey()) {
		h.endFork(res, t.offerless)
		h.unreached(now, t, errDialogEnded)
		return
	}
	if h.waits(t) {
		h.setup.win(now, t, res)
		return
	}
	t.done = true
	if t != h.winner || res.ToTag != h.legs[media.B].dialog.RemoteTag {
		// RFC 3261 section 13.2.2.4: every 2xx is acknowledged, the surplus ones ended.
		h.endFork(res, t.offerless)
		return
	}
	if b := &h.legs[media.B]; b.acked {
		h.do(send{b.ackTo(res)}) // our ACK was lost
	}
}

// endFork acknowledges and ends a 2xx that nobody wants. If our INVITE had no offer, the 2xx
// has one.
func (h *hunt) endFork(res *sip.Response, offerless bool) {
	if h.asks >= maxSurplus {
		return // it is repeated, when some of the others have ended
	}
	d, err := forkDialog(res)
	if err != nil {
		h.note(slog.LevelWarn, "surplus answer makes no dialog", "err", err)
		return
	}
	h.noteEnded(d.Key())
	h.legs[media.B].aim(&d)
	ack := d.Ack()
	if offerless {
		decline(ack, res.Body)
	}
	h.do(send{ack})
	h.sendRequest(ask{leg: media.B, to: forBye, req: d.Request(sip.BYE)})
}

// decline gives the ACK of an unwanted 2xx the answer that it owes (RFC 3261 section 13.2.2.4),
// if there is an offer that can be read.
func decline(ack *sip.Request, offer []byte) {
	if answer, err := media.Decline(offer); err == nil {
		ack.SetBody(sdpType, answer)
	}
}

// unmatched takes a response that found no transaction: its INVITE was sent by another
// node, or long ago.
func (h *hunt) unmatched(now time.Time, ev unmatched) {
	if t := h.takeover.triedBefore(now, ev); t != nil {
		h.response(now, response{attempt: t, res: ev.res})
		return
	}
	l := &h.legs[ev.to.leg()]
	known := ev.res.ToTag == l.dialog.RemoteTag
	switch {
	case ev.res.Status/100 != 2, known && h.phase == answering:
	case !known || h.phase != talking:
		h.endFork(ev.res, h.setup.late || h.setup.settled18x)
	case l.acked:
		h.do(send{l.ackTo(ev.res)})
	}
}
