package calls

import (
	"cmp"
	"fmt"

	"tandem/billing"
	"tandem/billing/talk"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
)

func (b *TransferCall) apply(tx *core.Tx, s *State, _ core.NodeID) Result {
	return s.transfer(tx, b, KindTransfer, 0, "")
}

// transfer dials a call of the given kind, and connects it to one party of an answered call. For the last argument, see
// [dialOrder].
func (s *State) transfer(tx *core.Tx, b *TransferCall, kind, referrer Kinds, credential string) Result {
	c, r := s.answeredCall(b.Call)
	if c == nil {
		return r
	}
	keep, order := b.order(s, c, kind)
	switch k := c.Controlled(); {
	case keep == core.ByServer || legOf(keep) == k.Vacant:
		return invalid("keep", "this party has left the call: transfer the call that the party is now connected to")
	case k.Pending != core.CallID{}:
		return refuse(core.Conflict, fmt.Sprintf("this call is already being transferred to the new call %x: wait for the "+
			"transfer to finish, or hang up the new call", k.Pending))
	}
	order.referrer, order.credential = referrer, credential
	r = s.dial(tx, order, Control{Peer: b.Call})
	if r.Code != core.OK {
		return r
	}
	if s.live.Get(b.Call) == nil { // the new call tripped a fraud rule, which ended the original call
		s.losePartner(tx, r.Call, b.Call, s.env.Now)
		return s.gone(b.Call)
	}
	s.control(tx, b.Call, func(k *Control) { k.Pending, k.Keep = r.Call, keep })
	if b.Blind {
		s.bridge(tx, b.Call, s.env.Now)
	}
	return r
}

// order returns the party that stays in the transferred call c, and the order for the new call. Values that the command
// omits are taken from c.
func (b *TransferCall) order(s *State, c *Call, kind Kinds) (core.Party, *dialOrder) {
	keep, caller := cmp.Or(b.Keep, core.ByCaller), c.givenCaller()
	if b.Keep == core.ByCallee || b.Keep == 0 && c.Controlled().Vacant == LegA {
		keep, caller = core.ByCallee, c.Destination().Callee()
	}
	// Use the same service address for the new call. All calls on an address fail over to the same node, so the two
	// bridged calls always share one media relay.
	o := &dialOrder{
		Dial: b.To.following(c.Account, c.ownMappingGateway(), caller), kind: kind, entry: c.Entry, peer: c,
		at: members.Address{IP: c.ServiceAddr, Owner: c.Owner, Incarnation: c.Incarnation},
	}
	if kind&fromMenu != 0 { // the caller dials, so the rules of the device from which it has come apply
		first := cmp.Or(s.original(c), c)
		o.entry = cmp.Or(first.ownMappingGateway(), first.Entry)
		if g, _ := s.directory.Device(o.entry); g != nil && g.Account == o.Account && first.Kinds&incoming == 0 {
			o.MappingGateway = g.ID
		}
	}
	return keep, o
}

// Questions returns the queries that must be sent to lookup servers for the new call.
func (b *TransferCall) Questions(s *State, at core.Time) []directory.Question {
	return b.questions(s, KindTransfer, at)
}

func (b *TransferCall) questions(s *State, kind Kinds, at core.Time) []directory.Question {
	c := s.live.Get(b.Call)
	if c == nil {
		return nil
	}
	_, order := b.order(s, c, kind)
	return s.dialQuestions(order, at)
}

func legOf(p core.Party) Legs {
	if p == core.ByCaller {
		return LegA
	}
	return LegB
}

// followAnswer runs when a call that the switch originated is answered. It bridges the call or dials the second party
// of a callback. This happens in the same log entry as the answer, so a node failure cannot interrupt it.
func (s *State) followAnswer(tx *core.Tx, id core.CallID, k Control, at core.Time) {
	if peer := s.live.Get(k.Peer); peer != nil && peer.Controlled().Pending == id {
		s.bridge(tx, k.Peer, at)
		s.control(tx, k.Peer, func(k *Control) { k.Pending, k.Keep = core.CallID{}, 0 })
	}
	s.reportReferral(tx, id, &k, 200)
	if k.Next.Callee != "" {
		r := (&TransferCall{Call: id, To: k.Next, Blind: true}).apply(tx, s, "")
		s.control(tx, id, func(k *Control) {
			k.Next = (Dial{})
			if r.Code != core.OK {
				k.PartnerLost = at
			}
		})
	}
}

// bridge connects an existing call to the new call that a transfer or callback has dialled. If the existing call was
// bridged to another call, that other call is released.
func (s *State) bridge(tx *core.Tx, id core.CallID, at core.Time) {
	c := s.live.Edit(id)
	k := c.Controlled()
	if k.Peer == k.Pending {
		return
	}
	s.connectParty(tx, id, k.Keep, k.Pending, at)
	c.Control.Dialogue = nil
	// Bill the original call now, unless its caller goes on paying for it after the transfer. That is the case if the
	// caller dialled a service such as a voice menu, or if the callee made the transfer. An incoming call to a DID also
	// continues, because its supplier is paid until the caller hangs up.
	next := s.live.Get(k.Pending)
	if k.Keep == core.ByCaller && k.Settled == 0 && c.Control.Service == "" && c.DID == "" && (next == nil || next.Controlled().Referrer == core.CallID{}) {
		s.releaseCallee(tx, c, at)
	}
}

// connectParty connects one party of a call to the call peer. It releases the call's other party, or its former partner.
func (s *State) connectParty(tx *core.Tx, id core.CallID, keep core.Party, peer core.CallID, at core.Time) {
	s.losePartner(tx, s.live.Get(id).Controlled().Peer, id, at)
	s.control(tx, id, func(k *Control) {
		if k.Peer, k.Vacant = peer, bothLegs&^legOf(keep); k.Service == ServiceAgent && keep == core.ByCaller {
			k.Service = "" // the agent is released like any other callee
		}
	})
	if keep == core.ByCallee { // the answer is put to use, whether or not it has reached the released caller
		s.confirm(tx, id, talk.SawTalk, at)
	}
}

// losePartner updates a call whose partner call has ended or has been bridged to a third call. The arguments are the
// IDs of the remaining call and of the partner. If the two were bridged, losePartner marks the remaining call for
// hang-up. The node that serves that call then ends it, because only that node has the media statistics for the CDR.
func (s *State) losePartner(tx *core.Tx, id, by core.CallID, at core.Time) {
	if id == (core.CallID{}) {
		return
	}
	s.control(tx, id, func(k *Control) {
		if k.Peer == by {
			k.PartnerLost = cmp.Or(k.PartnerLost, at)
		}
		if k.Pending == by {
			k.Pending, k.Keep = core.CallID{}, 0
		}
	})
}

// releaseCallee bills a call whose caller is being transferred away from the callee. The live call is kept for the caller's
// leg, but its rate and gateway are cleared.
func (s *State) releaseCallee(tx *core.Tx, c *Call, at core.Time) {
	settle := s.settleCalleeLevel1
	if s.judges() {
		settle = s.settleCallee
	}
	r, used := settle(tx, c, ending{at: max(at, c.Answered), reason: core.EndTransferred, by: core.ByServer, node: c.Owner})
	c.Control.Settled = r.Seq
	charged := *c
	s.ix.setCandidates(c, []Candidate{{Egress: &directory.Egress{}}})
	c.Candidate = 0
	c.Rate, c.Reserved, c.Prepaid, c.Resellers, c.FraudRules = billing.Rate{}, 0, nil, nil, nil
	c.Granted, c.LastGrant = c.MaxLength, true
	c.Flags |= FlagUncounted
	s.ix.add(c)
	s.offerUnspent(tx, &charged, r)
	if used { // the transfer counts as proof (RULES.md, rule 12)
		s.confirm(tx, c.ID, talk.SawTalk, at)
	}
}

// settleCallee books the callee's part of a transferred call, and keeps its record in the live call. It also reports whether
// the transfer proves that the caller has received the 200.
func (s *State) settleCallee(tx *core.Tx, c *Call, e ending) (r *CDR, used bool) {
	d := s.release(c, &EndCall{How: EndFact, By: core.ByServer}, e.at, 0)
	d.Transferred, used = true, !d.Evidence.MayMissAnswer()
	d.Evidence.Talked = d.Evidence.Talked || used
	r = s.judgeFirst(tx, c, d, &e)
	s.closeBooks(tx, c, e, r)
	s.write(tx, r)
	d.CDR, c.Ended = r, d
	s.judgeChain(tx, c.ID, d)
	return r, used
}
