package calls

import (
	"cmp"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// A call is admitted and routed using the prices at its start, but charged using the prices at its answer. If a rate
// table no longer has a price for the call, the price from the start applies.

// Rating holds the keys by which a call's prices are looked up again at its answer. It is zero for a free call or an
// emergency call, which keeps the terms of its start.
type Rating struct {
	Number     string
	Table      string // the mapping gateway's rate table; empty: the account's table
	TechPrefix string // prepended to Number for the lookup in the customer's rate table
	// After a redirection, the candidates from index DivertedAt onward carry the call to the number Diverted.
	Diverted   string
	DivertedAt uint8
}

// Fields implements [core.Encodable].
func (r *Rating) Fields(c *wire.Codec) {
	core.WireRaw(c, &r.Number)
	core.WireName(c, &r.Table)
	core.WireDigits(c, &r.TechPrefix)
	core.WireRaw(c, &r.Diverted)
	c.U8(&r.DivertedAt)
	c.Extra().End()
}

func (s *admission) ratingOf(d *decision) Rating {
	if d.free || d.flags&FlagEmergency != 0 {
		return Rating{}
	}
	r := Rating{Number: d.routed(), Table: s.ingressTable(d)}
	if !s.env.Params.StripTechPrefix {
		r.TechPrefix = d.ingress.TechPrefix
	}
	return r
}

// reprice applies the current prices to a call that has just been answered. If any payer's price has changed, the first
// quota is reserved again. If a payer cannot afford the first billing increment, the grant is empty and the owner ends
// the call immediately.
func (s *cashier) reprice(tx *core.Tx, c *Call) {
	rating := c.Rating
	if rating.Number == "" {
		return
	}
	c.Rating = Rating{}
	s.repriceVendor(c, &rating)
	if client, agents := s.repriceClient(c, &rating), s.repriceAgents(c, rating.Number); !client && !agents {
		return
	}
	s.ledger.UseSeconds(tx, ledger.CallRef{Account: c.Account}, c.Prepaid, 0)
	s.ledger.Release(tx, s.ledger.EditAccount(tx, c.Account), c.TaxRate.Gross(c.Reserved))
	c.Granted, c.Reserved, c.Prepaid = 0, 0, nil
	s.reserveAgents(tx, c)
	s.markLast(tx, c, false)
	s.reserveQuota(tx, c)
	for payer := range c.payers {
		s.calls.Funded(tx, payer)
	}
}

func (s *cashier) repriceClient(c *Call, by *Rating) (changed bool) {
	a := s.ledger.FindAccount(c.Account)
	p, ok := s.ledger.SellingPrice(a, cmp.Or(by.Table, a.RateTable), by.TechPrefix+by.Number, c.Answered)
	if !ok || s.rates.FindRateTable(p.Table).Currency != c.Currency {
		return false
	}
	changed = !p.Rate.Equal(c.Rate)
	c.Rate, c.RateTable, c.RateVer, c.RatePrefix, c.RatePeriod, c.Area = p.Rate, p.Table, p.Version, p.Prefix, p.Period, p.Area
	return changed
}

func (s *cashier) repriceAgents(c *Call, number string) (changed bool) {
	for i, h := range c.Agents {
		if !h.Pays() {
			continue
		}
		a := s.ledger.FindAccount(h.Account)
		if p, ok := s.ledger.SellingPrice(a, a.RateTable, number, c.Answered); ok && !p.Rate.Equal(h.Rate) {
			c.Agents, changed = slices.Clone(c.Agents), true
			c.Agents[i].Rate = p.Rate
		}
	}
	return changed
}

func (s *cashier) repriceVendor(c *Call, by *Rating) {
	k := c.candidate()
	v := s.ledger.FindAccount(k.Vendor)
	if v == nil || c.Candidate < by.DivertedAt {
		return
	}
	p, ok := s.rates.PriceAt(v.RateTable, cmp.Or(by.Diverted, by.Number), c.Answered)
	p.Rate = p.Rate.Since(c.Started.Sub(c.Answered)) // a candidate's price changes count from the start of the call
	if !ok || p.Rate.Equal(k.Cost) && p.Version == k.CostVer && p.Prefix == k.CostPrefix && p.Period == k.CostPeriod {
		return
	}
	c.Candidates = slices.Clone(c.Candidates) // the owner's plan shares the slice
	k = c.candidate()
	k.Cost, k.CostVer, k.CostPrefix, k.CostPeriod = p.Rate, p.Version, p.Prefix, p.Period
}
