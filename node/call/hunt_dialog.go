package call

import (
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"tandem/fsm/calls"
	"tandem/media"
	"tandem/node/call/leg"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// fork is an early dialog of an attempt. An attempt has several if the gateway forks the call.
type fork struct {
	dialog sip.Dialog
	rseq   uint32        // RSeq of the latest reliable response
	agreed bool          // offer and answer are complete, so UPDATE may change them
	offer  *sip.Response // reliable response whose offer waits for the caller's answer
	sdp    []byte        // latest SDP received, which the 200 need not repeat
	update bool          // the peer supports UPDATE
}

// maxSurplus limits a call's pending BYEs for unwanted 2xx responses, so that a gateway cannot make us send unlimited
// requests to addresses of its choice.
const maxSurplus = 2 * maxForks

// errDialogEnded means that a gateway sent a 2xx in a dialog that a BYE had already ended.
var errDialogEnded = errors.New("received a 2xx response for a dialog that has already ended")

// forkDialog builds a dialog from a 2xx response without the original INVITE. The 2xx has all the needed fields.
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
		err = nil // the size does not matter, because the dialog is not stored
	}
	d.Jump(maxJumps) // the BYE's CSeq must be higher than that of any PRACK sent by any node
	d.NAT = true     // the Contact may be the private address of a phone behind NAT
	return d, err
}

// earlyDialog stores the early dialog of a 18x and, if the 18x is reliable, returns its PRACK (RFC 3262 section 4). It
// returns false for a reliable response that is a retransmission or out of order.
func (h *hunt) earlyDialog(t *attempt, res *sip.Response) (prack []action, ok bool) {
	rseq, reliable := res.Reliable()
	d, err := sip.NewClientDialog(t.req, res)
	f := t.forks[d.RemoteTag]
	if err != nil || f == nil && len(t.forks) >= maxForks {
		return nil, !reliable // ignore a reliable response that we cannot acknowledge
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
		if h.setup.offersEarly() && sipbody.IsSDP(res.Headers, res.Body) {
			f.offer = res
		} else {
			prack = h.acknowledge(f, res, h.owedAnswer(t, res))
		}
		f.agreed = f.agreed || !h.setup.late && sipbody.IsSDP(res.Headers, res.Body)
	}
	if sipbody.IsSDP(res.Headers, res.Body) {
		f.sdp = res.Body
	}
	f.update = f.update || res.Headers.HasTag("Allow", "UPDATE")
	b := &h.legs[media.B]
	b.SetAllowsUpdate(f.update)
	b.Open(f.dialog) // the caller hears the fork that responded last
	return prack, true
}

// owedAnswer returns the caller's SDP answer if the callee's response carries an SDP offer that still needs one, or
// else nil. This happens if the offer first came in an unreliable 18x, or was sent to the call's previous node.
func (h *hunt) owedAnswer(t *attempt, res *sip.Response) []byte {
	if f := t.forks[res.ToTag]; !t.offerless || h.setup.late || f != nil && f.agreed || !sipbody.IsSDP(res.Headers, res.Body) {
		return nil
	}
	answer, _ := h.offerTo(t) // on error the callee ends the call
	return answer
}

// acknowledge builds the PRACK for a reliable response, including the SDP answer if there is one.
func (h *hunt) acknowledge(f *fork, res *sip.Response, answer []byte) []action {
	req, err := f.dialog.Prack(res)
	if err != nil {
		return nil
	}
	if answer != nil {
		req.SetBody(sipbody.SDP, answer)
	}
	h.asks++
	return []action{ask{leg: media.B, to: forPrack, req: req}}
}

// owing returns the early dialog whose SDP offer is waiting for the caller's SDP answer, or nil.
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

// earlyFork returns the early dialog in which the callee uses the given tag, or nil if there is none.
func (h *hunt) earlyFork(tag string) *fork {
	for _, t := range h.attempts {
		if f := t.forks[tag]; f != nil && h.waits(t) {
			return f
		}
	}
	return nil
}

// completeDialog fills in the CSeq, NAT and routing fields of a new dialog between us and a candidate.
func (h *hunt) completeDialog(d *sip.Dialog, candidate *calls.Candidate) {
	d.Jump(uint32(min(h.epoch-1, maxJumps))) // a former owner may have sent a PRACK
	d.NAT, d.Flow, d.LocalAddr = candidate.NAT, candidate.Phone != "" || candidate.Registered != "", netip.AddrPortFrom(h.listener.ip, 0)
	d.Aim = sip.Aim(candidate.Profile.RequestTo)
	h.kit.aim(d, candidate.Gateway, false)
}

// noteEnded remembers that a dialog with a callee has ended. A later 2xx in that dialog must not count as an
// answer, or the caller would pay for a call with nobody at the other end.
func (h *hunt) noteEnded(key sip.DialogKey) {
	if h.phase == hunting && len(h.dead) < maxSurplus && !slices.Contains(h.dead, key) {
		h.dead = append(h.dead, key)
	}
}

// accepted handles a 2xx, which normally answers the call or is a retransmission. If the 2xx comes from another fork or
// after our CANCEL, its dialog is ended.
func (h *hunt) accepted(now time.Time, t *attempt, res *sip.Response) {
	if h.waits(t) && slices.Contains(h.dead, res.DialogKey()) {
		t.answered = true
		h.endFork(res, t.offerless)
		h.unreached(now, t, errDialogEnded)
		return
	}
	if h.waits(t) {
		h.setup.win(now, t, res)
		return
	}
	t.done, t.answered = true, t != h.winner
	if t != h.winner || res.ToTag != h.legs[media.B].Key().RemoteTag {
		// RFC 3261 section 13.2.2.4: acknowledge every 2xx, and end the unwanted dialogs with a BYE.
		h.endFork(res, t.offerless)
		return
	}
	if b := &h.legs[media.B]; b.Acked() {
		h.do(send{b.AckTo(res)}) // our ACK was lost
	}
}

// endFork sends ACK and BYE for an unwanted 2xx. If offerless is set, the SDP offer is in the 2xx, not in our INVITE.
func (h *hunt) endFork(res *sip.Response, offerless bool) {
	// The call's own CDR pays for the attempt that has answered the call, even if its answer was unusable.
	if !slices.ContainsFunc(h.attempts, func(t *attempt) bool { return t.cdr.CallID == res.CallID && t.cdr.Status/100 == 2 }) {
		last := h.lastDialled()
		h.do(lateAnswer{res.CallID, res.FromTag, res.Source.Addr, last != nil && last.cdr.CallID != res.CallID, h.setup.delay >= slowSetUp})
	}
	if h.asks >= maxSurplus {
		return // too many BYEs are pending; the peer will retransmit the 2xx
	}
	d, err := forkDialog(res)
	if err != nil {
		h.note(slog.LevelWarn, "cannot create a dialog for an additional answer", "err", err)
		return
	}
	h.noteEnded(d.Key())
	h.legs[media.B].aim(&d)
	ack := d.Ack()
	if offerless {
		leg.Decline(ack, res.Body)
	}
	h.do(send{ack})
	h.sendRequest(ask{leg: media.B, to: forBye, req: d.Request(sip.BYE), answerer: res.Source.Addr})
}

// unmatched handles a response without a transaction: another node sent the INVITE, or the transaction has expired.
func (h *hunt) unmatched(now time.Time, ev unmatched) {
	if t := h.triedBefore(now, ev); t != nil {
		h.response(now, response{attempt: t, res: ev.res})
		return
	}
	l := &h.legs[ev.to.Leg()]
	known := ev.res.ToTag == l.Key().RemoteTag
	switch {
	case ev.res.Status/100 != 2, known && h.phase == answering:
	case !known || h.phase != talking:
		h.endFork(ev.res, h.setup.late || h.setup.settled18x)
	case l.Acked() || l.side == media.A: // a caller gets no INVITE from us but a re-INVITE
		h.do(send{l.AckTo(ev.res)})
		if ev.res.CSeq >= l.Dialog().InviteSeq && h.epoch > firstEpoch && sipbody.IsSDP(ev.res.Headers, ev.res.Body) && !l.Unchanged(ev.res.Body) {
			l.revert(now.Add(revertAfter)) // the former owner has not committed this change
		}
	}
}
