package fsm

import (
	"time"

	"tandem/billing"
	"tandem/fsm/route"
)

// Explanation describes how a StartCall would be decided. See [State.Simulate].
type Explanation struct {
	Code       Code
	Refusal    Refusal
	Detail     string
	Ingress    string
	Account    string
	Caller     string // normalised and rewritten by the mapping gateway
	Callee     string
	Emergency  bool
	White      bool
	RateTable  string
	RateVer    uint64
	RatePrefix string
	Area       string
	RatePeriod string
	Rate       billing.Rate
	Candidates []Candidate
	Skipped    []Skip // gateways left out, each with the reason
	Reserved   billing.Amount
	Talk       time.Duration // talk time covered by the first quota
	Affords    time.Duration // how long the call could last if no other call reserved more
	Prepaid    time.Duration // the first part of Talk, paid by packages
	MaxLength  time.Duration
	Ported     Porting
	Order      route.Order
	Merits     []Merit // one for each candidate that is a gateway
}

// Merit holds the values by which a candidate was ranked.
type Merit struct {
	Profit  *billing.Price // per minute at the expected duration, in the customer's currency; nil: unknown
	Quality Quality
	Trouble string // why the gateway is demoted, on trial or a last resort
}

// Simulate explains how a StartCall from the given node would be decided at the given time. It runs the same code as
// Apply but changes nothing.
func (s *State) Simulate(b StartCall, node NodeID, at Time) Explanation {
	s = s.reader()
	s.now = max(s.now, at) // log time does not advance in an idle cluster
	d := s.decide(&b, node, true)
	x := Explanation{
		Code: d.code, Refusal: d.code.Refusal(), Detail: d.detail, Caller: d.caller, Callee: d.callee,
		Emergency: d.flags&FlagEmergency != 0, White: d.flags&FlagWhite != 0,
		RateTable: d.price.table, RateVer: d.price.version, RatePrefix: d.price.prefix, Area: d.price.area, RatePeriod: d.price.period, Rate: d.price.rate,
		Candidates: d.routes, Skipped: d.skipped, Reserved: d.quota.reserved, Talk: d.quota.granted, Prepaid: d.quota.prepaid, MaxLength: d.maxLength,
		Ported: d.ported, Order: d.order,
	}
	if chosen := s.selection.Candidates; len(chosen) > 0 {
		for _, c := range chosen[len(chosen)-len(d.routes):] { // the blacklist removes candidates from the front
			x.Merits = append(x.Merits, s.routing.merit(c))
		}
	}
	if d.code == OK || d.code == NoRoute && d.maxLength > 0 {
		x.Affords = s.talkTime(d)
	}
	if d.ingress != nil {
		x.Ingress, x.Account = d.ingress.ID, d.ingress.Account
	}
	return x
}

func (w *routing) merit(c route.Candidate) Merit {
	g := w.s.routings.get(c.ID)
	m := Merit{Quality: Quality{Gateway: c.ID, Counts: w.s.quality(c.ID, w.d.routed())}, Trouble: g.Poor()}
	if c.Despite != route.Usable {
		m.Trouble = c.Despite.String()
	}
	if cost := w.quoteOne(g.Account).cost; cost.Unknown == route.Usable {
		m.Profit = new(w.revenue - cost.Caller)
	}
	return m
}
