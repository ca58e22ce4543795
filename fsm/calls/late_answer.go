package calls

import (
	"slices"

	"tandem/billing/talk"
	"tandem/chaos/plant"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
)

// endLeg books an answer that a carrier sent after the switch had given up its leg, for example a 200 that crossed our
// CANCEL. The call may have ended, or may continue with another carrier, so the leg gets a CDR of its own.
func (s *State) endLeg(tx *core.Tx, cmd *core.Command, b *EndCall) Result {
	if len(b.Attempts) != 1 {
		return invalid("attempts", "the end of a leg needs exactly one attempt, but has %d", len(b.Attempts))
	}
	a := b.Attempts[0]
	id := s.lateAnswerID(b.Call, a.CallID)
	c, ourFault := s.callOfLateAnswer(b.Call, a.CallID)
	if c == nil || s.ended.Get(id) != nil || slices.Contains(c.LateLegs, id) || len(c.LateLegs) == cdrs.MaxAttempts || plant.On(plant.LostCost) {
		return s.gone(id)
	}
	replaced := b.Replaced || b.Candidate < c.Candidate || c.Answered != 0
	if c.Candidate = b.Candidate; int(c.Candidate) >= len(c.Candidates) || c.candidate().Carrier == "" || c.carrierSide() != core.ByCallee {
		return Result{} // the leg costs nothing
	}
	s.addLateLeg(b.Call, id)
	k := c.candidate()
	a.Gateway, a.Caller, a.Callee = k.Gateway, k.Caller, k.Callee
	e := ending{
		at: s.env.EventTime(cmd, c.Started), reason: core.EndLateAnswer, by: core.ByServer, status: 487, attempts: []Attempt{a},
		node: cmd.Origin.Node, detail: "the carrier answered after the switch had cancelled this leg of the call",
	}
	c.ID, c.SIPCallID, c.Ringing, c.Outages, c.Recording, c.Reserved = id, "", 0, nil, Recording{}, 0
	c.Granted = shortestConnection
	var r CDR
	s.closeLeg(tx, LegID{b.Call, b.Candidate}, func(l openLeg) {
		// The switch replaces a leg without cover only if the carrier has not responded, which no payer can provoke.
		c.Prepaid, e.covered = l.Prepaid, l.Budgeted
		r = s.judgeLateAnswer(tx, c, &e, ourFault || slices.Contains(b.Seen, Observation{Sign: talk.DelayedSetUp}) || replaced && l.Payers == nil)
		r.Seq, r.Index, r.At, r.Peer = s.env.Head.CDRs+1, s.env.Index, s.env.Now, b.Call
		s.charger.usePackages(tx, c, &r)
		if c.Answered != 0 {
			s.charger.settleUnreserved(tx, *c, &r)
		} else {
			s.charger.settleCarrier(tx, &r)
		}
	})
	if len(c.FraudRules) > 0 {
		s.fraud.CountEnded(tx, c.watch(), s.Exposure(&r), 0)
	}
	s.write(tx, &r)
	s.addTombstone(id, tombstone{At: s.env.Now, CDR: r.Seq, Fee: r.Fee, Branch: s.ledger.TenantOf(c.Account).Branch})
	return Result{CDR: r.Seq, Fee: r.Fee}
}

// judgeLateAnswer returns the CDR of a late answer, without its fee and cost.
func (s *State) judgeLateAnswer(tx *core.Tx, c *Call, e *ending, ourFault bool) CDR {
	if !s.judges() {
		s.charger.waiveUnconnected(tx, c, e, ourFault)
		return c.cdrLevel1(*e)
	}
	c.Answered, c.Forwarded, c.Forwards = 0, core.CallID{}, nil // the leg shares nothing but the route and the prices
	c.Flags, c.Talked = c.Flags&^FlagUnacknowledged|FlagSilent, false
	d := s.release(c, &EndCall{How: EndLeg, By: core.ByServer}, e.at, s.env.Now)
	d.Evidence.Delayed = ourFault
	d.unconnected(c)
	return *s.judgeFirst(tx, c, d, e)
}

// addLateLeg records a booked late answer in its live or ended call, because the call may outlast the tombstone of the leg.
func (s *State) addLateLeg(call, leg core.CallID) {
	if c := s.live.Edit(call); c != nil {
		c.LateLegs = append(slices.Clip(c.LateLegs), leg)
		return
	}
	t := s.ended.Edit(call)
	o, c := *t.Last, t.Last.call.unpack()
	c.LateLegs = append(c.LateLegs, leg)
	o.call = pack(s.env.Hasher.Codec, c)
	t.Last = &o
}

// lateAnswerID returns the call ID in the CDR of a late answer to the leg with the given SIP Call-ID.
func (s *State) lateAnswerID(call core.CallID, leg string) core.CallID {
	return core.CallID(s.env.HashBody(&EndCall{Call: call, Attempts: []Attempt{{CallID: leg}}}))
}

// callOfLateAnswer returns a copy of a live or recently ended call, and whether it has failed through our fault. It
// returns nil if the call is unknown, a payer is gone, or the call's own CDR pays for the leg with the given SIP Call-ID.
func (s *State) callOfLateAnswer(id core.CallID, leg string) (c *Call, ourFault bool) {
	if live := s.live.Get(id); live != nil {
		c = new(*live)
	} else if t := s.ended.Get(id); t != nil && t.Last != nil {
		c, ourFault = t.Last.Call(), t.Left || t.Last.Reason == core.EndCommitTimeout
		if r := t.latest(); r != nil {
			c.Attempts = r.Attempts
		}
	}
	gone := func(payer string) bool { a := s.ledger.FindAccount(payer); return a == nil || a.Currency != c.Currency }
	booked := func(a Attempt) bool { return a.CallID == leg && a.Status/100 == 2 }
	if c == nil || slices.ContainsFunc(c.Attempts, booked) || slices.ContainsFunc(c.payerIDs(), gone) {
		return nil, false
	}
	return c, ourFault
}
