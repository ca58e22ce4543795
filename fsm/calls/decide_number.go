package calls

import (
	"cmp"
	"slices"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/fsm/route"
)

func (d *decision) routed() string { return d.ported.Routed(d.callee) }

func (d *decision) steeringPrefix() string { return cmp.Or(d.numbers.Callee.Steering, d.steering) }

func (d *decision) destination() number.Destination {
	return number.Resolve(d.callee, d.ported.Routing, d.steeringPrefix()).Marked(d.marked)
}

// port stores the callee's number portability data, including the routing number. A zero Porting clears the data.
func (d *decision) port(p Porting) {
	d.ported, d.numbers.Routing, d.claimed = p, number.Received(p.Routing), false
	d.numbers.Routing.Planned = d.numbers.Callee.Planned
}

// complete expands local numbers to their global form using their phone-context, and records the routing number of a
// ported callee. A caller with an unknown context becomes anonymous. A callee with an unknown context is an error,
// because the same digits may belong to another subscriber.
func (s *admission) complete(d *decision, caller, callee number.Number) error {
	in := d.profile
	var places []number.Place
	if in.Contexts != "" && caller.Context+callee.Context != "" {
		places, _ = number.ParsePlaces(in.Contexts) // validated when the setting was stored
	}
	d.caller, _ = caller.Whole(places)
	if d.phone != nil && !number.Listed(d.phone.Aliases, d.caller) && s.dids.Holder(d.caller) != d.phone.Account {
		d.caller = d.phone.Number // a phone may present only its own number, an alias or a DID of its account
	}
	if in.Porting.Or(s.env.Params.RoutePorted) {
		d.port(Porting{Routing: callee.Routing, Dipped: callee.Dipped})
	}
	if s.lists.Emergency(d.callee) {
		return nil // emergency numbers are valid in any context
	}
	if full := cmp.Or(s.directory.NumberInDomain(d.phone, d.callee), d.account.FullNumber(d.callee)); full != "" { // all rules then apply as if the full number had been dialled
		d.callee = full
		d.port(Porting{})
		return nil
	}
	callee.Digits = d.callee // without the tech prefix
	whole, err := callee.Whole(places)
	if err == nil {
		d.callee = whole
	}
	return err
}

// applyDialPlan rewrites the caller and callee. It applies the dial plans and number tables of the mapping gateway, and
// then those of the gateway's current time rule.
func (s *admission) applyDialPlan(d *decision) {
	if d.device == nil {
		return
	}
	n := &d.numbers
	s.rewrite(d, n)
	for _, shown := range n.Caller.Shown { // the other caller identities may also be in the customer's national format
		other := number.Parties{Caller: number.Received(shown)}
		if s.rewrite(d, &other); other.Caller.Current != shown {
			n.Caller.Show(other.Caller.Current)
		}
	}
	for _, f := range [...]*number.Forms{&n.Callee, &n.Routing} {
		if f.Current != f.Received {
			f.Steer(s.directory.RouteIndex().Removed)
		}
	}
	d.caller, d.callee, d.ported.Routing = n.Caller.Current, n.Callee.Current, n.Routing.Current
	if d.callee == "" {
		d.refuse(core.BadNumber, "the dial plan of gateway %q removes all digits of the callee", d.mappingGateway)
	}
}

// addSteering gives a number that skips the device's dial plan the steering prefix that this plan would add. The call then
// finds the same routes as a call that the device dials.
func (s *admission) addSteering(d *decision) {
	if d.applies(RuleDialPlan) || !d.applies(RuleCarrierPolicy) {
		return
	}
	n := d.numbers
	if s.rewrite(d, &n); n.Callee.Current == d.callee {
		return
	}
	if n.Callee.Steer(s.directory.RouteIndex().Removed); n.Callee.Number == d.callee {
		d.numbers.Callee, d.callee = n.Callee, n.Callee.Current
	}
}

// rewrite rewrites the caller and callee numbers with the dial plans and number tables of the call's mapping gateway.
// If one of the gateway's time-of-day rules is active, that rule's dial plans and number tables are applied next.
func (s *admission) rewrite(d *decision, n *number.Parties) {
	if d.device != nil {
		s.directory.ReceiveFrom(d.mappingGateway, &d.device.Rules, d.timed, d.call, n)
	}
}

// findOnNet finds out whether the callee is a DID, an access number or a phone. It adds the main numbers of the calling
// and the called phone to the forms that the rules check, so that neither an alias nor a DID hides a blocked phone.
func (s *admission) findOnNet(d *decision) {
	if d.phone != nil {
		d.numbers.Caller.Phone = d.phone.Number
	}
	if d.is(KindDelivery | KindVoicemail | KindReplace | KindExternal) { // the request has named the target
		return
	}
	callee, kinds := &d.numbers.Callee, d.kinds&^(KindOnNet|KindFree)
	d.calledPhone, d.access, d.did, callee.Phone = s.directory.CalledPhone(callee.Number), Access{}, nil, ""
	if d.calledPhone != nil {
		callee.Phone = d.calledPhone.Number
	}
	if d.is(KindTest) { // the call leaves through its gateway, whatever the number is
		d.calledPhone = nil
		return
	}
	if !d.is(KindEmergency) {
		d.access, d.did = s.calls.services.AccessOf(callee.Number), s.dids.Find(callee.Number)
	}
	if d.access.Found {
		d.calledPhone = nil
	}
	switch {
	case d.phone != nil && d.calledPhone != nil && d.calledPhone.Account == d.phone.Account && !s.env.Params.PriceInside:
		d.did, kinds = nil, kinds|KindFree
	case d.did != nil && d.did.Account != "":
		d.access = Access{}
		s.setTarget(d, firstTarget(d.did, callee.Number))
	case d.access.Free:
		kinds |= KindFree
	}
	if d.did != nil || d.calledPhone != nil || d.access.Found {
		kinds, callee.Planned = kinds|KindOnNet, false
		if d.fromCarrier() {
			kinds |= KindInbound
		}
	}
	d.setKinds(kinds)
}

// checkDeviceRules applies the number rules of the mapping gateway or phone that dials.
func (s *admission) checkDeviceRules(d *decision) {
	if d.device == nil {
		return
	}
	caller, callee := d.numbers.Caller.Received, d.numbers.Callee.Received
	measured := callee
	if !d.applies(RuleDialPlan) { // the allowed lengths apply only to the number format that the device dials
		measured = ""
	}
	switch reason := s.checkGatewayNumbers(&d.device.Rules, d.timed, d, measured, true); {
	case reason == route.CallerForbidden:
		d.refuse(core.CallerForbidden, "caller %q is blocked by gateway %q", caller, d.mappingGateway)
	case reason == route.IdentityForbidden:
		d.refuse(core.CallerForbidden, "gateway %q does not accept this call's caller identity (see accept_identity)", d.mappingGateway)
	case reason == route.CalleeForbidden:
		d.refuse(core.CalleeForbidden, "callee %q%s is blocked by gateway %q", callee, d.ported, d.mappingGateway)
	case reason == route.LengthForbidden:
		d.refuse(core.BadNumber, "callee %q has %d digits, which is not an allowed length", callee, len(callee))
	case reason != route.Usable:
		d.refuse(core.CalleeForbidden, "callee %q%s is blocked by gateway %q: %s", callee, d.ported, d.mappingGateway, reason)
	case caller != "" && !s.env.Params.CallerLengths.Allow(caller):
		d.refuse(core.CallerForbidden, "caller %q has %d digits, which is not an allowed length", caller, len(caller))
	}
}

// checkGatewayNumbers checks a call against the number rules of a gateway and of the gateway's time rule, if any.
// Length limits are checked on the argument callee, the number as the gateway sees it, unless it is empty. If the last
// argument is true, allowed prefixes are also matched against the number as dialled (see
// [number.Forms.Permitted]).
func (s *admission) checkGatewayNumbers(own *directory.NumberRules, timed *directory.TimeRule, d *decision, callee string, dialled bool) route.Reason {
	if r := s.checkNumbers(own, d, callee, dialled); r != route.Usable || timed == nil {
		return r
	}
	return s.checkNumbers(&timed.Rules, d, callee, dialled)
}

// checkNumbers applies number rules to a call. A number is forbidden if it is forbidden in any of its forms, such as
// before or after a dial plan. The system's white list overrides black lists, but not the prefix rules of a gateway.
func (s *admission) checkNumbers(r *directory.NumberRules, d *decision, callee string, dialled bool) route.Reason {
	switch n := &d.numbers; {
	case !s.callerPermitted(r, d, dialled):
		return route.CallerForbidden
	case !d.numbers.CalleePermitted(r.AllowCallee, r.DenyCallee, dialled), !s.lists.Admits(r.CalleeWhite, &n.Callee), s.barsCallee(r.CalleeBlack, d):
		return route.CalleeForbidden
	case callee != "" && !number.Lengths(r.Lengths).Allow(callee):
		return route.LengthForbidden
	case s.beyond(&r.Rights, d) != "", r.SameArea.Refuses(func() bool { same, _ := s.lists.SameArea(&d.numbers); return same }):
		return route.AreaForbidden
	case r.ToPhones.Refuses(func() bool { return d.calledPhone != nil }):
		return route.CalleeForbidden
	case !d.grade.In(r.Identities):
		return route.IdentityForbidden
	case slices.ContainsFunc(r.DenyPairs, func(p directory.Pair) bool { return p.Matches(n) }):
		return route.PairForbidden
	case d.forwarder != "":
		// An invalid forwarding number matches no prefix, just like an anonymous caller.
		by, _ := number.Normalise(d.forwarder)
		if f := s.lists.Received(by.Digits); !f.Permitted(r.AllowForwarder, r.DenyForwarder, dialled) {
			return route.ForwarderForbidden
		}
	}
	return route.Usable
}

// callerPermitted reports whether the caller prefixes, white lists and black lists in r allow the caller number.
func (s *admission) callerPermitted(r *directory.NumberRules, d *decision, dialled bool) bool {
	f := &d.numbers.Caller
	return f.Permitted(r.AllowCaller, r.DenyCaller, dialled) && s.lists.Admits(r.CallerWhite, f) && !s.lists.Bars(r.CallerBlack, f)
}

// beyond checks a call's callee and routing number against the calling rights r. It returns the reason why the call is
// forbidden, or "" if the call is allowed.
func (s *admission) beyond(r *lists.Rights, d *decision) string {
	if !r.Restricts() || d.calledPhone != nil && d.did == nil {
		return ""
	}
	return s.lists.Beyond(r, &d.numbers)
}

// gatewayTable returns the rate table with which the mapping gateway prices a call, or "" if the account's table
// applies.
func (s *admission) gatewayTable(d *decision) string {
	g, special := d.device, ""
	if g == nil {
		return ""
	}
	if g.SameAreaRates != "" || g.UnknownAreaRates != "" {
		if same, known := s.lists.SameArea(&d.numbers); same {
			special = g.SameAreaRates
		} else if !known {
			special = g.UnknownAreaRates
		}
	}
	return cmp.Or(special, g.RateTable)
}
