package calls

import (
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/fsm/rates"
)

// checkEntry rejects a callee that is barred by the device through which the caller has entered the switch.
// Allow lists do not apply, because the gateway of an access carrier often allows only the access number.
func (s *admission) checkEntry(d *decision) {
	if d.entry == "" || d.is(incoming) {
		return
	}
	n := &d.numbers
	bars := func(r *directory.NumberRules) bool {
		return s.barsCallee(r.CalleeBlack, d) || s.beyond(&lists.Rights{DenyTypes: r.Rights.DenyTypes}, d) != "" ||
			n.Callee.Denied(r.AllowCallee, r.DenyCallee) || n.Routing.Denied(r.AllowCallee, r.DenyCallee)
	}
	if g, _ := s.directory.Device(d.entry); g != nil {
		if timed := s.directory.TimeRule(g.TimeRules); bars(&g.Rules) || timed != nil && bars(&timed.Rules) {
			d.refuse(core.CalleeForbidden, "callee %q%s is blocked by the gateway through which the caller has come", n.Callee.Number, d.ported)
		}
	}
}

// checkGatewayBlacklists applies the black lists of all mapping gateways of the payer, in two cases. If no device of the
// payer dials, the callee lists apply. If the payer has a reseller, which can add devices without any lists, the callee and
// caller lists apply to every device.
func (s *admission) checkGatewayBlacklists(d *decision) {
	a, n := d.account, &d.numbers
	if d.device != nil && a.Reseller == "" || d.is(incoming) {
		return
	}
	var caller, callee, resold bool
	for l := range s.directory.GatewayBlacklists(a.ID) {
		caller, callee = caller || s.lists.Bars(l.Caller, &n.Caller), callee || s.barsCallee(l.Callee, d)
	}
	if !caller && !callee {
		return
	}
	for above := range s.ledger.ResellersOf(a) {
		resold = resold || above.Resells()
	}
	switch {
	case callee && (resold || d.device == nil):
		d.refuse(core.CalleeForbidden, "callee %q%s is on the black list of a gateway of account %q", n.Callee.Number, d.ported, a.ID)
	case caller && resold && d.device != nil:
		d.refuse(core.CallerForbidden, "caller %q is on the black list of a gateway of account %q", n.Caller.Received, a.ID)
	}
}

// barsCallee reports whether the callee or its routing number is on a black list.
func (s *admission) barsCallee(list string, d *decision) bool {
	return s.lists.Bars(list, &d.numbers.Callee) || d.flags&FlagWhite == 0 && s.lists.Bars(list, &d.numbers.Routing)
}

// eachPolicy calls f with every call policy that applies to the call, and with the kind and ID of the policy's owner.
func (s *admission) eachPolicy(d *decision, f func(p *lists.Policy, kind, id string)) {
	of := func(a *ledger.Account, kind string) {
		f(&a.Policy, kind, a.ID)
		for _, l := range a.Layers {
			if len(l.AllowCallee)+len(l.BlockCallee) > 0 {
				f(&lists.Policy{AllowCallee: l.AllowCallee, BlockCallee: l.BlockCallee}, kind, a.ID)
			}
		}
	}
	if d.applies(RuleAccountPolicy) {
		of(d.account, "account")
		if batch := s.calls.services.BatchOf(d.account.ID); batch != nil {
			f(&batch.Policy, "card batch", batch.ID)
		}
	}
	for a := range s.ledger.ResellersOf(d.account) {
		if a.Resells() && d.applies(RuleResellerPolicy) {
			of(a, "reseller")
		}
	}
}

// checkPolicies rejects a call that the policy of its payer, of the payer's card batch or of a reseller forbids.
func (s *admission) checkPolicies(d *decision) {
	s.eachPolicy(d, func(p *lists.Policy, kind, id string) {
		switch n, why := &d.numbers, s.beyond(&p.Rights, d); {
		case d.code != core.OK:
		case !n.CalleePermitted(p.AllowCallee, p.BlockCallee, false), !s.lists.Admits(p.CalleeWhite, &n.Callee), s.barsCallee(p.CalleeBlack, d):
			d.refuse(core.CalleeForbidden, "callee %q%s is blocked by %s %q", n.Callee.Number, d.ported, kind, id)
		case why != "":
			d.refuse(core.CalleeForbidden, "callee %q%s %s, so it is blocked by %s %q", n.Callee.Number, d.ported, why, kind, id)
		case !s.lists.Admits(p.CallerWhite, &n.Caller), s.lists.Bars(p.CallerBlack, &n.Caller):
			d.refuse(core.CallerForbidden, "caller %q is blocked by %s %q", n.Caller.Received, kind, id)
		}
	})
}

// routeFilters appends the filters that a routing gateway must pass to carry the call.
func (s *admission) routeFilters(all []*lists.RouteFilter, d *decision) []*lists.RouteFilter {
	if d.device != nil && d.device.FiltersRoutes() && !d.is(incoming) {
		all = append(all, &d.device.RouteFilter)
	}
	s.eachPolicy(d, func(p *lists.Policy, _, _ string) {
		if p.FiltersRoutes() {
			all = append(all, &p.RouteFilter)
		}
	})
	return all
}

// checkLockedRates rejects a call whose destination is locked in any rate table of the device, the payer or a reseller,
// even if another table would supply the price.
func (s *admission) checkLockedRates(d *decision) {
	if !s.rates.HasLocks() {
		return
	}
	sale := s.saleOf(d)
	if n := d.numbers.Callee.Number; n != sale.To.Callee() && n != d.callee { // a routing gateway has rewritten the number
		sale.To = number.Plain(n)
	}
	sale.Planned = d.numbers.Callee.Planned
	plain := rates.Sale{To: sale.To, Caller: sale.Caller, Planned: sale.Planned}
	locked := s.ledger.RateLocked(d.account, sale) || sale != plain && s.ledger.RateLocked(d.account, plain) ||
		d.device != nil && (s.rates.Locks(d.device.RateTable, sale) || s.rates.Locks(s.gatewayTable(d), sale))
	for a := range s.ledger.ResellersOf(d.account) {
		locked = locked || a.Resells() && s.ledger.RateLocked(a, plain)
	}
	if locked {
		d.refuse(core.NoRate, "the rate for %q is locked", sale.To.Routed())
	}
}

// checkCalledPhone applies the rules of the phone that the call is for, whether it was dialled by its number, by an alias
// or through a DID.
func (s *admission) checkCalledPhone(d *decision) {
	p := d.calledPhone
	if p == nil || d.dialsDID { // the DID's incoming call passes these rules
		return
	}
	callee := d.numbers.Callee.Number
	caller, _ := s.directory.InboundPlans(p.Number).Apply(d.call, "inbound", d.caller, callee)
	switch d.numbers.Caller.Show(caller); {
	case !s.directory.AcceptsNumber(p, callee, d.phone):
		d.refuse(core.NoRoute, "no route for %q", callee) // do not reveal the phones of another tenant
	case p.LockIn:
		d.refuse(core.CalleeForbidden, "phone %s is locked", p.Number)
	case !s.callerPermitted(&p.Rules, d, false):
		d.refuse(core.CallerForbidden, "caller %q is blocked by phone %s", d.caller, p.Number)
	}
}
