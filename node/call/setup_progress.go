package call

import (
	"log/slog"
	"strconv"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/node/call/leg"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

const (
	// t1 is the round-trip estimate T1 of RFC 3261. It is the first retransmission interval of reliable provisional
	// responses (RFC 3262 section 3).
	t1 = sip.DefaultT1
	// maxProgress limits the 18x responses that are queued while an earlier one waits for its PRACK.
	maxProgress = 4
)

// offersEarly reports whether the INVITE had no SDP offer and our 18x responses are sent reliably. The first reliable
// 18x then carries the callee's offer, and the caller's PRACK carries the answer (RFC 3262 section 5).
func (s *setup) offersEarly() bool { return s.late && s.wantsReliable() }

// answerEarly reads the caller's SDP answer to the callee's offer from a PRACK. From then on, the call is handled as if
// the caller had made the offer.
func (s *setup) answerEarly(now time.Time, ev request) {
	body, err := s.legs[media.A].lateAnswer(ev.req)
	if err != nil {
		s.note(slog.LevelWarn, "the SDP answer in the PRACK cannot be used", "err", err)
		s.deny(ev, sipbody.Status(err))
		s.teardown.decide(now, core.EndMalformed)
		return
	}
	s.late, s.settled18x, s.offer = false, true, ev.req.Body
	b, then := &s.legs[media.B], []action{respond{ev.tx, ev.req.Response(200, "")}}
	if f := s.hunt.owing(); f != nil {
		then = append(then, s.hunt.acknowledge(f, f.offer, body)...)
		f.offer, f.agreed = nil, true
		if b.Key().RemoteTag == f.dialog.RemoteTag {
			b.Open(f.dialog)
		}
	}
	if b.State() != leg.Early && body != nil { // the callee's 200 has come meanwhile
		b.AnswerInAck()
	}
	if s.phase == talking {
		then = append(then, send{b.Ack()})
	}
	s.journal.afterCommit(now, then...)
}

// progress holds the reliable provisional responses that the caller has not acknowledged.
type progress struct {
	on      bool   // the caller gets reliable responses
	seq     uint32 // RSeq of the last reliable response
	out     *sip.Response
	queue   []*sip.Response // responses that wait for the PRACK of the outstanding response
	pause   time.Duration
	until   time.Time
	held    bool // the 200 waits for the PRACK
	expired bool // the held 200 was never sent, so the caller got 504 instead
}

// wantsReliable reports whether the caller gets reliable provisional responses: either it requires them, or it supports
// them and its gateway's profile asks for them.
func (s *setup) wantsReliable() bool {
	mode := s.plan.Profile.Reliable
	demands := s.pass.HasTag("Require", sip.Tag100rel)
	return demands || mode == directory.SupportRequired && s.pass.HasTag("Supported", sip.Tag100rel)
}

// sendProgress passes a 18x on to the caller.
func (s *setup) sendProgress(now time.Time, out *sip.Response) {
	if s.tx == nil || s.final {
		return
	}
	s.replied = true
	p := &s.progress
	if p.seq == 0 {
		p.on = s.epoch == firstEpoch && s.wantsReliable() // a new owner does not know the last RSeq
		if s.offersEarly() {
			// Use 100rel only from the first 18x response that has an SDP offer. That response then always has RSeq 1,
			// so a node that takes over the call knows the RSeq.
			p.on = len(out.Body) > 0
		}
	}
	switch {
	case !p.on:
		s.do(respond{s.tx, out})
	case p.out == nil:
		s.sendReliably(now, out)
	case len(p.queue) < maxProgress:
		// RFC 3262 section 3: the next reliable response waits until the previous one is acknowledged.
		p.queue = append(p.queue, out)
	}
}

func (s *setup) sendReliably(now time.Time, out *sip.Response) {
	p := &s.progress
	p.seq++
	out.Headers.Add("Require", sip.Tag100rel)
	out.Headers.Add("RSeq", strconv.FormatUint(uint64(p.seq), 10))
	p.out, p.pause, p.until = out, t1, now.Add(64*t1)
	s.resendAt.set(now.Add(t1))
	s.do(respond{s.tx, out})
}

// retransmit resends a reliable response until its PRACK arrives. A caller that never sends the PRACK is assumed to be
// gone (RFC 3262 section 3).
func (s *setup) retransmit(now time.Time) {
	p := &s.progress
	switch {
	case p.out == nil || s.tx == nil:
	case now.Before(p.until):
		if p.pause *= 2; p.pause > p.until.Sub(now) {
			p.pause = p.until.Sub(now)
		}
		s.resendAt.set(now.Add(p.pause))
		s.do(respond{s.tx, p.out})
	case s.phase == answering: // the answer may be committed already, so the call must end in a way that waives it
		s.resendAt.set(now.Add(leasePoll))
	case p.held:
		s.withdrawAnswer()
		s.teardown.fail(now, core.EndTimeout, 504, 102)
	default:
		s.hunt.cancelPending()
		s.teardown.abandon(now, core.EndTimeout, 504, 102)
	}
}

// prack handles a PRACK from the caller.
func (s *setup) prack(now time.Time, ev request) {
	p := &s.progress
	rack, err := sip.ParseRAck(ev.req.Headers.Get("RAck"))
	switch {
	case err != nil:
		s.deny(ev, 400)
		return
	case ev.leg == media.A && p.seq == 0 && s.epoch != firstEpoch: // acknowledges a former owner's response
		s.answerPrack(now, ev)
		return
	case ev.leg != media.A || p.out == nil || rack != sip.RAck{RSeq: p.seq, CSeq: s.invite.CSeq, Method: sip.INVITE}:
		s.deny(ev, 481)
		return
	}
	p.out = nil
	s.resendAt.stop()
	s.answerPrack(now, ev)
	switch {
	case p.held:
		s.releaseAnswerWithLease(now)
	case len(p.queue) > 0 && !s.final:
		next := p.queue[0]
		p.queue = p.queue[1:]
		s.sendReliably(now, next)
	}
}

// answerPrack responds to a PRACK. If the PRACK contains a new SDP offer, the offer is rejected and the session stays
// unchanged. We cannot forward the offer, because the callee may be any of several forks.
func (s *setup) answerPrack(now time.Time, ev request) {
	l := &s.legs[media.A]
	switch {
	case s.late && s.phase < ending:
		s.answerEarly(now, ev)
	case !sipbody.IsSDP(ev.req.Headers, ev.req.Body):
		s.do(respond{ev.tx, ev.req.Response(200, "")})
	case s.settled18x && l.Unchanged(ev.req.Body): // the caller's answer, retransmitted to a new owner
		s.do(respond{ev.tx, ev.req.Response(200, "")})
	case l.Unchanged(ev.req.Body):
		res := ev.req.Response(200, "")
		res.SetBody(sipbody.SDP, l.Sent())
		s.do(respond{ev.tx, res})
	default:
		s.deny(ev, 488)
	}
}

// releaseAnswer sends the 200 that was waiting for a PRACK. It is also called when the call ends or the caller gives
// up, because neither side can send a BYE before the 200. A node without a lease cannot send the 200. It withdraws the
// answer and returns false, and the call must then be ended.
func (s *setup) releaseAnswer(now time.Time) bool {
	p := &s.progress
	if !p.held {
		return true
	}
	if !s.presentFor(0) {
		s.withdrawAnswer()
		return false
	}
	p.held, p.out = false, nil
	s.resendAt.stop()
	s.sendAnswer(now)
	s.forget()
	return true
}

// releaseAnswerWithLease is like releaseAnswer for a call that continues. It waits for the node's lease for up to
// CommitWait, and then ends the call as our own fault.
func (s *setup) releaseAnswerWithLease(now time.Time) {
	p := &s.progress
	if p.held && !s.presentFor(0) && now.Before(p.until) {
		p.until = sooner(p.until, now.Add(s.kit.cfg.CommitWait))
		s.resendAt.stop() // otherwise it would end the wait, and blame the caller for a missing PRACK
		s.leaseAt.set(now.Add(leasePoll))
	} else if !s.releaseAnswer(now) {
		s.teardown.fail(now, core.EndCommitTimeout, 504, 102)
	}
}

// withdrawAnswer sends the caller 504 instead of a held 200. The call is then waived if its budget allows.
func (s *setup) withdrawAnswer() {
	s.progress.held, s.progress.expired, s.final = false, true, false
	s.refuse(504, 102, 0)
	s.legs[media.A].End()
}

// answerWaits reports whether the 200 has to wait for the PRACK of a 18x with SDP (RFC 3262 section 3).
func (s *setup) answerWaits() bool {
	p := &s.progress
	p.queue = nil
	p.held = p.out != nil && len(p.out.Body) > 0 && s.tx != nil
	if !p.held {
		p.out = nil
		s.resendAt.stop()
	}
	return p.held
}
