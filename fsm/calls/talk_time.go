package calls

import (
	"cmp"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
)

// TalkTime returns how long a live call can last, counted from its answer, if no other call reserves more money. It
// returns 0 for an unknown call, for an emergency call, and for a call whose CDR has already been written.
func (s *State) TalkTime(id core.CallID) time.Duration {
	c := s.live.Get(id)
	if c == nil || c.Emergency() || c.Controlled().Settled != 0 {
		return 0
	}
	longest := min(c.MaxLength, cmp.Or(c.candidate().Limit, c.MaxLength))
	if k := c.Controlled(); k.Dialogue != nil && k.Dialogue.Payer != "" { // a card's money limits the call that it has dialled
		if peer := s.live.Get(k.Peer); peer != nil && peer.Answered != 0 && peer.Controlled().Dialogue == nil {
			longest = min(longest, peer.Answered.Sub(c.Answered)+cmp.Or(s.TalkTime(peer.ID), longest))
		}
	}
	return max(s.charger.talkTime(c, longest, s.env.Head.At), min(c.Granted, longest))
}

// talkTime returns how long a call could last, up to the given maximum. It counts what the call has already reserved,
// plus the money and package time that its payers still have available. The call need not be live yet.
func (s *charger) talkTime(c *Call, longest time.Duration, at core.Time) time.Duration {
	for _, h := range c.Resellers {
		if free, limited := s.ledger.Spendable(s.ledger.FindAccount(h.Account)); h.Pays() && limited {
			longest = billing.Quota{Reserved: h.Reserved}.Afford(h.Rate, billing.BeforeTax(h.TaxRate, h.Reserved, free), longest)
		}
	}
	m := s.means(s.ledger.FindAccount(c.Account), c, at)
	if !m.Limited {
		return longest
	}
	prepaid := min(c.prepaid(), longest)
	if unit := c.Rate.Prepaid(); m.Seconds > 0 && c.Granted == prepaid { // see billing.Quota.Follow
		prepaid = billing.Quota{Reserved: unit.Cost(prepaid)}.Afford(unit, m.Seconds, longest)
	}
	return prepaid + billing.Quota{Reserved: c.Reserved}.Afford(c.Rate.Since(prepaid), m.Money, longest-prepaid)
}

// Sender identifies the mapping gateway or phone from which a call comes. It returns a Plan with that sender's
// settings and no routes, or an empty Plan if the sender is unknown.
func (s *State) Sender(b *StartCall) Plan {
	g, _ := s.senderOf(b)
	if g == nil {
		return Plan{}
	}
	return Plan{MappingGateway: g.ID, Phone: b.Phone, Account: g.Account, Source: g.Source, NAT: g.NAT, Profile: s.directory.PinnedProfile(g.LegProfile())}
}

// Emergency reports whether a call would be an emergency call if it started at the given time.
func (s *State) Emergency(b *StartCall, at core.Time) bool {
	r := s.admission.reader(at)
	return r.run(r.requestInvite(nil, b, ""), callerSteps).is(KindEmergency)
}
