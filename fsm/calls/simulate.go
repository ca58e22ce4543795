package calls

import (
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/route"
)

// Explanation describes how a StartCall would be decided. See [State.Simulate].
type Explanation struct {
	Code       core.Code
	Refusal    core.Refusal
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
	Affords    time.Duration // maximum talk time if no other call reserves more money
	Prepaid    time.Duration // the first part of Talk, paid by packages
	MaxLength  time.Duration
	Ported     Porting
	Order      route.Order
	Merits     []Merit // one for each candidate that is a gateway
}

// Merit holds the values by which a candidate was ranked.
type Merit struct {
	Profit  *billing.Price // per minute at the expected duration, in the customer's currency; nil: unknown
	Quality directory.Quality
	Trouble string // why the gateway is demoted, on trial or a last resort
}

// Simulate explains how a StartCall from the given node would be decided at the given time. It runs the same code as
// Apply but changes nothing.
func (s *State) Simulate(b StartCall, node core.NodeID, at core.Time) Explanation {
	return s.admission.reader(at).simulate(b, node)
}

func (s *admission) simulate(b StartCall, node core.NodeID) Explanation {
	d := s.decide(nil, &b, node)
	x := Explanation{
		Code: d.code, Refusal: d.code.Refusal(), Detail: d.detail, Caller: d.caller, Callee: d.callee,
		Emergency: d.flags&FlagEmergency != 0, White: d.flags&FlagWhite != 0,
		RateTable: d.price.Table, RateVer: d.price.Version, RatePrefix: d.price.Prefix, Area: d.price.Area, RatePeriod: d.price.Period, Rate: d.price.Rate,
		Candidates: d.routes, Skipped: d.skipped, Reserved: d.quota.Reserved, Talk: d.quota.Granted, Prepaid: d.quota.Prepaid, MaxLength: d.maxLength,
		Ported: d.ported, Order: d.order,
	}
	if chosen := s.selection.Candidates; len(chosen) > 0 {
		for _, c := range chosen[len(chosen)-len(d.routes):] { // the blacklist removes candidates from the front
			x.Merits = append(x.Merits, s.routing.merit(c))
		}
	}
	if d.code == core.OK || d.code == core.NoRoute && d.maxLength > 0 {
		x.Affords = s.talkTime(d)
	}
	if d.ingress != nil {
		x.Ingress, x.Account = d.ingress.ID, d.ingress.Account
	}
	return x
}

func (w *routing) merit(c route.Candidate) Merit {
	g := w.s.directory.FindRoutingGateway(c.ID)
	m := Merit{Quality: directory.Quality{Gateway: c.ID, Counts: w.s.directory.RankingCounts(c.ID, w.d.routed())}, Trouble: g.Poor()}
	if c.Despite != route.Usable {
		m.Trouble = c.Despite.String()
	}
	if cost := w.quoteOne(g.Account).cost; cost.Unknown == route.Usable {
		m.Profit = new(w.revenue - cost.Caller)
	}
	return m
}

// talkTime returns how long a call could last with the available money and packages if it were answered now.
func (s *admission) talkTime(d *decision) time.Duration {
	longest := d.maxLength
	if len(d.routes) > 0 && d.routes[0].Limit > 0 {
		longest = min(longest, d.routes[0].Limit)
	}
	if d.free || d.flags&FlagEmergency != 0 {
		return longest
	}
	for _, h := range d.agents {
		if free, limited := s.ledger.Spendable(s.ledger.FindAccount(h.Account)); h.Pays() && limited {
			longest = billing.Quota{}.Afford(h.Rate, h.TaxRate.Net(free), longest)
		}
	}
	m := s.cashier.means(d.account, new(d.prospect()), s.env.Now)
	if !m.Limited {
		return longest
	}
	var prepaid time.Duration
	if m.Seconds > 0 {
		prepaid = billing.Quota{}.Afford(d.price.Rate.Prepaid(), m.Seconds, longest)
	}
	return prepaid + billing.Quota{}.Afford(d.price.Rate.Since(prepaid), m.Money, longest-prepaid)
}
