package calls

import (
	"cmp"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/lists"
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
func (s *admission) complete(d *decision, caller, callee number.Number) error {
	in := &d.ingress.Profile
	var places []number.Place
	if in.Contexts != "" && caller.Context+callee.Context != "" {
		places, _ = number.ParsePlaces(in.Contexts) // validated when the setting was stored
	}
	d.caller, _ = caller.Whole(places)
	if d.phone != nil && !number.Listed(d.phone.Aliases, d.caller) { // a phone may present only its own number or an alias
		d.caller = d.phone.Number
	}
	if in.Porting.Or(s.env.Params.RoutePorted) {
		d.ported = Porting{Routing: callee.Routing, Dipped: callee.Dipped}
	}
	if s.lists.Emergency(d.callee) {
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
func (s *admission) plainPrice(table, dialled, prefix string) bool {
	rest := dialled[len(prefix):]
	if number.Bare(rest) == rest {
		return true
	}
	p, ok := s.rates.Price(table, prefix+number.Bare(rest))
	return ok && p.Prefix == prefix
}

// applyDialPlan rewrites the caller and callee with the dial plans and translation tables of the mapping gateway and
// its time rule.
func (s *admission) applyDialPlan(d *decision, _ *StartCall) {
	if r := &d.ingress.Rules; len(r.CallerPlan)+len(r.CalleePlan) > 0 {
		d.rewrite(s.directory.IngressPlans(d.ingress.ID), "ingress")
	}
	d.caller, d.callee = s.directory.Translate(&d.ingress.Rules, d.caller, d.callee)
	if d.timed = s.directory.TimeRule(d.ingress.TimeRules); d.timed != nil {
		d.rewrite(s.directory.TimedPlans(d.timed.ID), d.timed.ID)
		d.caller, d.callee = s.directory.Translate(&d.timed.Rules, d.caller, d.callee)
	}
	if d.callee == "" {
		d.refuse(core.BadNumber, "callee: no digits are left by the dial plan of gateway %q", d.ingress.ID)
	}
}

func (d *decision) rewrite(p directory.Plans, owner string) {
	d.caller, d.callee = p.Apply(d.call, owner, d.caller, d.callee)
	if d.ported.Routing != "" {
		_, d.ported.Routing = p.Apply(d.call, owner, "", d.ported.Routing)
	}
}

// checkIngressRules applies the number rules of the mapping gateway.
func (s *admission) checkIngressRules(d *decision, _ *StartCall) {
	if d.flags&FlagEmergency != 0 {
		return
	}
	caller, callee := d.givenCaller, d.givenCallee
	switch reason := s.checkGatewayNumbers(&d.ingress.Rules, d.timed, d, caller, callee); {
	case reason == route.CallerForbidden:
		d.refuse(core.CallerForbidden, "caller %q by gateway %q", caller, d.ingress.ID)
	case reason == route.CalleeForbidden:
		d.refuse(core.CalleeForbidden, "callee %q%s by gateway %q", callee, d.ported, d.ingress.ID)
	case reason == route.LengthForbidden:
		d.refuse(core.BadNumber, "callee %q: %d digits", callee, len(callee))
	case reason != route.Usable:
		d.refuse(core.CalleeForbidden, "callee %q%s by gateway %q: %s", callee, d.ported, d.ingress.ID, reason)
	case caller != "" && !s.env.Params.CallerLengths.Allow(caller):
		d.refuse(core.CallerForbidden, "caller %q: %d digits", caller, len(caller))
	}
}

// checkGatewayNumbers applies a gateway's own number rules and the number rules of its time rule, if any.
func (s *admission) checkGatewayNumbers(own *directory.NumberRules, timed *directory.TimeRule, d *decision, caller, callee string) route.Reason {
	if r := s.checkNumbers(own, d, caller, callee); r != route.Usable || timed == nil {
		return r
	}
	return s.checkNumbers(&timed.Rules, d, caller, callee)
}

// checkNumbers applies a gateway's number rules to a call that reaches it with the given numbers. A number is forbidden
// if any of its forms is forbidden: as dialled, as rewritten or as ported. The system's white list overrides
// blacklists, but not the prefixes that a gateway cannot carry.
func (s *admission) checkNumbers(r *directory.NumberRules, d *decision, caller, callee string) route.Reason {
	black := func(list string, forms ...string) bool {
		return list != "" && d.flags&FlagWhite == 0 && slices.ContainsFunc(forms, func(n string) bool { return s.lists.DenyListed(list, n) })
	}
	switch {
	case !number.Permitted(r.AllowCaller, r.DenyCaller, caller),
		r.CallerWhite != "" && !s.lists.EitherListed(r.CallerWhite, d.givenCaller, d.caller),
		black(r.CallerBlack, d.givenCaller, d.caller):
		return route.CallerForbidden
	case !number.PermittedAs(r.AllowCallee, r.DenyCallee, callee, d.callee),
		d.ported.Routing != "" && !number.Permitted(r.AllowCallee, r.DenyCallee, d.ported.Routing),
		r.CalleeWhite != "" && !s.lists.EitherListed(r.CalleeWhite, d.givenCallee, d.callee),
		black(r.CalleeBlack, d.givenCallee, d.callee, d.routed()):
		return route.CalleeForbidden
	case !number.Lengths(r.Lengths).Allow(callee):
		return route.LengthForbidden
	case s.beyond(&r.Rights, d) != "", r.SameArea.Refuses(func() bool { same, _ := s.sameArea(d); return same }):
		return route.AreaForbidden
	case r.ToPhones.Refuses(func() bool { return s.directory.CalledPhone(d.callee) != nil }):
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
func (d *decision) between(p directory.Pair) bool {
	begins := func(prefix string, forms ...string) bool {
		return slices.ContainsFunc(forms, func(n string) bool { return strings.HasPrefix(n, prefix) || strings.HasPrefix(number.Bare(n), prefix) })
	}
	return begins(p.Caller, d.givenCaller, d.caller) && begins(p.Callee, d.givenCallee, d.callee, d.ported.Routing)
}

// beyond returns the reason why the rights do not allow a call's callee or its routing number, or "" if the call is
// allowed.
func (s *admission) beyond(r *lists.Rights, d *decision) string {
	if r.Reach == lists.ReachInternational && len(r.DenyTypes) == 0 || s.directory.CalledPhone(d.callee) != nil && !d.throughGateway() {
		return ""
	}
	country := ""
	if home := s.lists.FindArea(r.HomeArea); home != nil && len(home.Prefixes) > 0 {
		country = cmp.Or(home.Country, number.Country(home.Prefixes[0]))
	}
	for _, n := range [...]string{d.callee, d.routed()} {
		switch to := s.lists.PlaceOf(n); {
		case slices.Contains(r.DenyTypes, to.Type):
			return "is a " + to.Type.String() + " number"
		case r.Reach == lists.ReachInternal, r.Reach >= lists.ReachDomestic && to.Country != country, r.Reach == lists.ReachLocal && to.Area != r.HomeArea:
			return "is not " + r.Reach.String()
		}
	}
	return ""
}

// sameArea reports whether the caller and the callee have the same home area, and whether both areas are known.
func (s *admission) sameArea(d *decision) (same, known bool) {
	from, to := s.lists.PlaceOf(d.caller).Area, s.lists.PlaceOf(d.routed()).Area
	return from != "" && from == to, from != "" && to != ""
}

// ingressTable returns the rate table with which the mapping gateway prices a call, or "" if the account's table
// applies.
func (s *admission) ingressTable(d *decision) string {
	g, special := d.ingress, ""
	if g.SameAreaRates != "" || g.UnknownAreaRates != "" {
		if same, known := s.sameArea(d); same {
			special = g.SameAreaRates
		} else if !known {
			special = g.UnknownAreaRates
		}
	}
	return cmp.Or(special, g.RateTable)
}

// inside reports whether the call is a free call between two phones of the same account. Such calls are free unless
// PHONE_CALLS_PRICED is set.
func (s *admission) inside(d *decision) bool {
	if d.phone == nil || s.env.Params.PriceInside || d.throughGateway() {
		return false
	}
	callee := s.directory.CalledPhone(d.callee)
	return callee != nil && callee.Account == d.phone.Account
}
