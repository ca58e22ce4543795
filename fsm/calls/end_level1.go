package calls

import (
	"time"

	"tandem/billing"
	"tandem/billing/talk"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
)

// This file ends a call at feature level 1. From level 2 on, see end.go.

// endAgainLevel1 is [State.EndCall] for a call that has ended already.
func (s *State) endAgainLevel1(tx *core.Tx, cmd *core.Command, b *EndCall) Result {
	if s.live.Get(b.Call) == nil {
		return s.endedAlready(tx, cmd, b)
	}
	s.addLateReport(tx, cmd, b)
	return s.settleNowLevel1(tx, b.Call)
}

// endLevel1 ends a call as of the given time, at the request of a node.
func (s *State) endLevel1(tx *core.Tx, c *Call, b *EndCall, node core.NodeID, at core.Time) Result {
	e := b.ending(node, at)
	c = s.live.Edit(c.ID)
	outcome := s.outcomeOfAnswer(c, b)
	if outcome == answerReceived && c.Controlled().Settled == 0 { // a CDR that a transfer has already written is amended below
		c.Flags &^= FlagUnacknowledged
	}
	s.stopClock(tx, c, b, &e)
	s.blameFraud(c, &e)
	if c.Unsettled == nil { // the legs of an unsettled call were released long ago
		e.last = c.legacy(b, &e, s.env.Now)
	}
	settled := c.Controlled().Final
	unnoticed := c.mayEndUnnoticed(b)
	cdr, fee := s.finishLevel1(tx, c, e)
	if settled != nil && b.How == EndFact { // the BYE may have arrived before the transfer
		s.correctEnd(tx, b, e.at)
	}
	s.applyAnswerOutcome(tx, outcome, b.Call, e.partnerLost)
	if unnoticed && e.last != nil {
		s.ended.Edit(b.Call).Left = true
	}
	return Result{CDR: cdr, Fee: fee}
}

// finishLevel1 settles and removes a call. It returns the CDR's sequence number, or 0 if there is none, and the fee.
func (s *State) finishLevel1(tx *core.Tx, c *Call, e ending) (cdr uint64, fee billing.Amount) {
	s.leavePartners(tx, c, &e)
	if k := c.Controlled(); k.Settled != 0 {
		s.ix.remove(c)
		s.removeCall(tx, c, e, tombstone{CDR: k.Settled, Fee: k.Final.Fee, Final: core.Pack(s.env.Hasher.Codec, k.Final), Estimate: k.Estimate})
		return k.Settled, 0
	}
	r := s.takeFreeCDR()
	*r = c.cdrLevel1(e)
	e.firstIncrement = e.least > 0
	s.closeBooks(tx, c, e, r)
	t := tombstone{Fee: r.Fee, CDR: s.writeIfRequired(tx, c, e.by, e.unsold > 0, r)}
	if c.Answered != 0 || e.unsold > 0 {
		t.Final, t.Estimate = core.Pack(s.env.Hasher.Codec, r), c.estimate(&e)
	}
	s.removeCall(tx, c, e, t)
	s.offerUnspent(tx, c, r)
	s.freeCDR = r // the output and the tombstone have copies
	return t.CDR, r.Fee
}

// cdrLevel1 is like [Call.cdr], and adds the times that e has decided.
func (c *Call) cdrLevel1(e ending) CDR {
	r := c.cdr(e)
	r.Estimated, r.Unsold, r.Waivers = e.estimated, e.unsold, e.waivers
	if c.Answered != 0 {
		r.Duration = max(r.Ended.Sub(r.Answered), e.least)
		payFirstIncrement(&r)
	}
	return r
}

// decisionLevel1 holds what the functions of level 1 decide about the charge of a call.
type decisionLevel1 struct {
	least     time.Duration // the shortest talk time that is charged
	waivers   []cdrs.Waiver
	estimated bool
	missed    core.Time     // see estimate.Missed
	unsold    time.Duration // see CDR.Unsold
}

// settleNowLevel1 settles an unsettled call, and applies the amendments that have waited for its CDR.
func (s *State) settleNowLevel1(tx *core.Tx, id core.CallID) Result {
	c := s.live.Get(id)
	u := c.Unsettled
	r := s.endLevel1(tx, c, &u.End, u.Node, u.At)
	if u.Bye != nil {
		s.env.Optional(AmendmentJob, id.Subject(), func() { s.correctEnd(tx, u.Bye, u.ByeAt) })
	}
	if u.Outcome != answerUnknown {
		s.waiveEnded(tx, id, u.Outcome)
	}
	if u.Proof != 0 {
		s.acknowledgeOne(tx, id, u.Proof)
	}
	return r
}

// settleCalleeLevel1 is the counterpart of [State.settleCallee].
func (s *State) settleCalleeLevel1(tx *core.Tx, c *Call, e ending) (r *CDR, used bool) {
	missed := s.mayHaveMissedAnswer(c, &e)
	if missed {
		s.charger.waiveMissedAnswer(tx, c, &e, e.at)
	} else {
		s.charger.waiveShort(tx, c, &e, false)
	}
	r, e.firstIncrement = new(c.cdrLevel1(e)), e.least > 0
	s.closeBooks(tx, c, e, r)
	s.write(tx, r)
	c.Control.Final, c.Control.Estimate = r, c.estimate(&e)
	return r, !missed
}

// conclusionsLevel1 translates the conclusion [EndCall.Idle] of a node that has ended a call just before the level rose.
func (b *EndCall) conclusionsLevel1() []Observation {
	switch {
	case b.Idle <= 0:
		return b.Seen
	case b.Reason == core.EndReaped:
		return []Observation{{Sign: talk.SawSignal, Party: b.By, Before: b.Idle}}
	}
	return []Observation{
		{Sign: talk.Adopted, Before: b.Idle}, {Sign: talk.SawConnection, Party: b.By},
		{Sign: talk.SawRequest, Party: b.By, Before: b.Idle}, {Sign: talk.SawGone, Party: b.By},
	}
}
