package fsm

import (
	"cmp"
	"slices"
	"strings"

	"tandem/fsm/number"
	"tandem/fsm/route"
)

// Porting holds the number portability parameters of an INVITE (RFC 4694).
type Porting struct {
	Routing string // routing number, used for routing and rating; empty: use the callee
	Dipped  bool   // the number portability database has been queried
}

// String returns " (routed as NUMBER)" for appending to the callee in a message, or "" if there is no routing number.
func (p Porting) String() string {
	if p.Routing == "" {
		return ""
	}
	return " (routed as " + p.Routing + ")"
}

// routed returns the number used to route and rate a call: the routing number if there is one, and otherwise the
// callee.
func (p Porting) routed(callee string) string { return cmp.Or(p.Routing, callee) }

func (d *decision) routed() string { return d.ported.routed(d.callee) }

// complete expands local numbers to their global form using their phone-context, and records the routing number of a
// ported callee. A caller with an unknown context becomes anonymous. A callee with an unknown context is an error,
// because the same digits may belong to another subscriber.
func (s *State) complete(d *decision, caller, callee number.Number) error {
	in := &d.ingress.Profile
	var places []number.Place
	if in.Contexts != "" && caller.Context+callee.Context != "" {
		places, _ = number.ParsePlaces(in.Contexts) // validated when the setting was stored
	}
	d.caller, _ = caller.Whole(places)
	if d.phone != nil && !number.Listed(d.phone.Aliases, d.caller) { // a phone may present only its own number or an alias
		d.caller = d.phone.Number
	}
	if in.Porting.Or(s.set.RoutePorted) {
		d.ported = Porting{Routing: callee.Routing, Dipped: callee.Dipped}
	}
	if s.Emergency(d.callee) {
		return nil // emergency numbers are valid in any context
	}
	callee.Digits = d.callee // without the tech prefix
	whole, err := callee.Whole(places)
	if err == nil {
		d.callee = whole
	}
	return err
}

// plainPrice reports whether a dialled number matches the same rate prefix when * and # are removed from the digits
// after that prefix. Some carriers strip these characters, which could turn the number into a destination with a
// different price.
func (s *State) plainPrice(table, dialled, prefix string) bool {
	rest := dialled[len(prefix):]
	if number.Bare(rest) == rest {
		return true
	}
	p, ok := s.price(table, prefix+number.Bare(rest))
	return ok && p.prefix == prefix
}

// applyDialPlan rewrites the caller and callee with the dial plans and translation tables of the mapping gateway and
// its time rule.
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

// checkIngressRules applies the number rules of the mapping gateway.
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

// checkNumbers applies a gateway's number rules to a call that reaches it with the given numbers. A number is forbidden
// if any of its forms is forbidden: as dialled, as rewritten or as ported. The system's white list overrides
// blacklists, but not the prefixes that a gateway cannot carry.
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
		// A forwarder that is not a valid number matches no prefix, like an anonymous caller.
		if n, _ := number.Normalise(d.forwarder); !number.Permitted(r.AllowForwarder, r.DenyForwarder, n.Digits) {
			return route.ForwarderForbidden
		}
	}
	return route.Usable
}

// between reports whether some form of the caller and some form of the callee start with the pair's prefixes.
func (d *decision) between(p Pair) bool {
	begins := func(prefix string, forms ...string) bool {
		return slices.ContainsFunc(forms, func(n string) bool { return strings.HasPrefix(n, prefix) || strings.HasPrefix(number.Bare(n), prefix) })
	}
	return begins(p.Caller, d.givenCaller, d.caller) && begins(p.Callee, d.givenCallee, d.callee, d.ported.Routing)
}

// eitherListed reports whether a list contains a number in its form before or after the dial plan.
func (s *State) eitherListed(list, given, rewritten string) bool {
	return s.listed(list, given) || rewritten != given && s.listed(list, rewritten)
}
