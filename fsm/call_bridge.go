package fsm

import (
	"cmp"
	"fmt"

	"tandem/billing"
)

func (b *TransferCall) apply(s *State, _ NodeID) Result {
	c, r := s.answeredCall(b.Call)
	if c == nil {
		return r
	}
	keep, to := b.complete(c)
	switch k := c.Controlled(); {
	case keep == ByServer || keep.leg() == k.Vacant:
		return invalid("keep", "the call has no such party: transfer its peer instead")
	case k.Pending != CallID{}:
		return refuse(Conflict, fmt.Sprintf("call %x is being set up for it: wait, or end that one", k.Pending))
	}
	// Use the same service address for the new call. The calls of an address move together, so both bridged calls
	// always share one media relay.
	r = s.dial(to, &Address{IP: c.ServiceAddr, Owner: c.Owner, Incarnation: c.Incarnation}, Control{Peer: b.Call})
	if r.Code != OK {
		return r
	}
	if s.calls.get(b.Call) == nil { // the new call tripped a fraud rule, which ended the original call
		s.desert(r.Call, b.Call, s.now)
		return s.gone(b.Call)
	}
	s.control(b.Call, func(k *Control) { k.Pending, k.Keep = r.Call, keep })
	if b.Blind {
		s.bridge(b.Call, s.now)
	}
	return r
}

// complete returns the party that stays and the destination to dial, filling in defaults from the call.
func (b *TransferCall) complete(c *Call) (Party, *Dial) {
	if b.Keep == ByCallee || b.Keep == 0 && c.Controlled().Vacant == LegA {
		return ByCallee, b.To.following(c.Account, c.Ingress, c.Callee)
	}
	return cmp.Or(b.Keep, ByCaller), b.To.following(c.Account, c.Ingress, c.givenCaller())
}

// Questions returns the queries that must be sent to lookup servers for the new call.
func (b *TransferCall) Questions(s *State, at Time) []Question {
	c := s.calls.get(b.Call)
	if c == nil {
		return nil
	}
	_, to := b.complete(c)
	return s.dialQuestions(to, at)
}

func (p Party) leg() Legs {
	if p == ByCaller {
		return LegA
	}
	return LegB
}

// followAnswer performs the actions that were waiting for an originated call to be answered: bridging it, or dialling
// the second party of a callback. It runs in the same log entry as the answer, so no failure can come between the two.
func (s *State) followAnswer(id CallID, k Control, at Time) {
	if peer := s.calls.get(k.Peer); peer != nil && peer.Controlled().Pending == id {
		s.bridge(k.Peer, at)
		s.control(k.Peer, func(k *Control) { k.Pending, k.Keep = CallID{}, 0 })
	}
	if k.Next.Callee != "" {
		r := (&TransferCall{Call: id, To: k.Next, Blind: true}).apply(s, "")
		s.control(id, func(k *Control) {
			if k.Next = (Dial{}); r.Code != OK {
				k.Deserted = at
			}
		})
	}
}

// bridge makes a call's pending call its peer, and releases the party or peer that is replaced.
func (s *State) bridge(id CallID, at Time) {
	c := s.calls.edit(id)
	k := c.Controlled()
	if k.Peer == k.Pending {
		return
	}
	s.desert(k.Peer, id, at)
	s.control(id, func(k *Control) { k.Peer, k.Vacant = k.Pending, bothLegs&^k.Keep.leg() })
	if k.Keep == ByCaller && k.Settled == 0 {
		r := s.releaseCallee(c, at)
		c.Control.Settled, c.Control.Final = r.Seq, r
	}
}

// releaseCallee settles a call whose caller is being transferred, and returns its CDR. The call record remains for the
// caller's leg, without a price or a gateway.
func (s *State) releaseCallee(c *Call, at Time) *CDR {
	r := s.closeBooks(c, ending{at: max(at, c.Answered), reason: EndTransferred, by: ByServer, node: c.Owner})
	s.write(&r)
	charged := *c
	c.Candidates, c.Candidate = []Candidate{{Egress: &Egress{}}}, 0
	c.Rate, c.Reserved, c.Prepaid, c.Agents, c.FraudRules = billing.Rate{}, 0, nil, nil, nil
	c.Granted, c.LastGrant = c.MaxLength, true
	c.Flags |= FlagUncounted
	s.ix.add(c)
	s.offerUnspent(&charged, &r)
	return &r
}

// desert notifies the call id that the call by is gone. If by was its peer, the owner of id then ends the call. This is
// left to the owner because it has the media statistics for the CDR.
func (s *State) desert(id, by CallID, at Time) {
	if id == (CallID{}) {
		return
	}
	s.control(id, func(k *Control) {
		if k.Peer == by {
			k.Deserted = cmp.Or(k.Deserted, at)
		}
		if k.Pending == by {
			k.Pending, k.Keep = CallID{}, 0
		}
	})
}
