package calls

import (
	"cmp"
	"fmt"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
)

func (b *TransferCall) apply(tx *core.Tx, s *State, _ core.NodeID) Result {
	c, r := s.answeredCall(b.Call)
	if c == nil {
		return r
	}
	keep, to := b.complete(c)
	switch k := c.Controlled(); {
	case keep == core.ByServer || legOf(keep) == k.Vacant:
		return invalid("keep", "the call has no such party: transfer its peer instead")
	case k.Pending != core.CallID{}:
		return refuse(core.Conflict, fmt.Sprintf("call %x is being set up for it: wait, or end that one", k.Pending))
	}
	// Use the same service address for the new call. The calls of an address move together, so both bridged calls
	// always share one media relay.
	r = s.dial(tx, to, &members.Address{IP: c.ServiceAddr, Owner: c.Owner, Incarnation: c.Incarnation}, Control{Peer: b.Call})
	if r.Code != core.OK {
		return r
	}
	if s.live.Get(b.Call) == nil { // the new call tripped a fraud rule, which ended the original call
		s.desert(tx, r.Call, b.Call, s.env.Now)
		return s.gone(b.Call)
	}
	s.control(tx, b.Call, func(k *Control) { k.Pending, k.Keep = r.Call, keep })
	if b.Blind {
		s.bridge(tx, b.Call, s.env.Now)
	}
	return r
}

// complete returns the party that stays and the destination to dial, filling in defaults from the call.
func (b *TransferCall) complete(c *Call) (core.Party, *Dial) {
	if b.Keep == core.ByCallee || b.Keep == 0 && c.Controlled().Vacant == LegA {
		return core.ByCallee, b.To.following(c.Account, c.Ingress, c.Callee)
	}
	return cmp.Or(b.Keep, core.ByCaller), b.To.following(c.Account, c.Ingress, c.givenCaller())
}

// Questions returns the queries that must be sent to lookup servers for the new call.
func (b *TransferCall) Questions(s *State, at core.Time) []Question {
	c := s.live.Get(b.Call)
	if c == nil {
		return nil
	}
	_, to := b.complete(c)
	return s.admission.dialQuestions(to, at)
}

func legOf(p core.Party) Legs {
	if p == core.ByCaller {
		return LegA
	}
	return LegB
}

// followAnswer performs the actions that were waiting for an originated call to be answered: bridging it, or dialling
// the second party of a callback. It runs in the same log entry as the answer, so no failure can come between the two.
func (s *State) followAnswer(tx *core.Tx, id core.CallID, k Control, at core.Time) {
	if peer := s.live.Get(k.Peer); peer != nil && peer.Controlled().Pending == id {
		s.bridge(tx, k.Peer, at)
		s.control(tx, k.Peer, func(k *Control) { k.Pending, k.Keep = core.CallID{}, 0 })
	}
	if k.Next.Callee != "" {
		r := (&TransferCall{Call: id, To: k.Next, Blind: true}).apply(tx, s, "")
		s.control(tx, id, func(k *Control) {
			if k.Next = (Dial{}); r.Code != core.OK {
				k.Deserted = at
			}
		})
	}
}

// bridge connects the call id to its pending call, which becomes the call's peer. It releases the party or previous
// peer that the pending call replaces.
func (s *State) bridge(tx *core.Tx, id core.CallID, at core.Time) {
	c := s.live.Edit(id)
	k := c.Controlled()
	if k.Peer == k.Pending {
		return
	}
	s.desert(tx, k.Peer, id, at)
	s.control(tx, id, func(k *Control) { k.Peer, k.Vacant = k.Pending, bothLegs&^legOf(k.Keep) })
	if k.Keep == core.ByCaller && k.Settled == 0 {
		r := s.releaseCallee(tx, c, at)
		c.Control.Settled, c.Control.Final = r.Seq, r
	}
}

// releaseCallee settles a call whose caller is being transferred, and returns its CDR. The call record remains for the
// caller's leg, without a price or a gateway.
func (s *State) releaseCallee(tx *core.Tx, c *Call, at core.Time) *CDR {
	r := s.closeBooks(tx, c, ending{at: max(at, c.Answered), reason: core.EndTransferred, by: core.ByServer, node: c.Owner})
	s.write(tx, &r)
	charged := *c
	c.Candidates, c.Candidate = []Candidate{{Egress: &directory.Egress{}}}, 0
	c.Rate, c.Reserved, c.Prepaid, c.Agents, c.FraudRules = billing.Rate{}, 0, nil, nil, nil
	c.Granted, c.LastGrant = c.MaxLength, true
	c.Flags |= FlagUncounted
	s.ix.add(c)
	s.offerUnspent(tx, &charged, &r)
	return &r
}

// desert tells the call identified by id that a related call, identified by the argument by, has ended or joined
// another call. If the related call was the peer, the remaining call is marked so that its owner node ends it. Ending
// it is left to the owner because the owner has the media statistics for the CDR.
func (s *State) desert(tx *core.Tx, id, by core.CallID, at core.Time) {
	if id == (core.CallID{}) {
		return
	}
	s.control(tx, id, func(k *Control) {
		if k.Peer == by {
			k.Deserted = cmp.Or(k.Deserted, at)
		}
		if k.Pending == by {
			k.Pending, k.Keep = core.CallID{}, 0
		}
	})
}
