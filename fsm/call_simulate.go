package fsm

import (
	"time"

	"tandem/billing"
	"tandem/fsm/route"
)

// Explanation is how StartCall would decide, without doing it.
type Explanation struct {
	Code       Code
	Refusal    Refusal
	Detail     string
	Ingress    string
	Account    string
	Caller     string // normalised and rewritten by the ingress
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
	Skipped    []Skip // with the reason
	Reserved   billing.Amount
	Talk       time.Duration // covered by the first quota
	Affords    time.Duration // how long it could last if no other call took any more
	Prepaid    time.Duration // the beginning of it, by packages
	MaxLength  time.Duration
	Ported     Porting
	Order      route.Order
	Merits     []Merit // of each candidate that is a gateway
}

// Merit is what a candidate was ranked by.
type Merit struct {
	Profit  *billing.Price // a minute of a call of the expected duration, in the caller's currency; nil: unknown
	Quality Quality
	Trouble string // why it is demoted, on trial, or the last resort
}

// Simulate returns how the next StartCall would be decided if it came from a node at a
// time. It runs the code of Apply and changes nothing.
func (s *State) Simulate(b StartCall, node NodeID, at Time) Explanation {
	s = s.reader()
	s.now = max(s.now, at) // the log of an idle cluster stands still
	d := s.decide(&b, node, true)
	x := Explanation{
		Code: d.code, Refusal: d.code.Refusal(), Detail: d.detail, Caller: d.caller, Callee: d.callee,
		Emergency: d.flags&FlagEmergency != 0, White: d.flags&FlagWhite != 0,
		RateTable: d.price.table, RateVer: d.price.version, RatePrefix: d.price.prefix, Area: d.price.area, RatePeriod: d.price.period, Rate: d.price.rate,
		Candidates: d.routes, Skipped: d.skipped, Reserved: d.quota.reserved, Talk: d.quota.granted, Prepaid: d.quota.prepaid, MaxLength: d.maxLength,
		Ported: d.ported, Order: d.order,
	}
	if chosen := s.selection.Candidates; len(chosen) > 0 {
		for _, c := range chosen[len(chosen)-len(d.routes):] { // the blacklist strikes out from the front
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
