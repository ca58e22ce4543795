package calls

import (
	"cmp"

	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/route"
)

// query returns the numbers by which a carrier prices the call if it receives them unchanged.
func (d *decision) query() rates.Query {
	return rates.QueryFor(d.destination(), d.caller)
}

// resale returns the numbers by which the call is sold to a reseller.
func (d *decision) resale() rates.Sale { return rates.Sale{To: d.destination(), Caller: d.caller} }

// saleOf returns the numbers by which the call is sold to its payer.
func (s *admission) saleOf(d *decision) rates.Sale {
	sale := d.resale()
	if !s.env.Params.StripTechPrefix && d.device != nil && !d.is(incoming) {
		sale.TechPrefix = d.device.TechPrefix
	}
	return sale
}

// bought returns the destination for which a carrier charges.
func (d *decision) bought(q *quote) number.Destination {
	if q.translated == "" || q.translated == d.destination().Routed() {
		return d.destination()
	}
	return number.Plain(q.translated).Marked(d.marked)
}

// locked reports whether the rate table of a gateway's carrier locks the destination.
func (w *routing) locked(g *directory.RoutingGateway, q *quote) bool {
	if q.price.Locked || !w.s.rates.HasLocks() {
		return q.price.Locked
	}
	sent := w.callerQuery(g)
	sale := rates.Sale{To: w.d.bought(q), Caller: sent.Caller, Asserted: sent.Asserted, Planned: w.d.numbers.Callee.Planned}
	return w.s.rates.Locks(q.carrier.RateTable, sale)
}

// callerQuery returns the numbers by which the carrier of a gateway prices the call, with the caller as the gateway
// receives it: after its caller pool, its dial plan and its privacy settings.
func (w *routing) callerQuery(g *directory.RoutingGateway) rates.Query {
	s, d := w.s, w.d
	q := d.query()
	if !s.rates.HasClasses() {
		return q
	}
	out, before := s.directory.RouteDataOf(g.ID), d.caller
	if g.Pool.List != "" && d.applies(RuleCarrierPolicy) {
		before = cmp.Or(s.poolNumber(g, d.call), before)
	}
	sent := before
	if out.Ruled {
		sent, _ = s.directory.SentTo(g, d.call, before, d.callee)
	}
	q.Caller, q.Asserted = d.shown.Received(&out.Egress.Profile, before, sent)
	return q
}

// changesCaller reports whether a gateway may receive a different caller number from the one that the customer sent.
func (w *routing) changesCaller(g route.Ref) bool {
	return w.s.rates.HasClasses() && (w.d.shown != directory.Presentation{} || w.gateway(g).Pool.List != "" || w.gateway(g).Profile.Hides(false))
}

// carrierQuery returns the numbers by which the carrier of a candidate prices the call, given the numbers that were
// routed.
func (s *charger) carrierQuery(k *Candidate, routed rates.Query, shown directory.Presentation) rates.Query {
	q := routed.To(number.Plain(k.Translated))
	if s.rates.HasClasses() {
		q.Caller, q.Asserted = shown.Received(&k.Profile, cmp.Or(k.Pooled, routed.Caller), k.Caller)
	}
	return q
}

// plainPrice reports whether a quote also holds if the carrier removes * and # from the callee.
func (w *routing) plainPrice(g *directory.RoutingGateway, q *quote) bool {
	n := cmp.Or(q.translated, w.d.routed())
	return number.Bare(n) == n || w.s.rates.PlainPrice(q.carrier.RateTable, w.callerQuery(g).To(number.Plain(q.translated)), &q.price)
}
