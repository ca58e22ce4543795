package fsm

import (
	"cmp"
	"math"

	"tandem/billing"
	"tandem/fsm/route"
)

// offer is what a vendor asks for a call.
type offer struct {
	cost  route.Cost
	price priced
}

// score ranks an offer by cost. An unknown one ranks last.
func (o *offer) score() int64 {
	if o.cost.Unknown != route.Usable {
		return math.MaxInt64
	}
	return int64(o.cost.Caller)
}

// quote is the offer of a vendor, and where its prices are.
type quote struct {
	serial uint64 // of the selection that the offer is for

	moves  uint64     // at which the pointers were looked up
	vendor *Account   // nil: it is not there
	table  *RateTable // nil: it has none
	rates  *Rates

	// The deck has this price for all numbers that begin with the same depth digits, until a time.
	depth int
	until Time // 0: that is not known

	offer
}

// quotedAtOnce is about as many fetches from main memory as a processor has under way.
const quotedAtOnce = 24

// quoteFor returns the quote of a gateway's vendor, which Quote has filled.
func (w *routing) quoteFor(g route.Ref) *quote { return &w.quotes[w.index.vendorOf[g]] }

// quoteOne returns the quote of a vendor outside a selection.
func (w *routing) quoteOne(vendor string) *quote {
	q := &quote{vendor: w.s.accounts.get(vendor)}
	w.lookUp(q)
	return q
}

// lookUpQuotes looks up the prices of the gateways' vendors, each once a call.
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

// locate brings the pointers of a quote up to date, and reports whether they lead to a built index.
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

// lookUp fills a quote.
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

// lookUpAll is lookUp for located quotes. The decks of many vendors fit into no cache, so it
// fetches their rows together. A code with more to it than one row in force is left to lookUp.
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
		q.depth, q.until = searches[i].Depth(), cmp.Or(rows[i].until, math.MaxUint32).Time() // where instants wrap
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

// appraise calculates the cost of a quote from its price.
func (w *routing) appraise(q *quote) {
	q.cost = route.Cost{Vendor: route.PerMinute(q.price.rate, w.s.set.ExpectedDuration)}
	var known bool
	if q.cost.Caller, known = w.s.convert(q.cost.Vendor, q.vendor.Currency, w.d.account.Currency); !known {
		q.cost.Unknown = route.NoExchangeRate
	}
}
