package call

import (
	"errors"
	"log/slog"
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/media"
	"tandem/sip"
)

// maxSurplus bounds the BYEs to surplus answers that a call has under way, so that
// a gateway cannot make us send more and more requests to wherever it says.
const maxSurplus = 2 * maxForks

// ackSoon is how long a caller may take over UDP of whom nothing has shown that he is
// there: our 200 has gone out five times by then.
const ackSoon = 8 * time.Second

// ackTime is how long the caller may take to acknowledge our 200: 64*T1.
const ackTime = 32 * time.Second

// errDialogEnded says that a gateway has answered in a dialog that a BYE had ended.
var errDialogEnded = errors.New("2xx of a dialog that has ended")

// noteEnded remembers that a callee's dialog has ended while the call hunts, so that a 2xx
// of it is not taken as the answer: the caller would pay for a call with nobody.
func (c *Call) noteEnded(key sip.DialogKey) {
	if c.phase == hunting && len(c.dead) < maxSurplus && !slices.Contains(c.dead, key) {
		c.dead = append(c.dead, key)
	}
}

// accepted takes a 2xx: the one that wins, one of its repetitions, or one that
// comes from another fork or after a CANCEL and has to be ended again.
func (c *Call) accepted(now time.Time, t *attempt, res *sip.Response) {
	if c.waits(t) && slices.Contains(c.dead, res.DialogKey()) {
		c.endFork(res)
		c.unreached(now, t, errDialogEnded)
		return
	}
	if c.waits(t) {
		c.win(now, t, res)
		return
	}
	t.done = true
	if t != c.winner || res.ToTag != c.legs[media.B].dialog.RemoteTag {
		// RFC 3261 section 13.2.2.4: every 2xx is acknowledged, the surplus ones ended.
		c.endFork(res)
		return
	}
	if b := &c.legs[media.B]; b.acked {
		c.do(send{b.ackTo(res)}) // our ACK was lost
	}
}

// ackTo acknowledges a 2xx, a repeated one as the first time: with the answer, if the
// leg had made the offer (RFC 3261 section 13.2.2.4).
func (l *leg) ackTo(res *sip.Response) *sip.Request {
	ack := l.dialog.AckTo(res)
	if l.inAck == res.CSeq && len(res.Body) > 0 {
		ack.SetBody(sdpType, l.sent)
	}
	return ack
}

// ack acknowledges the 2xx to our last INVITE, with the answer if that has made the offer.
func (l *leg) ack() *sip.Request {
	ack := l.dialog.Ack()
	if l.inAck == ack.CSeq {
		ack.SetBody(sdpType, l.sent)
	}
	return ack
}

// win takes the 200 that answers the call. Its media path opens at once; the
// caller is told after the commit, and until then B repeats its 200.
func (c *Call) win(now time.Time, t *attempt, res *sip.Response) {
	t.done = true
	c.hush(elsewhere())
	c.face(t)
	t.cdr.Status = uint16(res.Status)
	c.timers.stop(timerRing, timerC)
	dialog, err := sip.NewClientDialog(t.req, res)
	if err != nil {
		// Somebody may be listening there: another callee would be the second one.
		c.note(slog.LevelWarn, "answer makes no dialog that can be kept", "gateway", t.cdr.Gateway, "err", err)
		c.endFork(res)
		c.count(Failed)
		c.fail(now, fsm.EndFailed, 502, 38)
		return
	}
	candidate := &c.plan.Candidates[t.candidate]
	c.place(&dialog, candidate)
	if f := t.forks[dialog.RemoteTag]; f != nil { // requests have gone to and fro already
		dialog.LocalSeq, dialog.RemoteSeq = max(dialog.LocalSeq, f.dialog.LocalSeq), f.dialog.RemoteSeq
	}
	b := &c.legs[media.B]
	b.dialog, b.open, b.device = dialog, true, c.deviceAt(media.B, candidate.Flow)
	c.treat(media.B, &candidate.Profile)
	c.keepSession(now, media.B, res)
	body, err := c.answerBody(t, res)
	if err != nil {
		c.note(slog.LevelWarn, "answer has unusable sdp", "gateway", t.cdr.Gateway, "err", err)
		c.say("%s", offerWords("callee at gateway "+t.cdr.Gateway, err))
		c.sendBye(media.B, nil)
		c.count(Failed)
		c.fail(now, fsm.EndRejected, 488, 88)
		return
	}
	c.dialogA()
	c.winner, c.since, c.answer = t, now, c.invite.Response(res.Status)
	c.answer.Headers.Add("Allow", sip.Allow)
	c.addContact(c.answer)
	c.legs[media.A].answered = c.invite.CSeq
	c.legs[media.A].update = c.pass.HasTag("Allow", "UPDATE")
	c.grantSession(now, media.A, c.pass, c.answer)
	if len(body) > 0 {
		c.answer.SetBody(sdpType, body)
	}
	c.phase = answering
	c.closeRefused()
	c.timers.set(timerAnswer, now.Add(c.kit.cfg.CommitWait))
	c.proposeAnswer(now, t)
}

// answerBody is the SDP of the 200 for the caller: B's, or what we told the
// caller in an 18x when B does not repeat it (RFC 3261 section 13.2.1).
func (c *Call) answerBody(t *attempt, res *sip.Response) ([]byte, error) {
	if c.owedAnswer(t, res) != nil {
		c.legs[media.B].inAck = res.CSeq
	}
	if !isSDP(res.Headers, res.Body) {
		if f := t.forks[res.ToTag]; f != nil && f.sdp != nil && !c.late && (len(t.forks) > 1 || c.forks()) {
			return c.carry(media.B, f.sdp, res.Source.Addr.Addr(), c.sourceOf(t)) // another fork may have been heard last
		}
		if c.settled18x {
			return nil, nil
		}
		sent := c.legs[media.A].sent
		if c.session != nil && (len(sent) == 0 || !c.remote[media.B].RTP.IsValid()) { // he would pay for silence
			return nil, media.ErrNoAudio
		}
		return sent, nil
	}
	carry := c.carry
	if c.late {
		carry = c.carryOffer
	}
	return carry(media.B, res.Body, res.Source.Addr.Addr(), c.sourceOf(t))
}

func (c *Call) proposeAnswer(now time.Time, t *attempt) {
	body := &fsm.AnswerCall{
		Call: c.id, Epoch: c.epoch, Candidate: t.candidate, Codec: c.codec,
		PeerMedia: fsmAddr(c.rtp[media.B]), Attempts: c.attemptRecords(),
	}
	body.DialogA, body.DialogB, body.Media = c.record(t)
	c.dropQueued(fsm.KindProgress)
	c.propose(cluster.PriorityUrgent, body, now, now.Add(c.kit.cfg.CommitWait))
}

// answered takes the outcome of AnswerCall.
func (c *Call) answered(now time.Time, ev committed) {
	if c.phase != answering {
		return // given up before
	}
	switch {
	case ev.err != nil:
		c.unanswerable(now)
		return
	case ev.result.Code == fsm.StaleEpoch:
		c.drop()
		return
	case ev.result.Code != fsm.OK:
		c.lostAnswer(now, ev.result.Code)
		return
	}
	c.timers.stop(timerAnswer)
	c.phase = talking
	c.count(Answered)
	c.free()
	c.limit(&c.plan.Candidates[c.winner.candidate])
	c.watchLiveness(now)
	c.words = "" // of the gateways before
	c.setGrant(ev.result.Grant)
	c.tellAnswer(now)
	switch {
	case c.early != nil:
		c.hungUp(now, *c.early)
	case c.wish != 0:
		c.decide(now, c.wish)
	}
	c.early = nil
}

// tellAnswer says 200 to the caller and ACK to the callee. After a late offer the
// ACK waits for the caller's answer (RFC 3261 section 13.2.1).
func (c *Call) tellAnswer(now time.Time) {
	a, b := &c.legs[media.A], &c.legs[media.B]
	a.open, c.final = true, true
	held := c.holdsAnswer()
	if !held {
		c.sendAnswer(now)
	}
	if !c.late {
		b.acked = true
		c.do(send{b.ack()})
	}
	if held {
		return
	}
	c.forgetSetup()
}

// sendAnswer sends the 200 and waits for its ACK.
func (c *Call) sendAnswer(now time.Time) {
	if !c.legs[media.A].acked {
		c.timers.set(timerAck, now.Add(ackTime))
		if c.invite.Source.Transport == sip.UDP {
			c.timers.set(timerAck, now.Add(ackSoon))
		}
	}
	if c.tx != nil {
		c.do(respond{c.tx, c.answer})
	}
}

// treat keeps how a leg's gateway wants to be treated, beyond the plan.
func (c *Call) treat(side media.Side, p *fsm.Profile) {
	kept := c.kit.plain
	if *p != (fsm.Profile{}) {
		copied := *p
		kept = &copied
	}
	c.legs[side].profile = kept
	c.setTones()
}

// forgetSetup drops what an answered call needs no more: most calls spend most of
// their life idle, and there are many of them.
func (c *Call) forgetSetup() {
	c.tx, c.answer, c.pass, c.offer = nil, nil, nil, nil
	c.invite = sip.InviteState{}
	c.plan.Candidates, c.plan.Skipped = nil, nil
	c.redirects, c.contacts, c.dead = nil, nil, nil
	for _, t := range c.attempts {
		t.req, t.tx, t.forks = nil, nil, nil
	}
}

// lostAnswer: the call was ended or won by another candidate before our commit.
func (c *Call) lostAnswer(now time.Time, code fsm.Code) {
	c.note(slog.LevelInfo, "answer came too late", "code", code)
	c.count(Failed)
	c.timers.stop(timerAnswer)
	c.sendBye(media.B, nil)
	c.refuse(487, 0, 0)
	c.tellWaiting()
	c.closeMedia()
	c.linger(now)
}

// unanswerable: AnswerCall did not commit in time. The callee is released, the
// caller told, nothing charged (RULES.md, Telling the outside).
func (c *Call) unanswerable(now time.Time) {
	if c.phase != answering {
		return
	}
	c.timers.stop(timerAnswer)
	c.count(Unanswerable)
	c.sendBye(media.B, nil)
	c.refuse(504, 102, 0)
	c.fail(now, fsm.EndCommitTimeout, 504, 102)
}

// endFork acknowledges and ends a 2xx that nobody wants.
func (c *Call) endFork(res *sip.Response) {
	if c.asks >= maxSurplus {
		return // it is repeated, when some of the others have ended
	}
	d, err := forkDialog(res)
	if err != nil {
		c.note(slog.LevelWarn, "surplus answer makes no dialog", "err", err)
		return
	}
	c.noteEnded(d.Key())
	c.aim(media.B, &d)
	c.do(send{d.Ack()})
	c.asks++
	c.do(ask{leg: media.B, to: forBye, req: d.Request(sip.BYE)})
}

// unmatched takes a response that found no transaction: its INVITE was sent by another
// node, or long ago.
func (c *Call) unmatched(now time.Time, ev unmatched) {
	if t := c.triedBefore(now, ev); t != nil {
		c.response(now, response{attempt: t, res: ev.res})
		return
	}
	l := &c.legs[ev.to.leg()]
	known := ev.res.ToTag == l.dialog.RemoteTag
	switch {
	case ev.res.Status/100 != 2, known && c.phase == answering:
	case !known || c.phase != talking:
		c.endFork(ev.res)
	case l.acked:
		c.do(send{l.ackTo(ev.res)})
	}
}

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

// callerCanceled takes the caller's CANCEL. Once B's 200 is here the answer wins:
// the caller gets it and hangs up (RFC 3261 section 9.1 tells him to expect that).
func (c *Call) callerCanceled(now time.Time, ev canceled) {
	switch c.phase {
	case starting:
		c.count(Canceled)
		c.refuse(487, 0, 0)
		c.giveUp(now, fsm.EndCanceled, 487, peerCause(ev.cancel.Headers))
	case hunting:
		c.count(Canceled)
		c.hush(sip.PassedHeaders(ev.cancel.Headers)...)
		c.finish(now, &fsm.EndCall{
			How: fsm.EndFact, Reason: fsm.EndCanceled, By: fsm.ByCaller,
			SIPStatus: 487, Q850: peerCause(ev.cancel.Headers),
		}, now)
	case talking:
		c.releaseAnswer(now)
	}
}
