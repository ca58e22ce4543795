package fsm

import (
	"cmp"
	"slices"

	"tandem/cluster/wire"
)

// A call is admitted and routed using the prices at its start, but charged using the prices at its answer. If a rate
// table no longer has a price for the call, the price from the start applies.

// Rating is what the prices of a call are looked up by. It is zero for a call that keeps the
// terms of its start: a free call or an emergency call.
type Rating struct {
	Number     string
	Table      string // the mapping gateway's rate table; empty: the account's table
	TechPrefix string // prepended to Number for the lookup in the customer's rate table
	// After a redirection, the candidates from index DivertedAt onward carry the call to the number Diverted.
	Diverted   string
	DivertedAt uint8
}

func (r *Rating) fields(c *wire.Codec) {
	raw(c, &r.Number)
	name(c, &r.Table)
	digits(c, &r.TechPrefix)
	raw(c, &r.Diverted)
	c.U8(&r.DivertedAt)
	c.Extra().End()
}

func (s *State) ratingOf(d *decision) Rating {
	if d.free || d.flags&FlagEmergency != 0 {
		return Rating{}
	}
	r := Rating{Number: d.routed(), Table: s.ingressTable(d)}
	if !s.set.StripTechPrefix {
		r.TechPrefix = d.ingress.TechPrefix
	}
	return r
}

// reprice applies the current prices to a call that has just been answered. If any payer's price has changed, the first
// quota is reserved again. If a payer cannot afford the first billing increment, the grant is empty and the owner ends
// the call immediately.
func (s *State) reprice(c *Call) {
	rating := c.Rating
	if rating.Number == "" {
		return
	}
	c.Rating = Rating{}
	s.repriceVendor(c, &rating)
	if client, agents := s.repriceClient(c, &rating), s.repriceAgents(c, rating.Number); !client && !agents {
		return
	}
	for _, part := range c.Prepaid {
		p := s.purchases.edit(purchaseKey{c.Account, part.Purchase})
		s.reserve(p, -part.Time)
		s.lapse(p)
	}
	s.release(s.accounts.edit(c.Account), c.TaxRate.Gross(c.Reserved))
	c.Granted, c.Reserved, c.Prepaid = 0, 0, nil
	s.reserveAgents(c)
	s.markLast(c, false)
	s.reserveQuota(c)
	for payer := range c.payers {
		s.funded(payer)
	}
}

func (s *State) repriceClient(c *Call, by *Rating) (changed bool) {
	a := s.accounts.get(c.Account)
	p, ok := s.sellingPrice(a, cmp.Or(by.Table, a.RateTable), by.TechPrefix+by.Number, c.Answered)
	if !ok || s.prices.get(p.table).Currency != c.Currency {
		return false
	}
	changed = !p.rate.Equal(c.Rate)
	c.Rate, c.RateTable, c.RateVer, c.RatePrefix, c.RatePeriod, c.Area = p.rate, p.table, p.version, p.prefix, p.period, p.area
	return changed
}

func (s *State) repriceAgents(c *Call, number string) (changed bool) {
	for i, h := range c.Agents {
		if !h.pays() {
			continue
		}
		a := s.accounts.get(h.Account)
		if p, ok := s.sellingPrice(a, a.RateTable, number, c.Answered); ok && !p.rate.Equal(h.Rate) {
			c.Agents, changed = slices.Clone(c.Agents), true
			c.Agents[i].Rate = p.rate
		}
	}
	return changed
}

func (s *State) repriceVendor(c *Call, by *Rating) {
	k := c.candidate()
	v := s.accounts.get(k.Vendor)
	if v == nil || c.Candidate < by.DivertedAt {
		return
	}
	p, ok := s.priceAt(v.RateTable, cmp.Or(by.Diverted, by.Number), c.Answered)
	p.rate = p.rate.Since(c.Started.Sub(c.Answered)) // a candidate's price changes count from the start of the call
	if !ok || p.rate.Equal(k.Cost) && p.version == k.CostVer && p.prefix == k.CostPrefix && p.period == k.CostPeriod {
		return
	}
	c.Candidates = slices.Clone(c.Candidates) // the owner's plan shares the slice
	k = c.candidate()
	k.Cost, k.CostVer, k.CostPrefix, k.CostPeriod = p.rate, p.version, p.prefix, p.period
}
