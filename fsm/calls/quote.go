package calls

import (
	"math"

	"tandem/fsm/ledger"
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

// quote is a carrier's offer, together with cached pointers to the carrier's prices.
type quote struct {
	serial uint64          // routing.serial of the route selection that the offer belongs to
	moves  uint64          // routing.moves when vendor and search were looked up
	vendor *ledger.Account // nil if the account does not exist
	search rates.Search
	offer
}

// quoteFor returns the quote of a gateway's carrier. The quote is valid only after [routing.Quote] has been called for
// the gateway.
func (w *routing) quoteFor(g route.Ref) *quote { return &w.quotes[w.index.VendorOf[g]] }

// quoteOne returns a carrier's quote outside of a route selection.
func (w *routing) quoteOne(vendor string) *quote {
	q := &quote{vendor: w.s.ledger.FindAccount(vendor)}
	w.lookUp(q)
	return q
}

// lookUpQuotes looks up the prices of the gateways' carriers, once per carrier and call.
func (w *routing) lookUpQuotes(gateways []route.Ref) {
	batch := make([]*quote, 0, rates.MaxSearches)
	quotes, vendorOf, serial := w.quotes, w.index.VendorOf, w.serial
	for _, g := range gateways {
		q := &quotes[vendorOf[g]]
		if q.serial == serial {
			continue
		}
		if q.serial = serial; !w.locate(q, g) {
			w.lookUp(q)
		} else if batch = append(batch, q); len(batch) == rates.MaxSearches {
			w.lookUpAll(batch)
			batch = batch[:0]
		}
	}
	if len(batch) > 0 {
		w.lookUpAll(batch)
	}
}

// locate refreshes a quote's cached pointers, and reports whether they lead to rates whose prefix index has been built.
func (w *routing) locate(q *quote, g route.Ref) bool {
	w.locateVendor(q, g)
	return q.vendor != nil && w.s.rates.PrepareSearch(&q.search, q.vendor.RateTable)
}

func (w *routing) locateVendor(q *quote, g route.Ref) {
	if q.moves != w.moves {
		q.moves, q.vendor, q.search = w.moves, w.s.ledger.FindAccount(w.index.Vendors[w.index.VendorOf[g]]), rates.Search{}
	}
}

// lookUp fills in a quote's price and cost for the current call.
func (w *routing) lookUp(q *quote) {
	q.cost, q.search.Until = route.Cost{Unknown: route.NoClearingRate}, 0
	if q.vendor == nil {
		return
	}
	var known bool
	if q.price, known = w.s.rates.Price(q.vendor.RateTable, w.d.routed()); known {
		w.appraise(q)
	}
}

// lookUpAll is like lookUp, but fetches the rates for several quotes in one batch. The quotes must have been prepared
// by locate.
func (w *routing) lookUpAll(quotes []*quote) {
	var searches [rates.MaxSearches]*rates.Search
	var prices [rates.MaxSearches]*rates.Priced
	for i, q := range quotes {
		searches[i], prices[i] = &q.search, &q.price
	}
	w.s.rates.SearchAll(searches[:len(quotes)], w.d.routed(), prices[:len(quotes)])
	for _, q := range quotes {
		if q.search.Found {
			w.appraise(q)
		} else {
			q.offer = offer{cost: route.Cost{Unknown: route.NoClearingRate}}
		}
	}
}

// appraise computes a quote's cost per minute from its price, in both the carrier's and the customer's currency.
func (w *routing) appraise(q *quote) {
	q.cost = route.Cost{Vendor: route.PerMinute(q.price.Rate, w.s.env.Params.ExpectedDuration)}
	var known bool
	if q.cost.Caller, known = w.s.rates.Convert(q.cost.Vendor, q.vendor.Currency, w.d.account.Currency); !known {
		q.cost.Unknown = route.NoExchangeRate
	}
}
