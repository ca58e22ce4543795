package calls

import (
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/route"
)

// Explanation describes how a StartCall would be decided. See [State.Simulate].
type Explanation struct {
	Code           core.Code
	Refusal        core.Refusal
	Detail         string
	MappingGateway string
	Account        string
	Caller         string // normalised and rewritten by the mapping gateway
	Callee         string
	Kinds          Kinds
	Emergency      bool
	Access         string // the access number that the call reaches, if any
	DID            string // see CDR.DID
	RateTable      string
	RateVer        uint64
	RatePrefix     string
	Area           string
	RatePeriod     string
	Rate           billing.Rate
	Candidates     []Candidate
	Skipped        []Skip // gateways left out, each with the reason
	Reserved       billing.Amount
	Talk           time.Duration // talk time covered by the first quota
	Affords        time.Duration // maximum talk time if no other call reserves more money
	Prepaid        time.Duration // the first part of Talk, paid by packages
	MaxLength      time.Duration
	Ported         Porting
	Order          route.Order
	Profile        directory.Profile   // of the mapping gateway or calling phone
	Media          directory.MediaMode // of the mapping gateway or calling phone
	Merits         []RankValues        // one for each candidate; zero unless it is a routing gateway
}

// CarrierTime returns a carrier's rate for a call at the given time, and the talk time that the operator can still
// buy from the carrier. The result code is [core.NoRate] if there is no rate, and [core.NoMoney] if the prepaid money
// or the debt limit is used up. Live calls are not deducted, because they reserve no money in a carrier's account.
func (s *State) CarrierTime(carrier *ledger.Account, to number.Destination, caller string, at core.Time) Explanation {
	r := s.admission.reader(at)
	to = r.lists.Recognise(to)
	p, priced := r.rates.Price(carrier.RateTable, rates.QueryFor(to, caller))
	x := Explanation{
		Account: carrier.ID, Caller: caller, Callee: to.Steered(), Emergency: to.Emergency(), Affords: r.env.Params.MaxCallTime,
		RateTable: p.Table, RateVer: p.Version, RatePrefix: p.Prefix, Area: p.Area, RatePeriod: p.Period, Rate: p.Rate,
	}
	switch left, capped := carrier.Headroom(); {
	case capped && left <= 0:
		x.Code, x.Affords, x.Detail = core.NoMoney, 0, "our prepayment or credit with this carrier is used up"
	case capped && !priced && !to.Emergency():
		x.Code, x.Affords, x.Detail = core.NoRate, 0, "the carrier has no rate for this number"
	case capped:
		x.Affords = billing.Quota{}.Afford(p.Rate, taxRate(carrier, to, false).Net(left), x.Affords)
	}
	x.Refusal = x.Code.Refusal()
	return x
}

// RankValues holds the values by which a candidate was ranked.
type RankValues struct {
	Profit  *billing.Price // per minute at the expected duration, in the customer's currency; nil: unknown
	Quality directory.Quality
	Trouble string // why the gateway is demoted, on trial or a last resort
}

// Simulate explains how a StartCall from the given node would be decided at the given time. It runs the same code as
// Apply but changes nothing.
func (s *State) Simulate(b StartCall, node core.NodeID, at core.Time) Explanation {
	r := s.admission.reader(at)
	return r.explain(r.decide(r.requestInvite(nil, &b, node)))
}

// explain describes the decision that a reader has just made.
func (s *admission) explain(d *decision) Explanation {
	x := Explanation{
		Code: d.code, Refusal: s.env.Params.Refusal(d.code), Detail: d.detail, Caller: d.caller, Callee: d.callee,
		Kinds: d.kinds, Emergency: d.is(KindEmergency),
		RateTable: d.price.Table, RateVer: d.price.Version, RatePrefix: d.price.Prefix, Area: d.price.Area, RatePeriod: d.price.Period, Rate: d.price.Rate,
		Candidates: d.routes, Skipped: d.skipped, Reserved: d.quota.Reserved, Talk: d.quota.Granted, Prepaid: d.quota.Prepaid, MaxLength: d.maxLength,
		Ported: d.ported, Order: d.order,
	}
	if d.access.Found {
		x.Access = d.numbers.Callee.Number
	}
	for i := range d.routes {
		x.Merits = append(x.Merits, s.rankValues(d, d.routes[i].Gateway))
	}
	for i, k := range x.Skipped { // a price that depends on the caller is hard to find by hand
		if k.Reason == route.Loss.String() {
			if r := s.routing.quoteOne(s.directory.FindRoutingGateway(k.Gateway)).price.Rate; r.Class != "" {
				x.Skipped[i].Reason += ": buys at " + r.Price.String() + " in class " + r.Class
			}
		}
	}
	if d.code == core.OK || d.code == core.NoRoute && d.maxLength > 0 {
		x.Affords = s.talkTime(d)
	}
	if d.device != nil {
		x.Profile, x.Media = *d.profile, d.device.Media
	}
	x.MappingGateway, x.Account, x.DID = d.mappingGateway, d.accountID(), d.didID()
	return x
}

// rankValues returns the values of one route of a decision. Only a gateway that route selection has chosen has a profit.
func (s *admission) rankValues(d *decision, gateway string) RankValues {
	g := s.directory.FindRoutingGateway(gateway)
	if g == nil {
		return RankValues{}
	}
	m := RankValues{Quality: directory.Quality{Gateway: g.ID, Counts: s.directory.RankingCounts(g.ID, d.routed())}, Trouble: g.Poor()}
	i := slices.IndexFunc(s.selection.Candidates, func(c route.Candidate) bool { return c.ID == g.ID })
	if i < 0 || d.order == (route.Order{}) {
		return m
	}
	if despite := s.selection.Candidates[i].Despite; despite != route.Usable {
		m.Trouble = despite.String()
	}
	if cost := s.routing.quoteOne(g).cost; cost.Unknown == route.Usable {
		m.Profit = new(s.routing.revenue - cost.Caller)
	}
	return m
}

// talkTime returns how long a call could last with the available money and packages if it were answered now.
func (s *admission) talkTime(d *decision) time.Duration {
	longest := d.maxLength
	if len(d.routes) > 0 && d.routes[0].Limit > 0 {
		longest = min(longest, d.routes[0].Limit)
	}
	if d.free || d.is(KindEmergency) {
		return longest
	}
	return s.charger.talkTime(new(d.provisionalCall()), longest, s.env.Now)
}
