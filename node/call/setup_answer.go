package call

import (
	"log/slog"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// ackSoon is how long an ACK over UDP may take if nothing else has come from the caller: our
// 200 has gone out five times by then.
const ackSoon = 8 * time.Second

// ackTime is how long the caller may take to acknowledge our 200: 64*T1.
const ackTime = 32 * time.Second

// win takes the 200 that answers the call. Its media path opens at once; the caller gets its
// 200 after the commit, and until then B repeats its 200.
func (s *setup) win(now time.Time, t *attempt, res *sip.Response) {
	t.done = true
	s.hunt.cancelPending(elsewhere())
	s.hunt.selectCallee(t)
	t.cdr.Status = uint16(res.Status)
	s.hunt.stopTimers()
	dialog, err := sip.NewClientDialog(t.req, res)
	if err != nil {
		// Somebody may be listening there: another callee would be the second one.
		s.note(slog.LevelWarn, "answer makes no dialog that can be kept", "gateway", t.cdr.Gateway, "err", err)
		s.hunt.endFork(res, t.offerless)
		s.teardown.abandon(now, core.EndFailed, 502, 38)
		return
	}
	candidate := &s.plan.Candidates[t.candidate]
	s.hunt.completeDialog(&dialog, candidate)
	if f := t.forks[dialog.RemoteTag]; f != nil { // requests have gone to and fro already
		dialog.LocalSeq, dialog.RemoteSeq = max(dialog.LocalSeq, f.dialog.LocalSeq), f.dialog.RemoteSeq
	}
	b := &s.legs[media.B]
	b.dialog, b.open, b.device = dialog, true, b.deviceAt(candidate.Flow)
	b.setProfile(&candidate.Profile)
	b.keepSession(now, res)
	body, err := s.answerBody(t, res)
	if err != nil {
		s.note(slog.LevelWarn, "answer has unusable sdp", "gateway", t.cdr.Gateway, "err", err)
		s.teardown.explain("%s", sdpDetail("callee at gateway "+t.cdr.Gateway, err))
		b.sendBye(nil)
		s.teardown.abandon(now, core.EndRejected, 488, 88)
		return
	}
	s.dialogA()
	s.hunt.winner, s.credit.answeredAt, s.answer = t, now, s.invite.Response(res.Status)
	s.answer.Headers.Add("Allow", sip.Allow)
	s.addContact(s.answer)
	s.legs[media.A].answered = s.invite.CSeq
	s.legs[media.A].update = s.pass.HasTag("Allow", "UPDATE")
	s.legs[media.A].grantSession(now, s.pass, s.answer)
	if len(body) > 0 {
		s.answer.SetBody(sdpType, body)
	}
	s.phase = answering
	s.media.closeRefused()
	s.answerBy.set(now.Add(s.kit.cfg.CommitWait))
	s.proposeAnswer(now, t)
}

// answerBody is the SDP of the 200 for the caller: B's, or what we sent the caller in an 18x
// when B does not repeat it (RFC 3261 section 13.2.1).
func (s *setup) answerBody(t *attempt, res *sip.Response) ([]byte, error) {
	if s.hunt.owedAnswer(t, res) != nil {
		s.legs[media.B].inAck = res.CSeq
	}
	if !isSDP(res.Headers, res.Body) {
		if f := t.forks[res.ToTag]; f != nil && f.sdp != nil && !s.late && (len(t.forks) > 1 || s.hunt.forks()) {
			return s.media.carry(media.B, f.sdp, res.Source.Addr.Addr(), s.media.sourceOf(t)) // another fork may have been heard last
		}
		if s.settled18x {
			return nil, nil
		}
		sent := s.legs[media.A].sent
		if s.media.session != nil && (len(sent) == 0 || !s.media.remote[media.B].RTP.IsValid()) { // the caller would pay for silence
			return nil, media.ErrNoAudio
		}
		return sent, nil
	}
	return s.media.carrySDP(s.late, media.B, res.Body, res.Source.Addr.Addr(), s.media.sourceOf(t))
}

func (s *setup) proposeAnswer(now time.Time, t *attempt) {
	body := &calls.AnswerCall{
		Call: s.id, Epoch: s.epoch, Candidate: t.candidate, Codec: s.media.codec,
		PeerMedia: fsmAddr(s.media.rtp[media.B]), Attempts: s.hunt.records(),
	}
	body.DialogA, body.DialogB, body.Media = s.journal.record(t)
	s.journal.dropQueued(core.KindProgress)
	s.journal.commit(now, cluster.PriorityUrgent, body)
}

// answered takes the outcome of AnswerCall.
func (s *setup) answered(now time.Time, ev committed) {
	if s.phase != answering {
		return // given up before
	}
	switch {
	case ev.err != nil:
		s.answerTimedOut(now)
		return
	case ev.result.Code == core.StaleEpoch:
		s.drop()
		return
	case ev.result.Code != core.OK:
		s.lostAnswer(now, ev.result.Code)
		return
	}
	s.answerBy.stop()
	s.phase = talking
	s.count(Answered)
	s.media.free()
	s.credit.limit(&s.plan.Candidates[s.hunt.winner.candidate])
	s.liveness.start(now)
	s.teardown.detail = "" // of the gateways before
	s.credit.setGrant(ev.result.Grant)
	s.connect(now)
	switch {
	case s.earlyBye != nil:
		s.teardown.hungUp(now, s.earlyBye.bye, s.earlyBye.at)
	case s.earlyEnd != 0:
		s.teardown.decide(now, s.earlyEnd)
	}
	s.earlyBye = nil
	if s.takeover.displaced != nil && s.legs[media.A].vacant() {
		s.takeover.arrivedHere(now) // there is no caller to wait for
	}
	s.steering.follow(now)
}

// connect says 200 to the caller and ACK to the callee. After a late offer the
// ACK waits for the caller's answer (RFC 3261 section 13.2.1).
func (s *setup) connect(now time.Time) {
	a, b := &s.legs[media.A], &s.legs[media.B]
	a.open, s.final = true, true
	held := s.answerWaits()
	if !held {
		s.sendAnswer(now)
	}
	if !s.late {
		b.acked = true
		s.do(send{b.ack()})
	}
	if held {
		return
	}
	s.forget()
}

// sendAnswer sends the 200 and waits for its ACK.
func (s *setup) sendAnswer(now time.Time) {
	if !s.legs[media.A].acked {
		s.ackBy.set(now.Add(ackTime))
		if s.invite.Source.Transport == sip.UDP {
			s.ackBy.set(now.Add(ackSoon))
		}
	}
	if s.tx != nil {
		s.do(respond{s.tx, s.answer})
	}
}

// forget drops what an answered call needs no more: most calls spend most of their time idle,
// and there are many of them.
func (s *setup) forget() {
	s.tx, s.answer, s.pass, s.offer = nil, nil, nil, nil
	s.invite = sip.InviteState{}
	s.hunt.forget()
}

// lostAnswer runs when the call was ended or won by another candidate before our commit.
func (s *setup) lostAnswer(now time.Time, code core.Code) {
	s.note(slog.LevelInfo, "answer came too late", "code", code)
	s.count(Failed)
	s.answerBy.stop()
	s.legs[media.B].sendBye(nil)
	s.refuse(487, 0, 0)
	s.teardown.sendWaiting()
	s.media.close()
	s.teardown.linger(now)
}

// answerTimedOut runs when AnswerCall did not commit in time. The callee is released, the
// caller refused, nothing charged (RULES.md, Telling the outside).
func (s *setup) answerTimedOut(now time.Time) {
	if s.phase != answering {
		return
	}
	s.answerBy.stop()
	s.count(Unanswerable)
	s.legs[media.B].sendBye(nil)
	s.refuse(504, 102, 0)
	s.teardown.fail(now, core.EndCommitTimeout, 504, 102)
}

// callerCanceled takes the caller's CANCEL. Once B's 200 is here the answer wins: the caller
// gets it and hangs up (RFC 3261 section 9.1 tells it to expect that).
func (s *setup) callerCanceled(now time.Time, ev canceled) {
	switch s.phase {
	case starting:
		s.count(Canceled)
		s.refuse(487, 0, 0)
		s.teardown.giveUp(now, core.EndCanceled, 487, peerCause(ev.cancel.Headers))
	case hunting:
		s.count(Canceled)
		s.hunt.cancelPending(sip.PassedHeaders(ev.cancel.Headers)...)
		s.teardown.finish(now, &calls.EndCall{
			How: calls.EndFact, Reason: core.EndCanceled, By: core.ByCaller,
			SIPStatus: 487, Q850: peerCause(ev.cancel.Headers),
		}, now)
	case talking:
		s.releaseAnswer(now)
	}
}

// dialogA makes the caller's dialog with our first 18x or 2xx.
func (s *setup) dialogA() {
	a := &s.legs[media.A]
	if a.dialog.CallID != "" || a.vacant() {
		return
	}
	d, err := s.invite.Dialog(s.contactA())
	if err != nil {
		s.note(slog.LevelWarn, "invite makes no dialog", "err", err)
		return
	}
	d.NAT, d.Flow, d.LocalAddr = d.NAT || s.plan.NAT, isPhone(s.plan.Ingress), netip.AddrPortFrom(s.listener.ip, 0)
	a.aim(&d)
	a.dialog, a.device = d, a.deviceAt(s.callerFlow())
}

func (s *setup) contactA() string {
	return s.withScheme(s.listener.contact(s.plan.Profile.OurName, s.kit.names.contactA(s.id), s.invite.Source.Transport))
}

func (s *setup) addContact(res *sip.Response) {
	res.Headers.Add("Contact", "<"+s.contactA()+">")
}

// ackMissing runs when the caller never acknowledged our 200; the session ends with a BYE (RFC
// 3261 section 13.3.1.4).
func (s *setup) ackMissing(now time.Time) {
	a := &s.legs[media.A]
	if a.acked {
		return
	}
	s.teardown.resumeBye(now)
	there := s.callerHeard()
	if latest := s.credit.answeredAt.Add(ackTime); there && now.Before(latest) && s.liveness.probe.since.IsZero() && !a.hangup {
		s.ackBy.set(latest)
		return
	}
	a.acked = true
	if a.hangup {
		a.sendBye(a.reason)
		return
	}
	if !s.liveness.probe.since.IsZero() { // of an adopted call: it may have gone to the former owner
		s.legs[media.B].acked = true // by the former owner, if the caller's ACK had the answer
		s.offers.ackCame(now)
		return
	}
	if there || s.phase != talking {
		s.teardown.decide(now, core.EndTimeout)
		return
	}
	s.count(Unacknowledged)
	s.kit.cfg.Observer.Unacknowledged(s.plan.Ingress)
	s.teardown.finish(now, unacknowledged(), now)
}

// callerHeard reports whether the caller has sent anything since its INVITE. Voice counts only
// from an address that is known to be the caller's: a forger can name any in the SDP.
func (s *setup) callerHeard() bool {
	return !s.legs[media.A].seen.IsZero() || s.media.claimed == (path{}) && s.media.session != nil && !s.media.session.Heard(media.A).IsZero()
}

// mayBeForged reports whether one datagram is all that speaks for the caller. The ACK of an
// adopted call may have gone to its former owner.
func (s *setup) mayBeForged() bool {
	return s.invite.Source.Transport == sip.UDP && !s.legs[media.A].acked && s.liveness.probe.since.IsZero() && !s.callerHeard()
}
