package call

import (
	"time"

	"tandem/billing/talk"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/call/internal/presence"
	"tandem/sip"
)

// This file reports what the node has observed of a call, and what it has sent. The state machine draws the conclusions
// (RULES.md, rule 1).

// judged reports whether commands may carry observations.
func (c *Call) judged() bool { return c.kit.cfg.Records.Since(core.LevelEvidence) }

func talkParty(side media.Side) talk.Party { return talk.Caller + talk.Party(side) }

// seenGone returns the observation that a party does not know the call any more.
func seenGone(side media.Side) []calls.Observation {
	return []calls.Observation{{Sign: talk.SawGone, Party: core.Party(talkParty(side))}}
}

// describe adds the node's observations to the end of a call that has stopped at the given time.
func (td *teardown) describe(now time.Time, end *calls.EndCall, at time.Time) {
	slow := td.setup.delay >= slowSetUp
	if td.epoch == firstEpoch && end.Reason != core.EndReaped && !slow && end.Seen == nil {
		return // nothing can have hidden the end
	}
	if !td.judged() {
		td.concludeLevel1(now, end, at)
		return
	}
	add := func(sign talk.Sign, p talk.Party, when talk.Time) {
		if when != 0 {
			end.Seen = append(end.Seen, calls.Observation{Sign: sign, Party: core.Party(p), Before: presence.WatchNow.Sub(when)})
		}
	}
	holds := func(fact bool) talk.Time {
		if fact {
			return presence.WatchNow
		}
		return 0
	}
	add(talk.DelayedSetUp, 0, holds(slow))
	w := td.presence.Assess(new(td.presenceView(at))).Watch
	if add(talk.Adopted, 0, w.Since); w.Since != 0 {
		add(talk.Reached, 0, presence.WatchNow.Add(td.findings(now).Reached.Sub(at)))
	}
	for _, p := range []talk.Party{talk.Caller, talk.Callee} {
		s := w.Of(p)
		add(talk.SawFirstMedia, p, s.FirstMedia)
		add(talk.SawMedia, p, s.LastMedia)
		add(talk.SawSignal, p, s.LastSignal)
		add(talk.SawRequest, p, s.LastRequest)
		add(talk.SawConnection, p, holds(s.Connection))
		add(talk.SawStream, p, holds(s.Stream))
	}
}

// slowSetUp is the delay in the switch after which a caller may have given up.
const slowSetUp = 2 * time.Second

// noteDelay adds a wait for the switch to the caller's delay. If the node has lately been without its lease, the INVITE may also
// have waited in a socket's buffer until the caller's Timer B fired.
func (s *setup) noteDelay(now time.Time, waited time.Duration) {
	s.delay += waited
	if s.listener.control.lostLeaseWithin(now, now.Sub(s.arrived)+ackTime) {
		s.delay += ackTime
	}
}

// describeLateAnswer adds to the report of a late answer that the switch was slow. A node that has been without its lease may
// have sent the INVITE or the CANCEL late, or may have given up a leg whose answer it had not read yet.
func (c *Control) describeLateAnswer(end *calls.EndCall, slow bool) {
	if (slow || c.lostLeaseWithin(time.Now(), ackTime)) && c.cfg.Records.Since(core.LevelEvidence) {
		end.Seen = []calls.Observation{{Sign: talk.DelayedSetUp}}
	}
}

// lostLeaseWithin reports whether the node has held its lease before, but not for all of the last d.
func (c *Control) lostLeaseWithin(now time.Time, d time.Duration) bool {
	served := c.cfg.Host.ServedFor()
	began := now.Add(-served)
	first := c.firstLease.Load()
	if first == nil {
		c.firstLease.Store(new(began))
	}
	return first != nil && served < d && began.Sub(*first) > slowSetUp
}

// followRejection runs after each event, and reports a failure response that the caller got without a commit. A new owner may
// still connect the call, and its EndCall would not be accepted from this node. A caller that has withheld its PRACK has
// caused the failure itself.
func (s *setup) followRejection(now time.Time) {
	if !s.unreported || s.phase != ending {
		return
	}
	end := s.teardown.end
	provoked := s.progress.expired && end.Reason != core.EndCommitTimeout
	if s.unreported = false; end.How != calls.EndVoid && !provoked && s.judged() {
		s.do(correct{body: &calls.Report{Call: s.id, Epoch: s.epoch, Seen: []calls.Observation{{Sign: talk.SentRejection}}}, since: now})
	}
}

// describeVoid adds a rejection that has been sent to the end of a call whose StartCall gave no result in time. A separate
// report would double the commands of a node that is overloaded.
func (td *teardown) describeVoid() {
	if td.end.How == calls.EndVoid && td.setup.final && td.end.Seen == nil && td.judged() {
		td.end.Seen = []calls.Observation{{Sign: talk.SentRejection}}
	}
}

// proof returns the report that the caller has received the 200.
func (s *setup) proof() store {
	if !s.judged() {
		return store{body: &calls.AcknowledgeAnswer{Call: s.id, Epoch: s.epoch, AfterDecision: s.proofAfterDecision}, since: s.proven}
	}
	seen := []calls.Observation{{Sign: talk.SawProof, AfterDecision: s.proofAfterDecision}}
	return store{body: &calls.Report{Call: s.id, Epoch: s.epoch, Seen: seen}, since: s.proven}
}

// reportLateBye reports a BYE for an ended call whose end time was only estimated.
func (c *Control) reportLateBye(id core.CallID, ev request) {
	by := core.Party(talkParty(ev.leg))
	if ev.req.Method != sip.BYE || !c.cfg.Records.AwaitsBye(id, by) {
		return
	}
	report := &calls.Report{Call: id, Seen: []calls.Observation{{Sign: talk.SawBye, Party: by}}}
	if by == core.ByCaller {
		report.Seen = append(report.Seen, calls.Observation{Sign: talk.SawProof, Party: by})
	}
	var body core.Body = report
	if !c.cfg.Records.Since(core.LevelEvidence) {
		body = &calls.EndCall{Call: id, How: calls.EndFact, Reason: core.EndNormal, By: by, Q850: sip.PeerCause(ev.req.Headers), Acknowledged: by == core.ByCaller}
	}
	now := time.Now()
	c.keepReport(store{body: body, since: now.Add(-ev.req.Waited(now))}, nil)
}
