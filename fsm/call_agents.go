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

// Share is the part that one agent has in a call, on the terms of the call's start. Lists
// of shares begin with the customer's own agent and are replaced, never written to.
type Share struct {
	Account    string
	Commission billing.Percent // 0: it is a reseller, and pays by Rate
	Rate       billing.Rate
	TaxRate    billing.Percent
	Reserved   billing.Amount // before tax
	Fee        billing.Amount // in a CDR: what the reseller has paid, before tax
	Earned     billing.Amount // in a CDR: the commission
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

// sellerAmong returns the first reseller; empty: there is none, and the house sells.
func sellerAmong(shares []Share) string {
	for i := range shares {
		if shares[i].pays() {
			return shares[i].Account
		}
	}
	return ""
}

// Involves reports whether an account is the client, an agent or the vendor of a call.
func (r *CDR) Involves(account string) bool {
	_, _, agent := r.Margin(account)
	return agent || r.Account == account || r.Vendor == account
}

// Margin returns what a call has brought an agent and what it has cost it, before tax.
// Commissions that a reseller has paid out are taken off its revenue.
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

// Revenue returns what a call has brought the house, before tax: the fee of the highest
// reseller, or else the client's, less the commissions on it.
func (r *CDR) Revenue() billing.Amount {
	revenue, _, _ := r.Margin("")
	return revenue
}

// Buyer returns the account that a call was sold to by an agent, or with "" by the house.
func (r *CDR) Buyer(agent string) string {
	buyer := r.Account
	for i := 0; i < len(r.Agents) && r.Agents[i].Account != agent; i++ {
		if r.Agents[i].pays() {
			buyer = r.Agents[i].Account
		}
	}
	return buyer
}

// checkAgents refuses a call that one of the resellers above its account could not make itself.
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

// countStart counts a new call against the calls a second of its payers.
func (s *State) countStart(c *Call) {
	for payer := range c.payers {
		a := s.accounts.edit(payer)
		w := a.nextCall(s.now)
		a.SecondWindow, a.SecondCalls = w.start, w.calls
	}
}

// longestCall returns how long the system, an account and its resellers let a call last.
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

// priceAgents finds the terms of each agent for a call at a time.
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

// houseRate returns the rate at which the house sells a call, which is what a gateway's
// cost has to be compared with.
func (d *decision) houseRate() billing.Rate {
	for _, h := range slices.Backward(d.agents) {
		if h.pays() {
			return h.Rate
		}
	}
	return d.price.rate
}

// reservingRate returns the rate that money is reserved by. Until a call is answered
// nobody knows which of its prices will apply.
func (c *Call) reservingRate(r billing.Rate) billing.Rate {
	if c.Answered == 0 {
		return r.Ceiling(longestSetUp)
	}
	return r
}

// limitByAgents cuts the next quota of a call down to what every reseller can pay, or
// names one that can pay for nothing more. The call need not be live yet.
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

// reserveAgents makes the resellers' reservations those for the talk time that a call is
// granted. Only an emergency call is granted more than they can pay: it takes what there is.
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

// answerAgents does for resellers what answerAtHours does for the client.
func (s *State) answerAgents(c *Call) {
	if slices.ContainsFunc(c.Agents, func(h Share) bool { return len(h.Rate.Changes) > 0 }) {
		c.Agents = sharesSince(c.Agents, c.Answered.Sub(c.Started))
		s.reserveAgents(c)
		s.markLast(c, c.LastGrant && c.Granted >= c.MaxLength)
	}
}

// sharesSince lets the changes of the resellers' prices count from a later time.
func sharesSince(shares []Share, passed time.Duration) []Share {
	shares = slices.Clone(shares)
	for i := range shares {
		shares[i].Rate = shares[i].Rate.Since(passed)
	}
	return shares
}

// payers yields the accounts that a call has reserved money of, and how much with tax.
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

// fundedBranch tells the customers whose calls may have waited for a reseller's money.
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
