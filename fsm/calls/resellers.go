package calls

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/route"
)

// longestCall returns the maximum call duration that the system, the account and its resellers allow.
func (s *admission) longestCall(a *ledger.Account) time.Duration {
	longest := s.env.Params.MaxCallTime
	if !s.env.Params.LimitAccounts {
		return longest
	}
	for above := range s.ledger.ResellersOf(a) {
		if above.Resells() {
			longest = min(longest, cmp.Or(above.MaxDuration, longest))
		}
	}
	return min(longest, cmp.Or(a.MaxDuration, longest))
}

// priceResellers determines the rate or the commission of each reseller. A free call gets its
// resellers too, at no price, so that it counts towards their limits. A reseller pays its own price for an emergency call, even if its
// customer has none.
func (s *admission) priceResellers(d *decision) {
	if d.free && !d.applies(RuleLimits) && !d.is(KindEmergency) {
		return
	}
	for a := range s.ledger.ResellersOf(d.account) {
		h := billing.Share{Account: a.ID, Commission: a.Commission}
		if h.Pays() && (!d.free || d.marked && d.applies(RulePrice)) {
			table := a.RateTable
			if d.is(incoming) {
				table = d.did.ResellerPrices().RateTable
			}
			p, ok := s.sellingPrice(d.is(incoming), a, table, d.resale(), d.at)
			if (!ok || p.Ambiguous) && d.applies(RuleFunds) {
				d.refuse(core.NoRate, "rate table %q of reseller %q has no rate for %q", table, a.ID, d.destination().Routed())
			}
			h.Rate, h.Prefix, h.Area = p.Rate, p.Prefix, p.Area
		}
		d.resellers = append(d.resellers, h)
	}
}

// sharesOfRejection returns the shares for the CDR of a rejected call. They hold no price, and let each reseller above the
// customer find the CDR.
func (s *State) sharesOfRejection(customer *ledger.Account) (shares []billing.Share) {
	if customer == nil || !s.env.Since(core.LevelRejectedResellers) {
		return nil
	}
	for a := range s.ledger.ResellersOf(customer) {
		shares = append(shares, billing.Share{Account: a.ID, Commission: a.Commission})
	}
	return shares
}

// revenue returns what the switch's operator earns per minute on a call of the expected length, after commissions.
// Routing compares a gateway's cost with this price. Time paid from a package is valued at the normal price in the rate
// table, because the discount on a package is intentional.
func (d *decision) revenue(expected time.Duration) billing.Price {
	perMinute := func(r billing.Rate) billing.Amount { return billing.Amount(route.PerMinute(r, expected)) }
	fee := perMinute(d.price.Rate)
	revenue, _, _ := billing.Margin(fee, billing.Resell(fee, d.resellers, func(i int) billing.Amount { return perMinute(d.resellers[i].Rate) }), "")
	return billing.Price(revenue)
}

// reservingRate returns the rate used to reserve money. Until the call is answered it is not known which of the rate's
// prices will apply, so the highest is used.
func (c *Call) reservingRate(r billing.Rate) billing.Rate {
	if c.Answered == 0 {
		return r.Ceiling(longestSetUp)
	}
	return r
}

// limitByResellers shortens a call's next grant of talk time to what all of its resellers can pay for. If a reseller
// cannot pay for any more time, its ID is returned too. The call may still be in setup.
func (s *charger) limitByResellers(c *Call, next billing.Quota) (_ billing.Quota, short string) {
	for _, h := range c.Resellers {
		if !h.Pays() {
			continue
		}
		a := s.ledger.FindAccount(h.Account)
		free, limited := s.ledger.Spendable(a)
		others := len(s.calls.ix.paidBy[h.Account])
		if _, live := s.calls.ix.paidBy[h.Account][c.ID]; live {
			others--
		}
		now := billing.Quota{Granted: c.Granted, Reserved: h.Reserved}
		its, ok := now.Next(c.reservingRate(h.Rate), billing.BeforeTax(h.TaxRate, h.Reserved, free), limited, uint32(others), c.MaxLength)
		switch {
		case !ok, h.TaxRate.Gross(its.Reserved) >= billing.MaxAmount-a.Balance.Reserved:
			return billing.Quota{}, h.Account
		case its.Granted < next.Granted:
			next = c.cut(next, its.Granted)
			next.Last = its.Last
		case its.Granted == next.Granted:
			next.Last = next.Last || its.Last
		}
	}
	return next, ""
}

// reserveResellers makes each reseller reserve enough money for the talk time granted to a call. A reseller can be short
// of money only for an emergency call. In that case its whole available balance is reserved.
func (s *charger) reserveResellers(tx *core.Tx, c *Call) {
	talk := c.Granted
	if c.Emergency() {
		talk = min(talk, billing.LongestQuota)
	}
	c.Resellers = slices.Clone(c.Resellers)
	for i := range c.Resellers {
		h := &c.Resellers[i]
		if !h.Pays() {
			continue
		}
		a := s.ledger.EditAccount(tx, h.Account)
		s.ledger.Release(tx, a, h.TaxRate.Gross(h.Reserved))
		room := billing.MaxAmount - a.Balance.Reserved
		if !a.Balance.Overdraft {
			room = min(room, a.Balance.Available())
		}
		h.Reserved = min(c.reservingRate(h.Rate).Cost(talk), h.TaxRate.Net(room))
		s.ledger.Reserve(tx, a, h.TaxRate.Gross(h.Reserved))
	}
}

// answerResellers updates the resellers' rates and reservations when a call is answered. A rate lists its time-of-day
// price changes as offsets from the start of the call. This function converts them to offsets from the answer time.
func (s *charger) answerResellers(tx *core.Tx, c *Call) {
	if slices.ContainsFunc(c.Resellers, func(h billing.Share) bool { return len(h.Rate.Changes) > 0 }) {
		c.Resellers = billing.SharesSince(c.Resellers, c.Answered.Sub(c.Started))
		s.reserveResellers(tx, c)
		s.markLast(tx, c, c.LastGrant && c.Granted >= c.MaxLength)
	}
}

// payers yields each account in which a call has reserved money, and the reserved amount including tax.
func (c *Call) payers(yield func(account string, reserved billing.Amount) bool) {
	if !yield(c.Account, c.TaxRate.Gross(c.Reserved)) {
		return
	}
	for i := range c.Resellers {
		if h := &c.Resellers[i]; h.Pays() && !yield(h.Account, h.TaxRate.Gross(h.Reserved)) {
			return
		}
	}
}
