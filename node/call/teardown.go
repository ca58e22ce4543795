package call

import (
	"cmp"
	"slices"
	"time"

	"tandem/chaos/plant"
	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/call/leg"
	"tandem/node/call/verdict"
	"tandem/sip"
)

// lingerTime is how long an ended call waits for late messages. It exceeds 64*T1, the longest transaction lifetime.
const lingerTime = 34 * time.Second

// endRetry is the pause before retrying an EndCall that could not be committed. It is short enough to react
// to a new leader, and long enough not to overload a node that has many calls and no leader.
const endRetry = time.Second

// teardown ends a call: it commits EndCall, then releases the legs and waits for late messages.
type teardown struct {
	*Call
	end      *calls.EndCall
	endSince time.Time
	waiting  []respond // responses that are sent once the end is committed
	outboxed bool
	extended bool         // the call stays for calls.ByeWait instead of lingerTime
	canceled bool         // the caller has sent a CANCEL, perhaps too late
	byeHeard bool         // a party has hung up, so our BYE may be sent even without a lease
	deferred *deferredBye // the callee's BYE, deferred until the caller is verified
	detail   string       // why the call ends, for the CDR

	endBy    deadline // timeout for committing EndCall
	byeAt    deadline // when an undelivered BYE to a phone is retried
	forgetAt deadline // when to stop waiting for late messages
}

func (td *teardown) advance(now time.Time) {
	switch {
	case td.endBy.passed(now):
		td.endLate(now)
	case td.byeAt.passed(now):
		td.hangUpAgain(now)
	case td.forgetAt.passed(now):
		if !td.extended && td.legs[media.A].lost+td.legs[media.B].lost != "" {
			td.extended = true
			td.forgetAt.set(now.Add(calls.ByeWait - lingerTime))
			return
		}
		td.asks, td.hunt.attempts = 0, nil
		td.legs[media.A].End()
		td.legs[media.B].End()
	}
}

// fail ends a call that was not answered. The caller gets the failure response after the end is committed.
func (td *teardown) fail(now time.Time, reason core.EndReason, status int, cause uint8) {
	td.failBy(now, partyOf(reason), reason, status, cause)
}

// failWith ends or forwards a call after its last route has failed. The argument o describes the failure.
func (td *teardown) failWith(now time.Time, o verdict.Outcome) {
	if td.hunt.best = o; td.hunt.forward(now, o.ForwardReason(), "") {
		return // o is the result if the phone does not forward the call
	}
	reason := o.EndReason()
	by := partyOf(reason)
	switch {
	case o.TimedOut:
		by = core.ByServer
		td.count(NoAnswerCalls)
	case by == core.ByCallee:
		td.count(Rejected)
	default:
		td.count(Failed)
	}
	status, cause := o.ForCaller()
	td.failBy(now, by, reason, status, cause)
}

func (td *teardown) failBy(now time.Time, by core.Party, reason core.EndReason, status int, cause uint8) {
	td.finish(now, td.failure(by, reason, status, cause), now)
}

// failure builds the EndCall command for a call that was not answered.
func (td *teardown) failure(by core.Party, reason core.EndReason, status int, cause uint8) *calls.EndCall {
	status, cause = verdict.Mapped(&td.plan.Profile, status, cause)
	cause = cmp.Or(cause, sip.CauseOf(status))
	return &calls.EndCall{
		How: calls.EndDecision, Reason: reason, By: by,
		SIPStatus: uint16(status), Q850: cause, Relayed: td.carry.Failure(td.hunt.best.Response, status, cause), // what the caller receives
	}
}

// abandon ends an unanswered call with the given SIP status, and counts it in the statistics as failed.
func (td *teardown) abandon(now time.Time, reason core.EndReason, status int, cause uint8) {
	td.count(Failed)
	td.fail(now, reason, status, cause)
}

// partyOf returns who ended an unanswered call, the callee or the switch, based on the end reason.
func partyOf(reason core.EndReason) core.Party {
	switch reason {
	case core.EndBusy, core.EndRejected, core.EndNoAnswer:
		return core.ByCallee
	}
	return core.ByServer
}

// finish starts to end a call. The end is committed first, and the peers are told afterwards.
func (td *teardown) finish(now time.Time, end *calls.EndCall, since time.Time) {
	td.setup.releaseAnswer(now)
	td.hunt.cancelPending()
	td.journal.release()
	td.steering.storeMessage(now)
	td.enter(ending)
	td.stopDeadlines(&td.setup.ackBy, &td.byeAt)
	end.Call, end.Epoch, end.Attempts = td.id, td.epoch, td.hunt.records()
	if t := td.hunt.lastDialled(); t != nil {
		end.Candidate = t.candidate
	}
	td.describe(now, end, since)
	if td.media.Session() != nil {
		stats := td.media.Session().Stats()
		sides := td.media.recorded(&stats)
		end.MediaA, end.MediaB = sides[media.A], sides[media.B]
		td.explainSilence(&stats)
	}
	end.NoMedia = td.setup.progress.expired || td.lacksMedia(end, since.Sub(td.answeredAt))
	end.Acknowledged = end.Acknowledged || !td.setup.proofTime(now).IsZero()
	end.Detail, end.Stored = cmp.Or(end.Detail, td.detail), td.carry.Stored
	end.Resumed, end.Interrupted = td.resumedAfter(new(td.findings(now))), td.interruption
	td.end, td.endSince = end, since
	td.journal.dropQueued(core.KindProgress, core.KindSeizeGateway, core.KindAbandonRoute, core.KindExtendCall)
	if end.How != calls.EndDecision || !td.setup.connected {
		td.media.close() // if we decide to end an answered call, media flows until the commit
	}
	td.submitEnd(now)
}

func (td *teardown) submitEnd(now time.Time) {
	td.enter(ending)
	td.end.Epoch = td.epoch
	td.describeVoid()
	until := now.Add(td.kit.cfg.CommitWait)
	td.endBy.set(until)
	td.journal.propose(cluster.PriorityUrgent, td.end, td.endSince, until)
}

// ended handles the result of EndCall.
func (td *teardown) ended(now time.Time, body *calls.EndCall, ev committed) {
	switch {
	case td.phase != ending || body != td.end:
		return // a newer EndCall, such as for a BYE, has replaced this one
	case ev.err != nil && (td.end.How == calls.EndDecision || td.rejectionWaits(now)):
		td.endBy.set(now.Add(endRetry))
		return
	case ev.err != nil:
		td.endLate(now)
		return
	case ev.result.Code == core.StaleEpoch:
		// Another node owns the call now. We have sent no BYE or final response yet, so we can just forget the call.
		td.drop()
		return
	}
	td.endBy.stop()
	td.settled(now)
}

// deciding reports whether this node has decided to hang up an answered call, and waits for the commit.
func (td *teardown) deciding() bool {
	return td.phase == ending && td.end.How == calls.EndDecision && td.setup.connected
}

// endLate handles a timeout of the EndCall command. If an outside event such as a BYE ended the call, the command is
// saved on disk (the outbox) for later delivery. If this node decided to end the call, the command is only retried, not
// saved, because the decision is valid only while this node owns the call.
func (td *teardown) endLate(now time.Time) {
	td.endBy.stop()
	switch {
	case td.phase != ending || td.outboxed:
	case td.rejectionWaits(now):
		if td.journal.inflight == nil {
			td.submitEnd(now)
		}
		td.endBy.set(td.endSince.Add(td.kit.cfg.CommitWait))
	case td.end.How != calls.EndDecision:
		td.outboxed = true
		td.count(Outboxed)
		td.do(store{body: td.end, since: td.endSince})
	default:
		if !td.setup.connected {
			td.sendWaiting() // do not keep the caller of a failed call waiting
		}
		if td.journal.inflight == nil {
			td.submitEnd(now)
		}
	}
}

// keepBye ensures that a party's hang-up is still reported after this node has given up the call. The new owner sees
// only a later retransmission, and would charge the call until then (RULES.md, rule 1).
func (td *teardown) keepBye() {
	if td.phase == ending && td.end.How == calls.EndFact && td.setup.connected && !td.outboxed {
		td.do(store{body: td.end, since: td.endSince})
	}
}

// rejectionWaits reports whether it is too early to reject the caller without a commit, because a new owner would still
// dial the call; see [takeover.mayBeRejected].
func (td *teardown) rejectionWaits(now time.Time) bool {
	return !td.setup.final && now.Sub(td.endSince) < td.kit.cfg.CommitWait
}

// endStored releases a call whose end has become durable. Until then, the peer retransmits its BYE.
func (td *teardown) endStored(now time.Time) {
	if td.phase == ending {
		td.journal.queue = nil
		td.settled(now)
	}
}

// settled closes the call's media and releases its legs, after the end of the call has been committed.
func (td *teardown) settled(now time.Time) {
	decision := td.end.How == calls.EndDecision
	if td.setup.connected {
		td.count(Ended)
	}
	if decision {
		td.offers.abort() // RFC 3261 section 15.1.2
		for i := range td.legs {
			l, headers := &td.legs[i], verdict.ReasonHeader(td.end.Reason)
			if other := l.other(); td.end.By == core.ByCaller+core.Party(other.side) {
				headers = slices.Concat(headers, other.absenceReport(other.absentFor(now)))
			}
			l.sendBye(headers)
		}
	}
	td.media.close()
	if end := td.end; end.MediaB.Packets == 0 { // otherwise the carrier has played its own announcement
		td.announcer.explain(now, core.Refusal{Status: end.SIPStatus, Q850: end.Q850, Reason: end.Reason})
	}
	td.sendWaiting()
	td.linger(now)
}

// sendWaiting sends the responses that waited for the commit: the 200 to a BYE, or the failure response to an INVITE.
func (td *teardown) sendWaiting() {
	td.hunt.acknowledgeFailures()
	td.journal.release()
	for _, w := range td.waiting {
		td.do(w)
	}
	td.waiting = nil
	if !td.setup.final && !td.setup.connected && td.end != nil && td.end.SIPStatus >= 300 {
		td.setup.refuse(int(td.end.SIPStatus), td.end.Q850, td.setup.retryAfter)
	}
}

// linger marks the call as ended and keeps it for lingerTime to handle late messages.
func (td *teardown) linger(now time.Time) {
	td.enter(over)
	td.stopDeadlines(&td.setup.ackBy, &td.byeAt, &td.announcer.dueAt)
	td.forgetAt.set(now.Add(lingerTime))
}

// decide ends a call on the switch's initiative. If the call was answered, the BYEs are sent after the end has been
// committed. Otherwise the INVITE to the callee is cancelled and the caller's INVITE is rejected.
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

// bye handles a BYE. The BYE is forwarded immediately, but our 200 waits for the commit. If this node fails before
// then, the peer retransmits the BYE to the new owner (RULES.md, rule 1).
func (td *teardown) bye(now time.Time, ev request) {
	ok := respond{ev.tx, ev.req.Response(200, "")}
	if td.phase == over || td.phase == hunting && ev.leg == media.B {
		td.announcer.refuse(true)
		td.hunt.noteEnded(ev.req.DialogKey())
		td.do(ok) // a callee must reject an INVITE with a response, not with a BYE
		return
	}
	td.legs[ev.leg].End()
	td.waiting = append(td.waiting, ok)
	arrived := later(now.Add(-ev.req.Waited(now)), td.answeredAt) // the time that the BYE has waited for us is not charged
	switch td.phase {
	case hunting: // the caller ends an early dialog (RFC 3261 section 15)
		td.setup.callerCanceled(now, canceled{cancel: ev.req})
	case answering: // defer the BYE until the answer is committed
		td.setup.earlyBye = cmp.Or(td.setup.earlyBye, &deferredBye{ev, arrived})
		if ev.leg == media.B {
			td.setup.calleeLeft = arrived
		}
	case talking:
		td.hungUp(now, ev, arrived)
	case ending:
		switch {
		case td.end.Reason == core.EndCommitTimeout:
			td.setup.byeAfterTimeout(now, ev)
		case td.deciding() && !td.outboxed:
			// Commit the peer's BYE instead of our own pending hang-up: a BYE stays valid after a node failover.
			td.hungUp(now, ev, arrived)
		}
	}
}

// hungUp ends an answered call after a BYE. A BYE from the callee is held until the caller's address is verified,
// normally by its ACK. This prevents a fraud: the owner of a premium number forges a customer's INVITE, answers it, and
// hangs up before the missing ACK is noticed, leaving the customer with the charge.
func (td *teardown) hungUp(now time.Time, ev request, since time.Time) {
	switch {
	case ev.leg == media.B && td.end != nil && td.end.Reason == core.EndUnacknowledged:
	case td.end != nil && td.end.Reason == core.EndReaped && td.end.By == core.ByCaller+core.Party(ev.leg.Other()):
		// The other party has vanished before this BYE, and only the pending decision says since when.
	case ev.leg == media.B && td.phase == talking && td.setup.mayBeForged():
		td.deferred = &deferredBye{ev, since}
		if !td.setup.releaseAnswer(now) {
			td.resumeBye(now) // no ACK can come
		}
	default:
		td.journal.dropQueued(core.KindEndCall)
		td.endByBye(now, ev, since)
	}
}

// deferredBye is a received BYE that is held until the call's answer is committed or the caller's ACK arrives. Charging
// stops at the time when the BYE arrived.
type deferredBye struct {
	bye request
	at  time.Time
}

// resumeBye handles a callee's BYE that was held back while the INVITE might be forged. Its arrival time ends the call.
func (td *teardown) resumeBye(now time.Time) {
	if td.phase == talking && td.deferred != nil && !td.setup.mayBeForged() {
		td.endByBye(now, td.deferred.bye, td.deferred.at)
	}
}

func (td *teardown) endByBye(now time.Time, ev request, since time.Time) {
	td.byeHeard = true
	td.offers.abort()
	cargo := td.carry.Cargo(ev.req, td.legs[ev.leg.Other()].Key().CallID)
	l := &td.legs[ev.leg]
	absent := l.reportedAbsence(ev.req)
	cargo.Headers.Remove(absenceHeader) // only the switch may shorten the other call of a forwarding
	cargo.Headers = append(cargo.Headers, l.absenceReport(absent)...)
	if !plant.On(plant.LostBye) || td.epoch == 1 {
		td.legs[ev.leg.Other()].sendBye(cargo.Headers, cargo.Parts...)
	}
	end := &calls.EndCall{
		How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller + core.Party(ev.leg), Q850: sip.PeerCause(ev.req.Headers),
		Acknowledged: ev.leg == media.A, Idle: absent,
	}
	if l.lostInTakeover(end.Q850) {
		end.Seen, end.Acknowledged = seenGone(ev.leg), false
	}
	end.Accepted = ev.leg == media.A && td.legs[media.A].Acked() && !td.canceled
	td.finish(now, end, since)
}

// gone ends the call when one party responds with 481 (unknown dialog) or no longer responds (408). This is treated
// like a BYE (RFC 3261 section 12.2.1.2).
func (td *teardown) gone(now time.Time, side media.Side) {
	// A node without a lease leaves the call to its next owner.
	if td.phase != talking || td.legs[side].vacant() || !td.kit.cfg.Host.Serving() {
		return
	}
	td.legs[side].End()
	td.offers.abort()
	l := &td.legs[side]
	l.other().sendBye(l.absenceReport(l.goneFor(now)))
	td.finish(now, &calls.EndCall{How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller + core.Party(side), Seen: seenGone(side)}, now)
}

// endedElsewhere sends a BYE on the remaining legs of a call that another node has ended in the replicated state, for
// example because an operator hung it up.
func (td *teardown) endedElsewhere(now time.Time) {
	switch td.phase {
	case answering:
		// Wait for the result of AnswerCall. If the answer was committed first, the call is charged and the caller gets
		// a 200 followed by a BYE, unless the node has no lease. Otherwise the caller gets a rejection.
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
		return // the result of our own EndCall will also report that the call has ended
	}
	td.media.close()
	td.linger(now)
}

// byeBoth ends both legs.
func (td *teardown) byeBoth(headers []sip.Header) {
	td.legs[media.A].sendBye(headers)
	td.legs[media.B].sendBye(headers)
}

// giveUp ends a call that has not been routed yet. No INVITE has been sent to a callee at that point.
func (td *teardown) giveUp(now time.Time, reason core.EndReason, status uint16, cause uint8) {
	td.enter(ending)
	td.endSince = now
	td.end = &calls.EndCall{
		Call: td.id, How: calls.EndVoid, Reason: reason, By: core.ByServer, SIPStatus: status, Q850: cause,
	}
	if reason == core.EndCanceled {
		td.end.By = core.ByCaller
	}
}

// pendingBye reports whether a BYE is waiting for the caller's ACK or for a phone to become reachable.
func (td *teardown) pendingBye() bool {
	a, b := td.legs[media.A].State(), td.legs[media.B].State()
	return a == leg.ByeAfterAck || a == leg.ByeUndelivered || b == leg.ByeUndelivered
}

// byeLost schedules a retry of a BYE that could not be delivered to a phone.
func (td *teardown) byeLost(now time.Time, ev reply) {
	l := &td.legs[ev.leg]
	if status := ev.status(); l.Device() == "" || ev.req.ToTag != l.Key().RemoteTag || status != 503 && status != 430 && (status != 408 || l.routed == "") {
		return
	}
	l.lost = l.routed
	l.ByeLost()
	td.byeAt.set(now.Add(byeAgain))
}

// hangUpAgain resends the undelivered BYEs to phones that have registered again.
func (td *teardown) hangUpAgain(now time.Time) {
	for side := range td.legs {
		l := &td.legs[side]
		if l.State() != leg.ByeUndelivered {
			continue
		}
		if _, ok := td.legs[side].binding(now); !ok {
			td.byeAt.set(now.Add(byeAgain))
			continue
		}
		l.sendDue(l.ResumeBye())
	}
}

// byeAgain is how often we check whether a disconnected phone is back and can be sent its BYE.
const byeAgain = time.Second
