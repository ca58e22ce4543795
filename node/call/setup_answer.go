package call

import (
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/carry"
	"tandem/node/call/internal/presence"
	"tandem/node/call/internal/refer"
	"tandem/node/call/leg"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// ackSoon is a shortened timeout for the ACK of our 200. It applies over UDP if the caller has sent nothing but its
// INVITE. It is long enough to send the 200 five times.
const ackSoon = 8 * time.Second

// ackTime is how long the caller may take to acknowledge our 200: 64*T1.
const ackTime = 32 * time.Second

// usualHeaders is how many headers we normally add to an INVITE or its 2xx.
const usualHeaders = 4

// win handles the callee's 200 OK. The media path opens immediately, but the caller gets its 200 only after the answer
// has been committed. Until then, the callee retransmits its 200.
func (s *setup) win(now time.Time, t *attempt, res *sip.Response) {
	t.done = true
	s.hunt.cancelPending(elsewhere())
	s.hunt.selectCallee(t)
	t.cdr.Status, t.cdr.Error = uint16(res.Status), ""
	s.hunt.stopTimers()
	dialog, err := sip.NewClientDialog(t.req, res)
	if err != nil {
		// The 2xx is unusable, but the callee may have picked up. End the call instead of trying another gateway.
		s.note(slog.LevelWarn, "cannot create a dialog from the answer", "gateway", t.cdr.Gateway, "err", err)
		s.hunt.endFork(res, t.offerless)
		s.teardown.abandon(now, core.EndFailed, 502, 38)
		return
	}
	candidate := &s.plan.Candidates[t.candidate]
	s.hunt.completeDialog(&dialog, candidate)
	if f := t.forks[dialog.RemoteTag]; f != nil { // continue the CSeq numbers of the early dialog
		dialog.LocalSeq, dialog.RemoteSeq = max(dialog.LocalSeq, f.dialog.LocalSeq), f.dialog.RemoteSeq
	}
	b := &s.legs[media.B]
	b.Open(dialog)
	b.Answer()
	b.SetDevice(b.deviceAt(candidate.Flow))
	b.setProfile(&candidate.Profile)
	b.KeepSession(now, res, b.timer())
	body, err := s.answerBody(t, res)
	if err != nil {
		s.note(slog.LevelWarn, "the SDP in the callee's answer cannot be used", "gateway", t.cdr.Gateway, "err", err)
		s.teardown.explain("%s", sipbody.Detail("callee at gateway "+t.cdr.Gateway, err))
		var offer []byte
		if t.offerless && s.late {
			offer = res.Body
		}
		b.sendDue(b.HangUp(nil, offer))
		s.teardown.abandon(now, core.EndRejected, 488, 88)
		return
	}
	s.carry.Answered(res)
	s.commitAnswer(now, t, res.Status, body)
}

// commitAnswer prepares the 2xx for the caller, with the given SDP, and proposes AnswerCall.
func (s *setup) commitAnswer(now time.Time, t *attempt, status int, body []byte) {
	s.dialogA()
	s.hunt.winner, s.answeredAt, s.answer = t, now, carry.Repeat(s.invite.Response(status), s.carry.Answer)
	s.answer.Headers = slices.Grow(s.answer.Headers, usualHeaders)
	s.answer.Headers.Add("Allow", sip.Allow)
	if s.plan.Phone != "" {
		s.answer.Headers = append(s.answer.Headers, refer.Capabilities()...)
	}
	s.addContact(s.answer)
	a := &s.legs[media.A]
	a.SetAllowsUpdate(s.pass.HasTag("Allow", "UPDATE"))
	a.Accept(now, s.pass, s.answer, a.timer())
	if len(body) > 0 {
		s.answer.SetBody(sipbody.SDP, body)
	}
	s.enter(answering)
	s.media.closeRefused()
	s.answerBy.set(now.Add(s.kit.cfg.CommitWait))
	s.proposeAnswer(now, t)
}

// answerBody returns the SDP for our 200 to the caller. This is the SDP of the callee's 200 or, if that has none, the
// SDP that we already sent the caller in a 18x (RFC 3261 section 13.2.1).
func (s *setup) answerBody(t *attempt, res *sip.Response) ([]byte, error) {
	if s.hunt.owedAnswer(t, res) != nil {
		s.legs[media.B].AnswerInAck()
	}
	if !sipbody.IsSDP(res.Headers, res.Body) {
		if f := t.forks[res.ToTag]; f != nil && f.sdp != nil && (s.offersItself() || !s.late && (len(t.forks) > 1 || s.hunt.forks())) {
			// Apply this fork's SDP again, because another fork of the INVITE may have sent its own SDP since.
			return s.media.carrySDP(s.late, s.legs[media.B].sdp(f.sdp, res.Source))
		}
		if s.settled18x {
			return nil, nil
		}
		sent := s.legs[media.A].Sent()
		if s.media.Session() != nil && (len(sent) == 0 || !s.legs[media.B].remote().RTP.IsValid()) { // the caller would pay for silence
			return nil, sdp.ErrNoAudio
		}
		return sent, nil
	}
	return s.media.carrySDP(s.late, s.legs[media.B].sdp(res.Body, res.Source))
}

func (s *setup) proposeAnswer(now time.Time, t *attempt) {
	agreed := s.media.Status()
	body := &calls.AnswerCall{
		Call: s.id, Epoch: s.epoch, Candidate: t.candidate, Codec: agreed.Codec, CallerCodec: agreed.CallerCodec,
		PeerMedia: fsmAddr(agreed.RTP[media.B]), Attempts: s.hunt.records(), Stored: s.carry.Stored,
		AwaitsACK: !s.legs[media.A].vacant(),
	}
	body.DialogA, body.DialogB, body.Media = s.journal.record(t)
	s.journal.dropQueued(core.KindProgress)
	s.journal.commit(now, cluster.PriorityUrgent, body)
}

// answered continues call setup when the cluster has committed, or failed to commit, the AnswerCall command.
func (s *setup) answered(now time.Time, ev committed) {
	if s.phase != answering {
		return // we have already stopped waiting for this result
	}
	switch {
	case ev.err != nil || ev.result.Code == core.Internal:
		s.answerTimedOut(now)
		return
	case ev.result.Code == core.StaleEpoch:
		s.drop()
		return
	case ev.result.Code == core.Conflict: // a forwarded call that is not needed any more
		s.legs[media.B].sendBye(nil)
		s.hunt.notSelected(now)
		return
	case ev.result.Code != core.OK:
		s.lostAnswer(now, ev.result.Code)
		return
	}
	s.grant = new(ev.result.Grant)
	s.startTalking(now)
}

// startTalking connects a call whose answer is committed. A node without a lease cannot send the 200, so it waits for
// the lease until answerBy. Otherwise the caller would pay for the time in which it still heard ringing.
func (s *setup) startTalking(now time.Time) {
	switch {
	case s.legs[media.A].vacant(): // no caller waits for a 200
	case now.After(s.answerBy.Time):
		s.answerTimedOut(now)
		return
	case !s.presentFor(0):
		s.leaseAt.set(now.Add(leasePoll))
		return
	}
	s.answerBy.stop()
	s.enter(talking)
	s.count(Answered)
	s.media.free()
	s.limitDuration(&s.plan.Candidates[s.hunt.winner.candidate])
	s.presence.Start(new(s.presenceView(now)), presence.Move{})
	s.teardown.detail = "" // the old explanation described the failures of earlier gateways
	s.setGrant(*s.grant)
	s.grant = nil
	s.connect(now)
	s.followCredit(now, s.credit.Connected(now, s.epoch != firstEpoch, s.creditFacts()))
	switch {
	case s.earlyBye != nil:
		s.teardown.hungUp(now, s.earlyBye.bye, s.earlyBye.at)
	case s.earlyEnd != 0:
		s.teardown.decide(now, s.earlyEnd)
	case s.teardown.canceled:
		s.releaseAnswerWithLease(now)
	}
	s.earlyBye = nil
	if s.takeover.displaced != nil && s.legs[media.A].vacant() {
		s.takeover.arrivedHere(now) // there is no caller to wait for
	}
	s.steering.follow(now)
}

// connect sends 200 to the caller and ACK to the callee. After a late offer the ACK waits for the caller's answer
// (RFC 3261 section 13.2.1).
func (s *setup) connect(now time.Time) {
	a, b := &s.legs[media.A], &s.legs[media.B]
	a.Answer()
	s.connected, s.final = true, true
	s.media.measure(false)
	s.noteDelay(now, now.Sub(s.answeredAt))
	s.interrupted(s.answeredAt, now) // the caller does not pay while we hold back its 200 for seconds
	held := s.answerWaits()
	if !held {
		s.sendAnswer(now)
	}
	if !s.late && !b.vacant() {
		s.do(send{b.Ack()})
	}
	if held {
		return
	}
	s.forget()
}

// sendAnswer sends the 200 and waits for its ACK.
func (s *setup) sendAnswer(now time.Time) {
	if !s.legs[media.A].Acked() {
		s.ackBy.set(now.Add(ackTime))
		if s.invite.Source.Transport == sip.UDP {
			s.ackBy.set(now.Add(ackSoon))
		}
	}
	if s.tx != nil {
		s.do(respond{s.tx, s.answer})
	}
}

// forget frees the setup data of an answered call. This saves memory, because a node holds many calls at once.
func (s *setup) forget() {
	s.tx, s.answer, s.pass, s.offer = nil, nil, nil, nil
	s.invite, s.contact = sip.InviteState{}, ""
	s.hunt.forget()
	s.carry.Forget()
}

// lostAnswer hangs up on a callee that answered too late: the call had ended, or another callee had answered first.
func (s *setup) lostAnswer(now time.Time, code core.Code) {
	s.note(slog.LevelInfo, "the callee answered too late for the call to be connected", "code", code)
	s.do(lateAnswer{callID: s.hunt.winner.cdr.CallID, fromTag: s.legs[media.B].Key().LocalTag, from: netAddr(s.hunt.winner.cdr.Address)})
	s.count(Failed)
	s.answerBy.stop()
	s.legs[media.B].sendBye(nil)
	s.refuse(487, 0, 0)
	s.teardown.sendWaiting()
	s.media.close()
	s.teardown.linger(now)
}

// answerTimedOut runs when AnswerCall did not commit in time, or the node had no lease to send the 200. It hangs up on
// the callee and rejects the caller's INVITE. Nothing is charged (RULES.md, Telling the outside).
func (s *setup) answerTimedOut(now time.Time) {
	if s.phase != answering {
		return
	}
	s.answerBy.stop()
	s.count(Unanswerable)
	s.legs[media.B].sendBye(nil)
	s.refuse(504, 102, 0)
	if !s.calleeLeft.IsZero() {
		s.calleeGaveUp(now, s.calleeLeft)
		return
	}
	s.teardown.fail(now, core.EndCommitTimeout, 504, 102)
}

// byeAfterTimeout handles a BYE that arrives while the end of a call whose answer has timed out is being committed.
// The end keeps its reason, because that reason waives the call as our own fault.
func (s *setup) byeAfterTimeout(now time.Time, ev request) {
	switch td := &s.teardown; {
	case td.end.How != calls.EndDecision || td.end.Notified != 0:
	case s.connected: // the 200 was held, so the callee has its ACK and no BYE yet
		td.byeHeard = true
		s.legs[media.B].sendBye(nil)
		end := td.failure(core.ByCaller+core.Party(ev.leg), core.EndCommitTimeout, 504, 102)
		end.How = calls.EndFact
		td.journal.dropQueued(core.KindEndCall)
		td.finish(now, end, now)
	case ev.leg == media.B:
		s.calleeGaveUp(now, now)
	}
}

// calleeGaveUp ends a call whose answer has timed out, as of the callee's BYE. The carrier's cost then stops at that
// BYE, and not at the commit of the end, which is late if the cluster has no majority.
func (s *setup) calleeGaveUp(now, at time.Time) {
	end := s.teardown.failure(core.ByServer, core.EndCommitTimeout, 504, 102)
	end.Notified = calls.LegB
	s.teardown.finish(now, end, at)
}

// mayReject reports whether the caller can get a failure response, or has got one, that the cluster does not know of.
func (s *setup) mayReject() bool {
	return s.phase == starting || s.phase == answering || s.progress.held ||
		s.phase == ending && (!s.connected || s.progress.expired)
}

// callerCanceled handles the caller's CANCEL. If the callee's 200 has already arrived, the CANCEL has no effect. The
// caller then receives the 200 and must hang up with a BYE (RFC 3261 section 9.1).
func (s *setup) callerCanceled(now time.Time, ev canceled) {
	s.teardown.canceled = true
	switch s.phase {
	case starting:
		s.count(Canceled)
		s.teardown.giveUp(now, core.EndCanceled, 487, sip.PeerCause(ev.cancel.Headers))
	case hunting:
		s.count(Canceled)
		s.hunt.cancelPending(ev.cancel.Headers...)
		s.teardown.finish(now, &calls.EndCall{
			How: calls.EndFact, Reason: core.EndCanceled, By: core.ByCaller,
			SIPStatus: 487, Q850: sip.PeerCause(ev.cancel.Headers),
		}, now)
	case talking:
		s.releaseAnswerWithLease(now)
	case over:
		s.announcer.refuse(true)
	}
}

// dialogA creates the dialog with the caller when we send our first 18x or 2xx.
func (s *setup) dialogA() {
	a := &s.legs[media.A]
	if a.Key().CallID != "" || a.vacant() {
		return
	}
	uri := s.contactA()
	d, err := s.invite.Dialog(uri)
	if err != nil {
		s.note(slog.LevelWarn, "cannot create a dialog from the INVITE", "err", err)
		return
	}
	a.SetDevice(a.deviceAt(s.callerFlow()))
	d.Aim = sip.Aim(s.plan.Profile.RequestTo)
	d.NAT, d.Flow, d.LocalAddr = d.NAT || s.plan.NAT, s.plan.Phone != "" || a.Device() != "", netip.AddrPortFrom(s.listener.ip, 0)
	a.aim(&d)
	a.Open(d)
	s.contact = "<" + uri + ">"
}

func (s *setup) contactA() string {
	at := s.legs[media.A].facing(s.invite.Source.Addr)
	return s.withScheme(at.contact(s.plan.Profile.OurName, s.kit.names.ContactA(s.id), s.invite.Source, s.invite.Conn))
}

func (s *setup) addContact(res *sip.Response) {
	if s.contact == "" {
		s.contact = "<" + s.contactA() + ">"
	}
	res.Headers.Add("Contact", s.contact)
}

// ackMissing runs when the caller never acknowledged our 200; the session ends with a BYE (RFC
// 3261 section 13.3.1.4).
func (s *setup) ackMissing(now time.Time) {
	a := &s.legs[media.A]
	if a.Acked() {
		return
	}
	s.teardown.resumeBye(now)
	there := s.callerHeard()
	if latest := s.answeredAt.Add(ackTime); there && now.Before(latest) && a.State() == leg.Accepted {
		s.ackBy.set(latest)
		return
	}
	if s.recoverACK(now) {
		return
	}
	unknown := a.State() == leg.AckUnknown
	a.confirm()
	if unknown {
		s.legs[media.B].confirm() // if the ACK had the SDP answer, the former owner forwarded it
		s.offers.resume(now)
		return
	}
	if there || s.phase != talking {
		s.teardown.decide(now, core.EndTimeout)
		return
	}
	s.count(Unacknowledged)
	s.kit.cfg.Observer.Unacknowledged(s.plan.MappingGateway)
	end, ended := unacknowledged(), now
	if bye := s.teardown.deferred; bye != nil {
		end.Notified, ended = calls.LegB, bye.at
	}
	s.teardown.finish(now, end, ended)
}

// callerHeard reports whether the caller has sent anything since its INVITE. RTP counts only if it comes from an
// address known to be the caller's, because a forged INVITE can name any address in its SDP.
func (s *setup) callerHeard() bool {
	return !s.presence.Facts().Seen[media.A].IsZero() || s.media.claimed == (path{}) && s.media.Session() != nil && !s.media.Session().Heard(media.A).IsZero()
}

// mayBeForged reports whether the caller has sent nothing but one UDP INVITE, whose source could be forged. It is false
// for a call taken over from another node, because that node may have received the ACK.
func (s *setup) mayBeForged() bool {
	return s.invite.Source.Transport == sip.UDP && s.legs[media.A].State() == leg.Accepted && !s.callerHeard()
}
