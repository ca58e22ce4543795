package calls

import (
	"cmp"
	"slices"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
)

// Involves reports whether an account is the customer, an agent or the carrier of a call.
func (r *CDR) Involves(account string) bool {
	_, _, agent := r.Margin(account)
	return agent || r.Account == account || r.Vendor == account
}

// Margin returns an agent's revenue and cost for a call, before tax, and whether the agent was involved in it.
// Commissions that a reseller paid out are deducted from its revenue.
func (r *CDR) Margin(agent string) (revenue, cost billing.Amount, involved bool) {
	revenue = r.Fee
	for i := range r.Agents {
		switch h := &r.Agents[i]; {
		case h.Account == agent && h.Pays():
			return revenue, h.Fee, true
		case h.Account == agent:
			return h.Earned, 0, true
		case h.Pays():
			revenue = h.Fee
		default:
			revenue -= h.Earned
		}
	}
	return revenue, 0, false
}

// Revenue returns the revenue of the switch's operator for a call, before tax. This is the fee of the topmost reseller,
// or of the customer if there is no reseller, minus the commissions paid on that fee.
func (r *CDR) Revenue() billing.Amount {
	revenue, _, _ := r.Margin("")
	return revenue
}

// Buyer returns the account to which an agent sold the call. If agent is "", it returns the account that bought the
// call directly from the switch's operator.
func (r *CDR) Buyer(agent string) string {
	buyer := r.Account
	for i := 0; i < len(r.Agents) && r.Agents[i].Account != agent; i++ {
		if r.Agents[i].Pays() {
			buyer = r.Agents[i].Account
		}
	}
	return buyer
}

// checkAgents prices a call for each agent above the customer's account. It rejects the call if a reseller among them
// is locked, has expired, may not call the number, or has reached its limit on concurrent calls or calls per second.
func (s *admission) checkAgents(d *decision, _ *StartCall) {
	if d.account.Agent == "" || d.free {
		return
	}
	if s.priceAgents(d, s.env.Now); d.flags&FlagEmergency != 0 {
		return
	}
	for a := range s.ledger.AgentsOf(d.account) {
		_, counted := s.calls.ix.paidBy[a.ID][d.call]
		switch live := len(s.calls.ix.paidBy[a.ID]); {
		case !a.Resells():
		case a.Locked:
			d.refuse(core.Locked, "agent %q is locked", a.ID)
		case a.Expired(s.env.Now):
			d.refuse(core.Expired, "agent %q expired", a.ID)
		case !number.Permitted(a.AllowCallee, a.BlockCallee, d.callee), !number.Permitted(a.AllowCallee, a.BlockCallee, d.routed()):
			d.refuse(core.CalleeForbidden, "callee %q by agent %q", d.callee, a.ID)
		case s.beyond(&a.Rights, d) != "":
			d.refuse(core.CalleeForbidden, "callee %q %s, by agent %q", d.callee, s.beyond(&a.Rights, d), a.ID)
		case a.MaxCalls > 0 && live >= int(a.MaxCalls) && !counted:
			d.refuse(core.AccountLimit, "agent %q: %d calls", a.ID, live)
		case a.MaxCPS > 0 && !counted && a.NextCall(s.env.Now).Calls > a.MaxCPS:
			d.refuse(core.CPSLimit, "agent %q: %d calls a second", a.ID, a.MaxCPS)
		}
	}
}

// countStart counts a new call toward the calls-per-second limits of its customer and resellers.
func (s *cashier) countStart(tx *core.Tx, c *Call) {
	for payer := range c.payers {
		a := s.ledger.EditAccount(tx, payer)
		w := a.NextCall(s.env.Now)
		a.SecondWindow, a.SecondCalls = w.Start, w.Calls
	}
}

// longestCall returns the maximum call duration that the system, the account and its resellers allow.
func (s *admission) longestCall(a *ledger.Account) time.Duration {
	longest := s.env.Params.MaxCallTime
	if !s.env.Params.LimitAccounts {
		return longest
	}
	for above := range s.ledger.AgentsOf(a) {
		if above.Resells() {
			longest = min(longest, cmp.Or(above.MaxDuration, longest))
		}
	}
	return min(longest, cmp.Or(a.MaxDuration, longest))
}

// priceAgents determines each agent's rate or commission for a call at the given time. It rejects the call with NoRate
// if a reseller has no rate, except for emergency calls.
func (s *admission) priceAgents(d *decision, at core.Time) {
	for a := range s.ledger.AgentsOf(d.account) {
		h := billing.Share{Account: a.ID, Commission: a.Commission}
		if h.Pays() {
			p, ok := s.ledger.SellingPrice(a, a.RateTable, d.routed(), at)
			if (!ok || !s.plainPrice(p.Table, d.routed(), p.Prefix)) && d.flags&FlagEmergency == 0 {
				d.refuse(core.NoRate, "rate table %q of agent %q has no rate for %q", a.RateTable, a.ID, d.routed())
			}
			h.Rate, h.TaxRate = p.Rate, s.cashier.taxRate(a, d.callee)
		}
		d.agents = append(d.agents, h)
	}
}

// houseRate returns the rate that the switch's operator earns on a call: the rate of the topmost reseller, or the
// customer's rate if there is no reseller. A routing gateway's cost must be compared with this rate.
func (d *decision) houseRate() billing.Rate {
	for _, h := range slices.Backward(d.agents) {
		if h.Pays() {
			return h.Rate
		}
	}
	return d.price.Rate
}

// reservingRate returns the rate used to reserve money. Until the call is answered it is not known which of the rate's
// prices will apply, so the highest is used.
func (c *Call) reservingRate(r billing.Rate) billing.Rate {
	if c.Answered == 0 {
		return r.Ceiling(longestSetUp)
	}
	return r
}

// limitByAgents reduces a call's next quota to what every reseller can pay. If a reseller cannot pay for any more talk
// time, its ID is returned in short. The call does not have to be live yet.
func (s *cashier) limitByAgents(c *Call, next billing.Quota) (_ billing.Quota, short string) {
	for _, h := range c.Agents {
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
			cover := billing.Cover{Prepaid: min(next.Prepaid, its.Granted), Rate: c.reservingRate(c.Rate)}
			next = billing.Quota{Granted: its.Granted, Prepaid: cover.Prepaid, Reserved: min(cover.Cost(its.Granted), next.Reserved), Last: its.Last}
		case its.Granted == next.Granted:
			next.Last = next.Last || its.Last
		}
	}
	return next, ""
}

// reserveAgents adjusts the resellers' reservations to cover the talk time granted to a call. Only an emergency call is
// granted more than the resellers can pay; it reserves whatever is available.
func (s *cashier) reserveAgents(tx *core.Tx, c *Call) {
	talk := c.Granted
	if c.Flags&FlagEmergency != 0 {
		talk = min(talk, billing.LongestQuota)
	}
	c.Agents = slices.Clone(c.Agents)
	for i := range c.Agents {
		h := &c.Agents[i]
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

// answerAgents updates the resellers' rates when a call is answered, so that their price changes are measured from the
// answer, and adjusts their reservations. answerAtHours does the same for the customer.
func (s *cashier) answerAgents(tx *core.Tx, c *Call) {
	if slices.ContainsFunc(c.Agents, func(h billing.Share) bool { return len(h.Rate.Changes) > 0 }) {
		c.Agents = billing.SharesSince(c.Agents, c.Answered.Sub(c.Started))
		s.reserveAgents(tx, c)
		s.markLast(tx, c, c.LastGrant && c.Granted >= c.MaxLength)
	}
}

// payers yields each account in which a call has reserved money, and the reserved amount including tax.
func (c *Call) payers(yield func(account string, reserved billing.Amount) bool) {
	if !yield(c.Account, c.TaxRate.Gross(c.Reserved)) {
		return
	}
	for i := range c.Agents {
		if h := &c.Agents[i]; h.Pays() && !yield(h.Account, h.TaxRate.Gross(h.Reserved)) {
			return
		}
	}
}
