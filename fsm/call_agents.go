package fsm

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/number"
)

// Share is one agent's part in a call, on the terms in effect when the call started. A slice of shares starts with the
// customer's own agent. Such slices are replaced, never modified in place.
type Share struct {
	Account    string
	Commission billing.Percent // 0: the agent is a reseller and pays according to Rate
	Rate       billing.Rate
	TaxRate    billing.Percent
	Reserved   billing.Amount // before tax
	Fee        billing.Amount // CDRs only: what the reseller paid, before tax
	Earned     billing.Amount // CDRs only: the commission earned
}

func (h *Share) pays() bool { return h.Commission == 0 }

func (h *Share) fields(c *wire.Codec) {
	name(c, &h.Account)
	percent(c, &h.Commission)
	rate(c, &h.Rate)
	wire.Slice(c, &h.Rate.Changes, billing.MaxChanges, priceChange)
	percent(c, &h.TaxRate)
	wire.Int(c, &h.Reserved)
	wire.Int(c, &h.Fee)
	wire.Int(c, &h.Earned)
	c.Extra().End()
}

// sellerAmong returns the first reseller in shares, or "" if there is none and the house is the seller.
func sellerAmong(shares []Share) string {
	for i := range shares {
		if shares[i].pays() {
			return shares[i].Account
		}
	}
	return ""
}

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
		case h.Account == agent && h.pays():
			return revenue, h.Fee, true
		case h.Account == agent:
			return h.Earned, 0, true
		case h.pays():
			revenue = h.Fee
		default:
			revenue -= h.Earned
		}
	}
	return revenue, 0, false
}

// Revenue returns the house's revenue for a call, before tax. This is the fee of the topmost reseller, or of the
// customer if there is no reseller, minus the commissions paid on that fee.
func (r *CDR) Revenue() billing.Amount {
	revenue, _, _ := r.Margin("")
	return revenue
}

// Buyer returns the account to which an agent sold the call. If agent is "", it returns the account that bought from
// the house.
func (r *CDR) Buyer(agent string) string {
	buyer := r.Account
	for i := 0; i < len(r.Agents) && r.Agents[i].Account != agent; i++ {
		if r.Agents[i].pays() {
			buyer = r.Agents[i].Account
		}
	}
	return buyer
}

// checkAgents prices a call for each agent above its account, and rejects the call if one of the resellers could not
// make it itself.
func (s *State) checkAgents(d *decision, _ *StartCall) {
	if d.account.Agent == "" || d.free {
		return
	}
	if s.priceAgents(d, s.now); d.flags&FlagEmergency != 0 {
		return
	}
	for a := range s.agentsOf(d.account) {
		_, counted := s.ix.paidBy[a.ID][d.call]
		switch live := len(s.ix.paidBy[a.ID]); {
		case !a.Resells():
		case a.Locked:
			d.refuse(Locked, "agent %q is locked", a.ID)
		case a.expired(s.now):
			d.refuse(Expired, "agent %q expired", a.ID)
		case !number.Permitted(a.AllowCallee, a.BlockCallee, d.callee), !number.Permitted(a.AllowCallee, a.BlockCallee, d.routed()):
			d.refuse(CalleeForbidden, "callee %q by agent %q", d.callee, a.ID)
		case s.beyond(&a.Rights, d) != "":
			d.refuse(CalleeForbidden, "callee %q %s, by agent %q", d.callee, s.beyond(&a.Rights, d), a.ID)
		case a.MaxCalls > 0 && live >= int(a.MaxCalls) && !counted:
			d.refuse(AccountLimit, "agent %q: %d calls", a.ID, live)
		case a.MaxCPS > 0 && !counted && a.nextCall(s.now).calls > a.MaxCPS:
			d.refuse(CPSLimit, "agent %q: %d calls a second", a.ID, a.MaxCPS)
		}
	}
}

// countStart counts a new call toward the calls-per-second limits of its customer and resellers.
func (s *State) countStart(c *Call) {
	for payer := range c.payers {
		a := s.accounts.edit(payer)
		w := a.nextCall(s.now)
		a.SecondWindow, a.SecondCalls = w.start, w.calls
	}
}

// longestCall returns the maximum call duration that the system, the account and its resellers allow.
func (s *State) longestCall(a *Account) time.Duration {
	longest := s.set.MaxCallTime
	if !s.set.LimitAccounts {
		return longest
	}
	for above := range s.agentsOf(a) {
		if above.Resells() {
			longest = min(longest, cmp.Or(above.MaxDuration, longest))
		}
	}
	return min(longest, cmp.Or(a.MaxDuration, longest))
}

// priceAgents determines each agent's rate or commission for a call at the given time. It rejects the call with NoRate
// if a reseller has no rate, except for emergency calls.
func (s *State) priceAgents(d *decision, at Time) {
	for a := range s.agentsOf(d.account) {
		h := Share{Account: a.ID, Commission: a.Commission}
		if h.pays() {
			p, ok := s.sellingPrice(a, a.RateTable, d.routed(), at)
			if (!ok || !s.plainPrice(p.table, d.routed(), p.prefix)) && d.flags&FlagEmergency == 0 {
				d.refuse(NoRate, "rate table %q of agent %q has no rate for %q", a.RateTable, a.ID, d.routed())
			}
			h.Rate, h.TaxRate = p.rate, s.taxRate(a, d.callee)
		}
		d.agents = append(d.agents, h)
	}
}

// houseRate returns the rate at which the house sells a call. A routing gateway's cost must be compared with this rate.
func (d *decision) houseRate() billing.Rate {
	for _, h := range slices.Backward(d.agents) {
		if h.pays() {
			return h.Rate
		}
	}
	return d.price.rate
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
func (s *State) limitByAgents(c *Call, next quota) (_ quota, short string) {
	for _, h := range c.Agents {
		if !h.pays() {
			continue
		}
		a := s.accounts.get(h.Account)
		free, limited := s.spendable(a)
		others := len(s.ix.paidBy[h.Account])
		if _, live := s.ix.paidBy[h.Account][c.ID]; live {
			others--
		}
		now := quota{granted: c.Granted, reserved: h.Reserved}
		its, ok := now.next(c.reservingRate(h.Rate), beforeTax(h.TaxRate, h.Reserved, free), limited, uint32(others), c.MaxLength)
		switch {
		case !ok, h.TaxRate.Gross(its.reserved) >= billing.MaxAmount-a.Balance.Reserved:
			return quota{}, h.Account
		case its.granted < next.granted:
			cover := billing.Cover{Prepaid: min(next.prepaid, its.granted), Rate: c.reservingRate(c.Rate)}
			next = quota{granted: its.granted, prepaid: cover.Prepaid, reserved: min(cover.Cost(its.granted), next.reserved), last: its.last}
		case its.granted == next.granted:
			next.last = next.last || its.last
		}
	}
	return next, ""
}

// reserveAgents adjusts the resellers' reservations to cover the talk time granted to a call. Only an emergency call is
// granted more than the resellers can pay; it reserves whatever is available.
func (s *State) reserveAgents(c *Call) {
	talk := c.Granted
	if c.Flags&FlagEmergency != 0 {
		talk = min(talk, longestQuota)
	}
	c.Agents = slices.Clone(c.Agents)
	for i := range c.Agents {
		h := &c.Agents[i]
		if !h.pays() {
			continue
		}
		a := s.accounts.edit(h.Account)
		s.release(a, h.TaxRate.Gross(h.Reserved))
		room := billing.MaxAmount - a.Balance.Reserved
		if !a.Balance.Overdraft {
			room = min(room, a.Balance.Available())
		}
		h.Reserved = min(c.reservingRate(h.Rate).Cost(talk), h.TaxRate.Net(room))
		s.setAside(a, h.TaxRate.Gross(h.Reserved))
	}
}

// answerAgents does for the resellers what answerAtHours does for the customer: it makes price changes count from the
// answer and adjusts the reservations.
func (s *State) answerAgents(c *Call) {
	if slices.ContainsFunc(c.Agents, func(h Share) bool { return len(h.Rate.Changes) > 0 }) {
		c.Agents = sharesSince(c.Agents, c.Answered.Sub(c.Started))
		s.reserveAgents(c)
		s.markLast(c, c.LastGrant && c.Granted >= c.MaxLength)
	}
}

// sharesSince returns a copy of shares whose price changes are measured from a point that is later by passed.
func sharesSince(shares []Share, passed time.Duration) []Share {
	shares = slices.Clone(shares)
	for i := range shares {
		shares[i].Rate = shares[i].Rate.Since(passed)
	}
	return shares
}

// payers yields each account in which a call has reserved money, and the reserved amount including tax.
func (c *Call) payers(yield func(account string, reserved billing.Amount) bool) {
	if !yield(c.Account, c.TaxRate.Gross(c.Reserved)) {
		return
	}
	for i := range c.Agents {
		if h := &c.Agents[i]; h.pays() && !yield(h.Account, h.TaxRate.Gross(h.Reserved)) {
			return
		}
	}
}

// fundedBranch emits EventAccountFunded for each customer whose calls may have been limited by the reseller's lack of
// money.
func (s *State) fundedBranch(agent string) {
	for _, customer := range slices.Sorted(maps.Keys(s.ix.starved[agent])) {
		for id := range s.ix.starved[agent][customer] {
			if c := s.calls.get(id); c.Granted < c.MaxLength {
				s.event(Event{Kind: EventAccountFunded, ID: customer})
				break
			}
		}
	}
}
