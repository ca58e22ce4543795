package calls

import (
	"cmp"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/route"
)

// Every call has one customer that pays. For an incoming call to a DID, that is the DID's customer (RULES.md, DIDs).
// If more than one price applies, the switch sends an INVITE to itself, as it does when a phone forwards a call. Such a
// route is called a hop, and it starts a second call. There are three kinds of hop:
//
//   - A customer dials a DID. The caller pays for the first call, and the second call is the DID's incoming call.
//   - A DID is forwarded to another number. The second call is an outgoing call of the DID's customer.
//   - A DID with a fallback sends its call to a phone or menu. The second call is free.

// findDID decides whether the callee is a DID. If a carrier has delivered the call, the DID's customer becomes the payer.
func (s *admission) findDID(d *decision, b *StartCall) {
	callee := d.numbers.Callee.Number
	n := s.dids.Find(callee)
	switch {
	case n == nil && d.account.Type == ledger.Client:
	case d.account.Type == ledger.Client && (d.flags&FlagEmergency != 0 || d.throughGateway() || s.inside(d)):
	case n == nil || d.flags&FlagEmergency != 0:
		d.refuse(core.Unallocated, "%q is not a DID, and the carrier's gateway %q can call only DIDs", callee, d.ingress.ID)
	case n.Account == "":
		if d.account.Type != ledger.Client || d.dialledDID || d.numbers.Callee.Phone == "" && !d.access.Found {
			d.refuse(core.Unallocated, "DID %s is not assigned to a customer", callee)
		}
	case d.dialledDID || d.dial == nil && !d.redirected && (d.ingress.DeliversDIDs || b.Over != ""):
		d.did, d.callee, d.account, d.access = n, callee, s.ledger.FindAccount(n.Account), Access{}
		d.numbers.Callee.Steering = ""
		d.port(Porting{})
		s.checkDID(d)
	default:
		d.toDID, d.access = true, Access{}
		d.port(Porting{}) // a routing number must not change the price
	}
}

// checkDID rejects an incoming call that the DID or its customer cannot take.
func (s *admission) checkDID(d *decision) {
	switch n, debtor := d.did, s.dids.Debtor(d.did); {
	case d.account.Locked || d.account.Overdue || d.account.Expired(s.env.Now):
		d.refuse(core.Locked, "account %q is locked, has an overdue invoice or has expired", n.Account)
	case debtor != "":
		d.refuse(core.NoMoney, "DID %s is suspended until account %q has paid its arrears", d.callee, debtor)
	case n.MaxCalls > 0 && s.calls.ix.dids[n.Number] >= int(n.MaxCalls):
		d.refuse(core.CalleeBusy, "DID %s is at its limit of %d concurrent calls", d.callee, n.MaxCalls)
	}
}

// hideAccount changes the rejection of an incoming call, so that the caller learns nothing about the callee's account.
func (d *decision) hideAccount() {
	if d.did != nil && slices.Contains([]core.Code{core.NoMoney, core.DailySpend, core.Locked, core.Expired, core.NoRate}, d.code) {
		d.code = core.CalleeOffline
	}
}

func (d *decision) didID() string {
	if d.did == nil {
		return ""
	}
	return d.did.Number
}

// withheld reports whether the customer who pays for the call must not see the caller's number.
func (d *decision) withheld(b *StartCall) bool {
	return d.transfersWithheld || b.Identity.Private && (d.did != nil || b.Forwarded != core.CallID{})
}

// incomingPrice returns the price of a call to a DID in one of the DID's rate tables. Without a table, the call is free.
func (s *domains) incomingPrice(table string, q rates.Query, at core.Time) (rates.Priced, bool) {
	if table == "" {
		return rates.Priced{}, true
	}
	return s.rates.PriceAt(table, q, at)
}

// sellingPrice returns what an account pays for a call. Subscriptions and free time apply only to outgoing calls.
func (s *domains) sellingPrice(incoming bool, a *ledger.Account, table string, q rates.Query, at core.Time) (rates.Priced, bool) {
	if incoming {
		return s.incomingPrice(table, q, at)
	}
	return s.ledger.SellingPrice(a, table, q, at)
}

// routeDID makes the DID's target and its fallback the routes of an incoming call.
func (s *admission) routeDID(d *decision) {
	n, alone := d.did, d.did.Fallback == dids.Target{}
	for i, t := range [...]dids.Target{n.Target, n.Fallback} {
		first := len(d.routes)
		if i == 0 && t == (dids.Target{}) {
			t.Phone = d.callee
		}
		switch {
		case !s.dids.Usable(n.Account, t):
		case t.Gateway != "":
			s.routeToTrunk(d, s.directory.FindRoutingGateway(t.Gateway))
		case alone && t.Forward == "":
			s.routeLocally(d, t)
		default: // a phone rings all its contacts at once, so it cannot share a route plan with another target
			d.routes = append(d.routes, d.hop(cmp.Or(t.Forward, t.Phone, t.Menu), t.Forward == ""))
		}
		if i == 0 && !alone && len(d.routes) > first {
			d.routes[0].Egress = d.routes[0].WithFallback(n.FallbackAfter)
		}
	}
	if len(d.routes) == 0 && d.code == core.OK {
		d.refuse(core.CalleeOffline, "DID %s has no target that can take the call%s", d.callee, reasons(d.skipped))
	}
	if d.dialledDID || n.Supplier == "" { // the supplier earns only for the calls that arrive from outside
		return
	}
	cost, priced := s.incomingPrice(n.Cost.RateTable, d.query(""), s.env.Now)
	for i := range d.routes {
		if d.routes[i].Vendor = n.Supplier; priced {
			d.routes[i].setCost(&cost)
		}
	}
}

// hop returns a route on which the switch calls itself on behalf of the dialled DID.
func (d *decision) hop(callee string, local bool) Candidate {
	return Candidate{Egress: directory.Hop(core.DIDPrefix + d.numbers.Callee.Number), Caller: d.caller, Callee: callee, Local: local}
}

// routeToTrunk adds a routing gateway to the routes of an incoming call, unless its limits or number rules forbid the
// call. The gateway's own account is not paid.
func (s *admission) routeToTrunk(d *decision, g *directory.RoutingGateway) {
	w, out := s.routingFor(d), s.directory.OutletOf(g.ID)
	why := w.unavailable(g, w.timeRule(g))
	if why == route.Usable {
		_, why = w.refuseNumbers(g, &out)
	}
	if w.barred.Code != core.OK { // a blocked caller must not reach the fallback either
		d.code, d.detail = w.barred.Code, w.barred.Detail
	}
	if why != route.Usable {
		d.skipped = append(d.skipped, Skip{Gateway: g.ID, Reason: why.String()})
		return
	}
	w.chosen = append(w.chosen, choice{gateway: g, outlet: &out, quote: new(quote)})
	k := w.candidates([]route.Candidate{{}})[0]
	k.Egress, k.Signing = new(*k.Egress), nil
	k.Vendor = ""
	d.routes = append(d.routes, k)
}

// routeLocally sends a call to a phone or an access number.
func (s *admission) routeLocally(d *decision, t dids.Target) {
	if t.Phone != "" {
		s.findPhone(d, s.directory.FindPhone(t.Phone))
	} else if s.findService(d); d.code == core.OK {
		d.routes[0].Callee = t.Menu
	}
}

// findHop starts the decision about the second call of a hop. c is the first call, and k is its hop.
func (s *admission) findHop(d *decision, b *StartCall, c *Call, k *Candidate) {
	dialled := strings.TrimPrefix(k.Gateway, core.DIDPrefix)
	n := s.dids.Find(dialled)
	if n == nil || n.Account == "" || c.DID != "" && n.Account != c.Account {
		d.refuse(core.Unallocated, "DID %s has been released", dialled)
		return
	}
	d.account, d.ingress = s.ledger.FindAccount(n.Account), &directory.MappingGateway{ID: k.Gateway, Account: n.Account}
	s.follow(d, c)
	d.caller, d.callee, d.rawCallee, d.forwarders = c.Caller, dialled, dialled, append([]string{}, c.Forwarders...)
	if k.Local {
		d.flags |= FlagUncounted // the first call has been counted
		d.dialledDID = c.DID == ""
	} else {
		d.callee, d.rawCallee, d.forwarder, d.forwarders = k.Callee, k.Callee, dialled, append(d.forwarders, dialled)
	}
	d.numbers.Caller, d.numbers.Callee = number.Received(d.caller), number.Received(d.callee)
	d.numbers.Caller.Show(c.givenCaller())
	d.addShownCallers(b)
	if s.checkChain(d, c); !k.Local || d.dialledDID {
		return
	}
	d.delivered, d.free, d.maxLength = true, true, c.MaxLength
	for _, t := range [...]dids.Target{n.Target, n.Fallback} {
		if d.code == core.OK && d.routes == nil && cmp.Or(t.Phone, t.Menu) == k.Callee && s.dids.Usable(n.Account, t) {
			s.routeLocally(d, t)
		}
	}
	if d.code == core.OK && d.routes == nil {
		d.refuse(core.NoRoute, "the target of DID %s has been changed", dialled)
	}
	d.run(b, s.checkIdentity, s.findMoney)
}

// repriceDID applies the current prices to an incoming call that has just been answered. It reports whether the price
// of the customer or of a reseller has changed. If the DID has a new customer or supplier, the old prices stay.
func (s *cashier) repriceDID(c *Call) (changed bool) {
	n := s.dids.Find(c.Callee)
	if n == nil || n.Account != c.Account {
		return false
	}
	if p, ok := s.incomingPrice(n.Cost.RateTable, c.query(c.Callee), c.Answered); ok && c.candidate().Vendor == n.Supplier {
		c.Candidates = slices.Clone(c.Candidates)
		p.Rate = p.Rate.Since(c.Started.Sub(c.Answered))
		c.candidate().setCost(&p)
	}
	if p, ok := s.incomingPrice(n.RateTable, c.query(c.Callee), c.Answered); ok {
		changed = !p.Rate.Equal(c.Rate)
		c.Rate, c.RateTable, c.RateVer, c.RatePrefix, c.RatePeriod, c.Area = p.Rate, p.Table, p.Version, p.Prefix, p.Period, p.Area
	}
	p, ok := s.incomingPrice(n.ResellerPrices().RateTable, c.query(c.Callee), c.Answered)
	for i, h := range c.Agents {
		if ok && h.Pays() && !p.Rate.Equal(h.Rate) {
			c.Agents, changed = slices.Clone(c.Agents), true
			c.Agents[i].Rate, c.Agents[i].Prefix, c.Agents[i].Area = p.Rate, p.Prefix, p.Area
		}
	}
	return changed
}

// ownIngress returns the call's mapping gateway or phone if it belongs to the paying customer, and otherwise "".
func (c *Call) ownIngress() string {
	if c.DID != "" || strings.HasPrefix(c.Ingress, core.DIDPrefix) {
		return ""
	}
	return c.Ingress
}
