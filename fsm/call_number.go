package fsm

import (
	"cmp"
	"slices"
	"strings"

	"tandem/fsm/number"
	"tandem/fsm/route"
)

// Porting is what an INVITE says of a number that may have moved to another network
// (RFC 4694).
type Porting struct {
	Routing string // number that route and price follow; empty: the one that was called
	Dipped  bool   // the database of ported numbers has been asked
}

// String is the routing number as it stands behind the called one in a detail.
func (p Porting) String() string {
	if p.Routing == "" {
		return ""
	}
	return " (routed as " + p.Routing + ")"
}

// routed returns the number that route and price of a call follow.
func (p Porting) routed(callee string) string { return cmp.Or(p.Routing, callee) }

func (d *decision) routed() string { return d.ported.routed(d.callee) }

// complete gives numbers that are local to a place what they have for the rest of the
// world, and takes the routing number of a ported one. A caller from a place that is not
// known is nobody; such a callee is refused, since the same digits may be somebody else's.
func (s *State) complete(d *decision, caller, callee number.Number) error {
	in := &d.ingress.Profile
	var places []number.Place
	if in.Contexts != "" && caller.Context+callee.Context != "" {
		places, _ = number.ParsePlaces(in.Contexts) // it was checked when it was set
	}
	d.caller, _ = caller.Whole(places)
	if d.phone != nil && !number.Listed(d.phone.Aliases, d.caller) { // whoever else it says it is
		d.caller = d.phone.Number
	}
	if in.Porting.Or(s.set.RoutePorted) {
		d.ported = Porting{Routing: callee.Routing, Dipped: callee.Dipped}
	}
	if s.Emergency(d.callee) {
		return nil // wherever it is called
	}
	callee.Digits = d.callee // without the tech prefix
	whole, err := callee.Whole(places)
	if err == nil {
		d.callee = whole
	}
	return err
}

// plainPrice reports that a number costs what it says. Some carriers leave * and #
// out: behind the prefix that has made the price, they would make another number of it.
func (s *State) plainPrice(table, dialled, prefix string) bool {
	rest := dialled[len(prefix):]
	if number.Bare(rest) == rest {
		return true
	}
	p, ok := s.price(table, prefix+number.Bare(rest))
	return ok && p.prefix == prefix
}

// applyDialPlan rewrites both numbers by the dial plan of the ingress.
func (s *State) applyDialPlan(d *decision, _ *StartCall) {
	if r := &d.ingress.Rules; len(r.CallerPlan)+len(r.CalleePlan) > 0 {
		d.rewrite(s.ix.plansIn[d.ingress.ID], "ingress")
	}
	d.caller, d.callee = s.translated(&d.ingress.Rules, d.caller, d.callee)
	if d.timed = s.timeRule(d.ingress.TimeRules); d.timed != nil {
		d.rewrite(s.ix.plansTimed[d.timed.ID], d.timed.ID)
		d.caller, d.callee = s.translated(&d.timed.Rules, d.caller, d.callee)
	}
	if d.callee == "" {
		d.refuse(BadNumber, "callee: no digits are left by the dial plan of gateway %q", d.ingress.ID)
	}
}

func (s *State) translated(r *NumberRules, caller, callee string) (string, string) {
	return s.translate(r.CallerTable, caller), s.translate(r.CalleeTable, callee)
}

func (d *decision) rewrite(p plans, owner string) {
	d.caller, d.callee = p.apply(d.call, owner, d.caller, d.callee)
	if d.ported.Routing != "" {
		_, d.ported.Routing = p.apply(d.call, owner, "", d.ported.Routing)
	}
}

// checkIngressRules applies the number rules of the ingress.
func (s *State) checkIngressRules(d *decision, _ *StartCall) {
	if d.flags&FlagEmergency != 0 {
		return
	}
	caller, callee := d.givenCaller, d.givenCallee
	switch reason := s.checkGatewayNumbers(&d.ingress.Rules, d.timed, d, caller, callee); {
	case reason == route.CallerForbidden:
		d.refuse(CallerForbidden, "caller %q by gateway %q", caller, d.ingress.ID)
	case reason == route.CalleeForbidden:
		d.refuse(CalleeForbidden, "callee %q%s by gateway %q", callee, d.ported, d.ingress.ID)
	case reason == route.LengthForbidden:
		d.refuse(BadNumber, "callee %q: %d digits", callee, len(callee))
	case reason != route.Usable:
		d.refuse(CalleeForbidden, "callee %q%s by gateway %q: %s", callee, d.ported, d.ingress.ID, reason)
	case caller != "" && !s.set.CallerLengths.Allow(caller):
		d.refuse(CallerForbidden, "caller %q: %d digits", caller, len(caller))
	}
}

// checkGatewayNumbers applies a gateway's own rules and those of its time rule, if any.
func (s *State) checkGatewayNumbers(own *NumberRules, timed *TimeRule, d *decision, caller, callee string) route.Reason {
	if r := s.checkNumbers(own, d, caller, callee); r != route.Usable || timed == nil {
		return r
	}
	return s.checkNumbers(&timed.Rules, d, caller, callee)
}

// checkNumbers applies the rules of a gateway to a call that reaches it with these
// numbers. What is forbidden in one form of a number is so in all: as dialled, as
// rewritten, and as ported. The system's white list is above black lists, not above
// prefixes that a gateway cannot carry.
func (s *State) checkNumbers(r *NumberRules, d *decision, caller, callee string) route.Reason {
	black := func(list string, forms ...string) bool {
		return list != "" && d.flags&FlagWhite == 0 && slices.ContainsFunc(forms, func(n string) bool { return s.banned(list, n) })
	}
	switch {
	case !number.Permitted(r.AllowCaller, r.DenyCaller, caller),
		r.CallerWhite != "" && !s.eitherListed(r.CallerWhite, d.givenCaller, d.caller),
		black(r.CallerBlack, d.givenCaller, d.caller):
		return route.CallerForbidden
	case !number.PermittedAs(r.AllowCallee, r.DenyCallee, callee, d.callee),
		d.ported.Routing != "" && !number.Permitted(r.AllowCallee, r.DenyCallee, d.ported.Routing),
		r.CalleeWhite != "" && !s.eitherListed(r.CalleeWhite, d.givenCallee, d.callee),
		black(r.CalleeBlack, d.givenCallee, d.callee, d.routed()):
		return route.CalleeForbidden
	case !number.Lengths(r.Lengths).Allow(callee):
		return route.LengthForbidden
	case s.beyond(&r.Rights, d) != "", r.SameArea.refuses(func() bool { same, _ := s.sameArea(d); return same }):
		return route.AreaForbidden
	case r.ToPhones.refuses(func() bool { return s.calledPhone(d.callee) != nil }):
		return route.CalleeForbidden
	case slices.ContainsFunc(r.DenyPairs, d.between):
		return route.PairForbidden
	case d.forwarder != "":
		// One that is no number has no prefix, like an anonymous caller.
		if n, _ := number.Normalise(d.forwarder); !number.Permitted(r.AllowForwarder, r.DenyForwarder, n.Digits) {
			return route.ForwarderForbidden
		}
	}
	return route.Usable
}

// between reports whether any forms of the call's numbers begin with a pair of prefixes.
func (d *decision) between(p Pair) bool {
	begins := func(prefix string, forms ...string) bool {
		return slices.ContainsFunc(forms, func(n string) bool { return strings.HasPrefix(n, prefix) || strings.HasPrefix(number.Bare(n), prefix) })
	}
	return begins(p.Caller, d.givenCaller, d.caller) && begins(p.Callee, d.givenCallee, d.callee, d.ported.Routing)
}

// eitherListed reports whether a list has a number before or after the dial plan.
func (s *State) eitherListed(list, given, rewritten string) bool {
	return s.listed(list, given) || rewritten != given && s.listed(list, rewritten)
}
