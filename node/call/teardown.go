package call

import (
	"cmp"
	"log/slog"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// lingerTime is how long a finished call waits for what is still under way: longer than 64*T1,
// the lifetime of the longest transaction.
const lingerTime = 34 * time.Second

// endRetry is the pause before an end that could not be committed or stored is
// tried again: often enough for a leader that comes back, seldom enough for a
// node full of calls without one.
const endRetry = time.Second

// teardown ends a call: it commits EndCall, then releases the legs and waits for late messages.
type teardown struct {
	*Call
	end      *calls.EndCall
	endSince time.Time
	waiting  []respond // go out once the end is committed
	outboxed bool
	deferred *deferredBye // of the callee
	detail   string       // why it ends, for the CDR

	endBy    deadline // EndCall takes too long
	byeAt    deadline // a phone is looked for again, to be sent its BYE
	forgetAt deadline // late messages are no longer waited for
}

func (td *teardown) advance(now time.Time) {
	switch {
	case td.endBy.passed(now):
		td.endLate(now)
	case td.byeAt.passed(now):
		td.hangUpAgain(now)
	case td.forgetAt.passed(now):
		td.asks, td.hunt.attempts, td.legs[media.A].hangup = 0, nil, false
		td.legs[media.A].missed, td.legs[media.B].missed = false, false
	}
}

// fail ends a call that was not answered. The caller learns it after the commit.
func (td *teardown) fail(now time.Time, reason core.EndReason, status int, cause uint8) {
	td.failBy(now, partyOf(reason), reason, status, cause)
}

// failWith ends a call whose hunting has ended with an outcome.
func (td *teardown) failWith(now time.Time, o outcome) {
	reason := o.endReason()
	by := partyOf(reason)
	switch {
	case o.timedOut:
		by = core.ByServer
		td.count(NoAnswerCalls)
	case by == core.ByCallee:
		td.count(Rejected)
	default:
		td.count(Failed)
	}
	status, cause := o.forCaller()
	td.failBy(now, by, reason, status, cause)
}

func (td *teardown) failBy(now time.Time, by core.Party, reason core.EndReason, status int, cause uint8) {
	status, cause = mapped(&td.plan.Profile, status, cause)
	td.finish(now, &calls.EndCall{
		How: calls.EndDecision, Reason: reason, By: by,
		SIPStatus: uint16(status), Q850: cmp.Or(cause, causeOf(status)), // what the caller receives
	}, now)
}

// abandon is fail for a call that counts as failed.
func (td *teardown) abandon(now time.Time, reason core.EndReason, status int, cause uint8) {
	td.count(Failed)
	td.fail(now, reason, status, cause)
}

// partyOf says who ended an unanswered call.
func partyOf(reason core.EndReason) core.Party {
	switch reason {
	case core.EndBusy, core.EndRejected, core.EndNoAnswer:
		return core.ByCallee
	}
	return core.ByServer
}

// finish begins the end of a call: commit first, then tell the outside.
func (td *teardown) finish(now time.Time, end *calls.EndCall, since time.Time) {
	td.setup.releaseAnswer(now)
	td.hunt.cancelPending()
	td.journal.release()
	td.phase = ending
	td.stopDeadlines(&td.credit.muteAt, &td.setup.ackBy, &td.byeAt)
	end.Call, end.Epoch, end.Attempts = td.id, td.epoch, td.hunt.records()
	if td.media.session != nil {
		stats := td.media.session.Stats()
		end.MediaA, end.MediaB = flow(stats.From[media.A]), flow(stats.From[media.B])
		td.explainSilence(&stats)
	}
	end.Detail = cmp.Or(end.Detail, td.detail)
	td.end, td.endSince = end, since
	td.journal.dropQueued(core.KindProgress, core.KindSeizeGateway, core.KindExtendCall)
	if end.How != calls.EndDecision || !td.legs[media.A].open {
		td.media.close() // media that a decision ends goes on until the commit, within the grant
	}
	td.submitEnd(now)
}

// flow is what one side has sent, as the CDR has it.
func flow(f media.Flow) calls.MediaStats {
	return calls.MediaStats{Packets: f.Packets, Bytes: f.Bytes, Lost: f.Lost, Jitter: f.Jitter}
}

func (td *teardown) submitEnd(now time.Time) {
	td.phase = ending
	td.end.Epoch = td.epoch
	until := now.Add(td.kit.cfg.CommitWait)
	td.endBy.set(until)
	td.journal.propose(cluster.PriorityUrgent, td.end, td.endSince, until)
}

// ended takes the outcome of EndCall.
func (td *teardown) ended(now time.Time, body *calls.EndCall, ev committed) {
	switch {
	case td.phase != ending || body != td.end:
		return // a fact has taken the place of this decision
	case ev.err != nil && td.end.How == calls.EndDecision:
		td.endBy.set(now.Add(endRetry))
		return
	case ev.err != nil:
		td.endLate(now)
		return
	case ev.result.Code == core.StaleEpoch:
		// The call has another owner, and the legs have heard nothing from us yet.
		td.drop()
		return
	}
	td.endBy.stop()
	td.settled(now)
}

// endLate runs when the end did not commit in time. A fact goes to the durable outbox; a
// decision is proposed again, since it may not outlive this owner.
func (td *teardown) endLate(now time.Time) {
	td.endBy.stop()
	switch {
	case td.phase != ending || td.outboxed:
	case td.end.How != calls.EndDecision:
		td.outboxed = true
		td.count(Outboxed)
		td.do(store{body: td.end, since: td.endSince})
	default:
		if !td.legs[media.A].open {
			td.sendWaiting() // the caller of a call that failed waits no longer
		}
		if td.journal.inflight == nil {
			td.submitEnd(now)
		}
	}
}

// endStored takes the outbox's reply. Once the end is on the disk, the legs may hear of it.
func (td *teardown) endStored(now time.Time, ev stored) {
	if ev.err != nil {
		td.note(slog.LevelError, "outbox does not take the end of the call", "err", ev.err)
		td.outboxed = false
		td.endBy.set(now.Add(endRetry)) // not safe: the peer repeats its BYE meanwhile
		return
	}
	td.journal.queue = nil
	td.settled(now)
}

// settled releases the legs, now that the end is durable. Everybody may know.
func (td *teardown) settled(now time.Time) {
	decision := td.end.How == calls.EndDecision
	if td.legs[media.A].open {
		td.count(Ended)
	}
	td.media.close()
	if decision {
		td.offers.abort() // RFC 3261 section 15.1.2
		td.byeBoth(reasonHeader(td.end.Reason))
	}
	td.sendWaiting()
	td.linger(now)
}

// sendWaiting sends what waited for the commit: the 200 to a BYE, or the final
// answer to an INVITE that failed.
func (td *teardown) sendWaiting() {
	td.journal.release()
	for _, w := range td.waiting {
		td.do(w)
	}
	td.waiting = nil
	if !td.setup.final && !td.legs[media.A].open && td.end != nil && td.end.SIPStatus >= 300 {
		td.setup.refuse(int(td.end.SIPStatus), td.end.Q850, 0)
	}
}

// linger leaves the call to late messages.
func (td *teardown) linger(now time.Time) {
	td.phase = over
	td.stopDeadlines(&td.setup.ackBy, &td.byeAt)
	td.forgetAt.set(now.Add(lingerTime))
}

// decide ends an answered call by our own decision: its BYEs go out after the
// commit. An unanswered one is cancelled and refused.
func (td *teardown) decide(now time.Time, reason core.EndReason) {
	switch td.phase {
	case talking:
		td.finish(now, &calls.EndCall{How: calls.EndDecision, Reason: reason, By: core.ByServer}, now)
	case answering:
		td.setup.earlyEnd = reason
	case hunting:
		td.hunt.cancelPending()
		td.abandon(now, reason, 480, 41)
	}
}

// bye takes a BYE. It is relayed at once; its own 200 waits for the commit, so
// that a survivor would hear it again (RULES.md, rule 1).
func (td *teardown) bye(now time.Time, ev request) {
	ok := respond{ev.tx, ev.req.Response(200, "")}
	if td.phase == over || td.phase == hunting && ev.leg == media.B {
		td.hunt.noteEnded(ev.req.DialogKey())
		td.do(ok) // a callee refuses an INVITE by its answer, not by a BYE
		return
	}
	td.legs[ev.leg].closed = true
	td.waiting = append(td.waiting, ok)
	switch td.phase {
	case hunting: // the caller ends an early dialog (RFC 3261 section 15)
		td.setup.callerCanceled(now, canceled{cancel: ev.req})
	case answering: // first things first: the answer is being committed
		td.setup.earlyBye = cmp.Or(td.setup.earlyBye, &deferredBye{ev, now})
	case talking:
		td.hungUp(now, ev, now)
	case ending:
		if td.end.How == calls.EndDecision && td.legs[media.A].open && !td.outboxed {
			// The fact needs no epoch and is final: it takes the decision's place.
			td.hungUp(now, ev, now)
		}
	}
}

// hungUp ends an answered call by the BYE of one leg. That of the callee waits until the
// caller has shown that it is there: otherwise the owner of a dear number could forge an
// INVITE, answer it, and hang up before the ACK is missed.
func (td *teardown) hungUp(now time.Time, ev request, since time.Time) {
	switch {
	case ev.leg == media.B && td.end != nil && td.end.Reason == core.EndUnacknowledged:
	case ev.leg == media.B && td.phase == talking && td.setup.mayBeForged():
		td.setup.releaseAnswer(now)
		td.deferred = &deferredBye{ev, since}
	default:
		td.journal.dropQueued(core.KindEndCall)
		td.endByBye(now, ev, since)
	}
}

// deferredBye is a BYE that waits for the commit of the answer or for the caller's ACK. The call
// is charged until it came.
type deferredBye struct {
	bye request
	at  time.Time
}

// resumeBye ends the call as of the callee's BYE, once the caller has been heard.
func (td *teardown) resumeBye(now time.Time) {
	if td.phase == talking && td.deferred != nil && !td.setup.mayBeForged() {
		td.endByBye(now, td.deferred.bye, td.deferred.at)
	}
}

func (td *teardown) endByBye(now time.Time, ev request, since time.Time) {
	td.offers.abort()
	td.legs[ev.leg.Other()].sendBye(sip.PassedHeaders(ev.req.Headers))
	td.finish(now, td.byeEnd(ev), since)
}

func (td *teardown) byeEnd(ev request) *calls.EndCall {
	return &calls.EndCall{
		How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller + core.Party(ev.leg), Q850: peerCause(ev.req.Headers),
	}
}

// gone runs when a leg says that it knows no such call (481), or does not answer any more
// (408). That is a fact, like a BYE (RFC 3261 section 12.2.1.2).
func (td *teardown) gone(now time.Time, side media.Side) {
	if td.phase != talking || td.legs[side].vacant() {
		return
	}
	td.legs[side].closed = true
	td.offers.abort()
	td.legs[side.Other()].sendBye(nil)
	td.finish(now, &calls.EndCall{How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller + core.Party(side)}, now)
}

// endedElsewhere runs when a command of another node ended the call (an earlier fact, an
// operator). What is left of it gets a BYE.
func (td *teardown) endedElsewhere(now time.Time) {
	switch td.phase {
	case answering:
		// The answer may have been committed before the end, and then it is charged: its
		// result decides whether the caller gets a 200 and a BYE, or a refusal.
		td.setup.earlyEnd = core.EndOperator
		return
	case hunting:
		td.count(Failed)
		td.hunt.cancelPending()
		td.setup.refuse(487, 0, 0)
		td.sendWaiting()
	case talking:
		td.setup.releaseAnswer(now)
		td.count(Ended)
		td.offers.abort()
		td.byeBoth(nil)
	default:
		return // our own EndCall brings the same answer
	}
	td.media.close()
	td.linger(now)
}

// byeBoth ends both legs.
func (td *teardown) byeBoth(headers []sip.Header) {
	td.legs[media.A].sendBye(headers)
	td.legs[media.B].sendBye(headers)
}

// reasonHeader tells the peers why we hang up.
func reasonHeader(reason core.EndReason) []sip.Header {
	cause := "16" // normal clearing
	switch reason {
	case core.EndCredit, core.EndLimit, core.EndOperator:
		cause = "31" // normal, unspecified
	case core.EndMediaTimeout, core.EndReaped, core.EndTimeout:
		cause = "102" // recovery on timer expiry
	}
	return []sip.Header{{Name: "Reason", Value: "Q.850;cause=" + cause}}
}

// giveUp ends a call that has no plan yet: nothing was dialled.
func (td *teardown) giveUp(now time.Time, reason core.EndReason, status uint16, cause uint8) {
	td.phase = ending
	td.endSince = now
	td.end = &calls.EndCall{
		Call: td.id, How: calls.EndVoid, Reason: reason, By: core.ByServer, SIPStatus: status, Q850: cause,
	}
	if reason == core.EndCanceled {
		td.end.By = core.ByCaller
	}
}

// pendingBye reports whether a BYE waits for the caller's ACK, or for its phone.
func (td *teardown) pendingBye() bool {
	a := &td.legs[media.A]
	return a.hangup && !a.closed || a.missed || td.legs[media.B].missed
}

// byeLost has a BYE repeated that found no way to its phone.
func (td *teardown) byeLost(now time.Time, ev reply) {
	l := &td.legs[ev.leg]
	if status := ev.status(); l.device == "" || status != 503 && status != 430 {
		return
	}
	if b, ok := l.binding(now); ok {
		l.lost = b.Flow.ID
	}
	l.missed = true
	td.byeAt.set(now.Add(byeAgain))
}

// hangUpAgain sends the BYEs that have found no way so far.
func (td *teardown) hangUpAgain(now time.Time) {
	for side := range td.legs {
		l := &td.legs[side]
		if !l.missed {
			continue
		}
		if _, ok := td.legs[side].binding(now); !ok {
			td.byeAt.set(now.Add(byeAgain))
			continue
		}
		l.missed = false
		td.sendRequest(ask{leg: media.Side(side), to: forBye, req: l.dialog.Request(sip.BYE)})
	}
}

// byeAgain is the pause before a phone without a connection is looked for again, to be
// hung up on. It is given up with the call (lingerTime).
const byeAgain = time.Second
