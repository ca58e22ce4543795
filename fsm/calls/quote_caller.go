package calls

import (
	"cmp"

	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/route"
)

// query returns the numbers by which a call is sold. The argument is the tech prefix that the rate table includes.
func (d *decision) query(techPrefix string) rates.Query {
	return rates.Query{Number: techPrefix + d.routed(), Dialled: techPrefix + d.callee, Caller: d.caller}
}

// callerQuery returns the numbers by which the carrier of a gateway prices the call, with the caller as the gateway
// receives it: after its caller pool, its dial plan and its privacy settings.
func (w *routing) callerQuery(g *directory.RoutingGateway) rates.Query {
	s, d := w.s, w.d
	q := d.query("")
	if !s.rates.HasClasses() {
		return q
	}
	out, before := s.directory.OutletOf(g.ID), d.caller
	if g.Pool.List != "" && d.flags&FlagEmergency == 0 {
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
func (s *cashier) carrierQuery(k *Candidate, routed rates.Query, shown directory.Presentation) rates.Query {
	q := routed.To(k.Translated)
	if s.rates.HasClasses() {
		q.Caller, q.Asserted = shown.Received(&k.Profile, cmp.Or(k.Pooled, routed.Caller), k.Caller)
	}
	return q
}

// plainPrice reports whether a quote also holds if the carrier removes * and # from the callee.
func (w *routing) plainPrice(g *directory.RoutingGateway, q *quote) bool {
	n := cmp.Or(q.translated, w.d.routed())
	return number.Bare(n) == n || w.s.rates.PlainPrice(q.vendor.RateTable, w.callerQuery(g).To(q.translated), &q.price)
}
