package calls

import (
	"math"
	"strings"

	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/route"
)

// offer is a carrier's price for a call.
type offer struct {
	cost  route.Cost
	price rates.Priced
}

// score returns the offer's cost for ranking. An offer with an unknown cost ranks last.
func (o *offer) score() int64 {
	if o.cost.Unknown != route.Usable {
		return math.MaxInt64
	}
	return int64(o.cost.Caller)
}

// quote holds a carrier's price for the call being routed, and cached pointers to the carrier's account and rates.
type quote struct {
	serial     uint64          // identifies the route selection for which the offer is valid (routing.serial)
	moves      uint64          // the value of routing.moves when the pointers below were cached
	carrier    *ledger.Account // nil if the account does not exist
	search     rates.Search
	translated string // the number that is priced, if it is not the callee; see translatedQuote
	offer
}

// quoteFor returns the price that a gateway's carrier charges for this call. [routing.Quote] must have been called for
// the gateway first.
func (w *routing) quoteFor(g route.Ref) *quote { return &w.quotes[w.index.CarrierOf[g]] }

// quoteOne looks up the price of this call at one routing gateway's carrier. Quote need not have been called first.
func (w *routing) quoteOne(g *directory.RoutingGateway) *quote {
	if q := w.translatedQuote(g); q != nil {
		return q
	}
	q := &quote{carrier: w.s.ledger.FindAccount(g.Account)}
	w.lookUp(q, w.d.query())
	return q
}

// translatedQuote returns the carrier's price if the carrier charges for different numbers than those that we use
// for routing, and nil otherwise. The numbers differ if the gateway's number tables or dial plans replace the callee or
// remove a prefix that selects gateways. They also differ if the customer sent a routing number (number portability)
// that the carrier is unlikely to accept, or if the carrier charges by caller and receives another caller.
func (w *routing) translatedQuote(g *directory.RoutingGateway) *quote {
	call := w.callerQuery(g)
	quoteOf := func(callee string) *quote {
		q := &quote{carrier: w.s.ledger.FindAccount(g.Account), translated: callee}
		w.lookUp(q, call.To(number.Plain(callee)))
		return q
	}
	var sent number.Parties
	rewrites := func(r *directory.NumberRules) bool { return r.CalleeTable != "" || len(r.CalleePlan) > 0 }
	if timed := w.timeRule(g); rewrites(&g.Rules) || timed != nil && rewrites(&timed.Rules) {
		sent = w.s.directory.Send(g, w.d.call, w.d.numbers)
	}
	if n := sent.Translated; n != "" {
		if last := sent.Callee.Current[strings.LastIndexByte(sent.Callee.Current, '#')+1:]; w.d.marked && number.International(last) == n {
			n = last // a dial plan's translation has already lost the first digits of a number such as 000
		}
		return quoteOf(PricedForm(n, w.d.marked))
	}
	steering, removed := strings.CutSuffix(w.d.callee, sent.Callee.Number)
	if !removed || sent.Callee.Number == "" {
		steering = ""
	}
	dialled, routed := strings.TrimPrefix(w.d.callee, steering), strings.TrimPrefix(w.d.routed(), steering)
	if w.d.claimed {
		q := quoteOf(dialled)
		if !g.Profile.Porting.Or(w.s.env.Params.RoutePorted) || q.cost.Carrier/ledger.MaxPortingDiscount > quoteOf(routed).cost.Carrier {
			return q
		}
	}
	if steering != "" { // the rate table may list the number only with its steering prefix
		if q := quoteOf(routed); q.cost.Unknown != route.NoCarrierRate || q.price.Locked {
			return q
		}
	}
	if call.Caller != w.d.caller || call.Asserted != "" && call.Asserted != call.Caller {
		if v := w.s.ledger.FindAccount(g.Account); v != nil && w.s.rates.ByCaller(v.RateTable) {
			return quoteOf("")
		}
	}
	return nil
}

// PricedForm returns the form in which a number that a carrier receives is looked up in its rate table. A short emergency number such
// as 000 has no international prefix to remove.
func PricedForm(sent string, emergency bool) string {
	if n := number.Bare(sent); number.Plain(n).Marked(emergency).ShortEmergency() {
		return n
	}
	return number.International(sent)
}

// lookUpQuotes looks up the prices of the gateways' carriers, once per carrier and call.
func (w *routing) lookUpQuotes(gateways []route.Ref) {
	batch := make([]*quote, 0, rates.MaxSearches)
	quotes, carrierOf, serial := w.quotes, w.index.CarrierOf, w.serial
	for _, g := range gateways {
		q := &quotes[carrierOf[g]]
		if q.serial == serial {
			continue
		}
		q.serial = serial
		if !w.locate(q, g) {
			w.lookUp(q, w.d.query())
		} else if batch = append(batch, q); len(batch) == rates.MaxSearches {
			w.lookUpAll(batch)
			batch = batch[:0]
		}
	}
	if len(batch) > 0 {
		w.lookUpAll(batch)
	}
}

// locate refreshes a quote's cached pointers to the carrier's rates, and reports whether the prefix index of those
// rates has been built.
func (w *routing) locate(q *quote, g route.Ref) bool {
	w.locateCarrier(q, g)
	return q.carrier != nil && w.s.rates.PrepareSearch(&q.search, q.carrier.RateTable)
}

func (w *routing) locateCarrier(q *quote, g route.Ref) {
	if q.moves != w.moves {
		q.moves = w.moves
		q.carrier = w.s.ledger.FindAccount(w.index.Carriers[w.index.CarrierOf[g]])
		q.search = rates.Search{}
	}
}

// lookUp fills in a quote's price and cost for a call.
func (w *routing) lookUp(q *quote, call rates.Query) {
	q.cost, q.search.Until = route.Cost{Unknown: route.NoCarrierRate}, 0
	if q.carrier == nil {
		return
	}
	var known bool
	if q.price, known = w.s.rates.Price(q.carrier.RateTable, call); known {
		w.estimateCost(q)
	}
}

// lookUpAll looks up the carrier rates for several price quotes in one batch. Call locate on each quote first.
func (w *routing) lookUpAll(quotes []*quote) {
	var searches [rates.MaxSearches]*rates.Search
	var prices [rates.MaxSearches]*rates.Priced
	for i, q := range quotes {
		searches[i], prices[i] = &q.search, &q.price
	}
	w.s.rates.SearchAll(searches[:len(quotes)], new(w.d.query()), prices[:len(quotes)])
	for _, q := range quotes {
		if q.search.Found {
			w.estimateCost(q)
		} else {
			q.cost = route.Cost{Unknown: route.NoCarrierRate}
		}
	}
}

// estimateCost computes a carrier's expected cost per minute, in both the carrier's and the customer's currency.
func (w *routing) estimateCost(q *quote) {
	q.cost = route.Cost{Carrier: route.PerMinute(q.price.Rate, w.s.env.Params.ExpectedDuration)}
	var known bool
	if q.cost.Caller, known = w.s.rates.Convert(q.cost.Carrier, q.carrier.Currency, w.d.account.Currency); !known {
		q.cost.Unknown = route.NoExchangeRate
	}
}
