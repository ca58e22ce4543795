package fsm

import (
	"cmp"
	"math"

	"tandem/billing"
	"tandem/fsm/route"
)

// offer is a carrier's price for a call.
type offer struct {
	cost  route.Cost
	price priced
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
	serial uint64 // serial number of the route selection that the offer is for

	moves  uint64     // value of routing.moves when the pointers were looked up
	vendor *Account   // nil: the account does not exist
	table  *RateTable // nil: the carrier has no rate table
	rates  *Rates

	// The price is the same for all numbers that share the first depth digits, and is valid up to the time until.
	depth int
	until Time // 0: unknown

	offer
}

// quotedAtOnce is the batch size for price lookups. It is roughly the number of main memory fetches that a processor
// can have in flight.
const quotedAtOnce = 24

// quoteFor returns the quote of a gateway's carrier. Quote must have filled it in.
func (w *routing) quoteFor(g route.Ref) *quote { return &w.quotes[w.index.vendorOf[g]] }

// quoteOne returns a carrier's quote outside of a route selection.
func (w *routing) quoteOne(vendor string) *quote {
	q := &quote{vendor: w.s.accounts.get(vendor)}
	w.lookUp(q)
	return q
}

// lookUpQuotes looks up the prices of the gateways' carriers, once per carrier and call.
func (w *routing) lookUpQuotes(gateways []route.Ref) {
	batch := make([]*quote, 0, quotedAtOnce)
	quotes, vendorOf, serial := w.quotes, w.index.vendorOf, w.serial
	for _, g := range gateways {
		q := &quotes[vendorOf[g]]
		if q.serial == serial {
			continue
		}
		if q.serial = serial; !w.locate(q, g) {
			w.lookUp(q)
		} else if batch = append(batch, q); len(batch) == quotedAtOnce {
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
	s := w.s
	if w.locateVendor(q, g); q.vendor == nil {
		return false
	}
	if q.table == nil || q.table.ID != q.vendor.RateTable {
		if q.table, q.rates = s.prices.get(q.vendor.RateTable), nil; q.table == nil {
			return false
		}
	}
	version := q.table.versionAt(s.now)
	if version == 0 {
		return false
	}
	if q.rates == nil || q.rates.key.Version != version || q.rates.tariff == nil {
		q.rates = s.ratesOf(versionKey{q.table.ID, version})
	}
	return q.rates.tariff != nil
}

func (w *routing) locateVendor(q *quote, g route.Ref) {
	if q.moves != w.moves {
		q.moves, q.vendor, q.table = w.moves, w.s.accounts.get(w.index.vendors[w.index.vendorOf[g]]), nil
	}
}

// lookUp fills in a quote's price and cost for the current call.
func (w *routing) lookUp(q *quote) {
	q.cost, q.until = route.Cost{Unknown: route.NoClearingRate}, 0
	if q.vendor == nil {
		return
	}
	var known bool
	if q.price, known = w.s.price(q.vendor.RateTable, w.d.routed()); known {
		w.appraise(q)
	}
}

// lookUpAll is like lookUp for a batch of quotes that locate has prepared. The rate tables of many carriers do not fit
// in the CPU cache, so it fetches their rows together. It falls back to lookUp for any prefix that is more complex than
// a single row currently in effect.
func (w *routing) lookUpAll(quotes []*quote) {
	var searches [quotedAtOnce]billing.Search
	var rows [quotedAtOnce]packedRate
	s, number := w.s, w.d.routed()
	for i, q := range quotes {
		searches[i] = q.rates.tariff.Search()
	}
	billing.LookupAll(searches[:len(quotes)], number)
	for i, q := range quotes {
		if value, _, ok := searches[i].Result(); ok {
			rows[i] = q.rates.chunks[value>>chunkAt].rows[value&rowMask]
		}
	}
	now := InstantOf(s.now)
	for i, q := range quotes {
		value, length, ok := searches[i].Result()
		q.depth, q.until = searches[i].Depth(), cmp.Or(rows[i].until, math.MaxUint32).Time() // no end: use the last instant before wraparound
		switch {
		case ok && (value&severalRows != 0 || !rows[i].holds(now)), s.ix.changed[q.rates.key].reaches(length):
			w.lookUp(q)
		case !ok:
			q.offer = offer{cost: route.Cost{Unknown: route.NoClearingRate}}
		default:
			rows[i].terms(&q.price.rate, cmp.Or(q.table.Rounding, s.rounding))
			q.price.version, q.price.prefix, q.price.period = q.rates.key.Version, number[:length], ""
			w.appraise(q)
		}
	}
}

// appraise computes a quote's cost per minute from its price, in both the carrier's and the customer's currency.
func (w *routing) appraise(q *quote) {
	q.cost = route.Cost{Vendor: route.PerMinute(q.price.rate, w.s.set.ExpectedDuration)}
	var known bool
	if q.cost.Caller, known = w.s.convert(q.cost.Vendor, q.vendor.Currency, w.d.account.Currency); !known {
		q.cost.Unknown = route.NoExchangeRate
	}
}
