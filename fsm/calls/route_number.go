package calls

import (
	"cmp"
	"fmt"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/route"
)

// refuseNumbers applies a gateway's number rules and its own blacklist. If the gateway would rewrite the numbers, all
// number rules are applied again to the rewritten numbers. If the gateway must be skipped, refuseNumbers returns the
// reason. Otherwise it returns the rewritten callee numbers, which the fraud rules still have to check.
func (w *routing) refuseNumbers(g *directory.RoutingGateway, out *directory.RouteData) ([]number.Form, route.Reason) {
	s, d := w.s, w.d
	if !out.Ruled && d.numbers.Callee.Steering == "" && !s.fraud.AnyBlocked() {
		return nil, route.Usable
	}
	if out.Ruled {
		if r := w.applyRules(g, d, false); r != route.Usable {
			return nil, r
		}
	}
	sent := &w.trial
	*sent = *d
	sent.numbers = s.directory.Send(g, d.call, d.numbers)
	newCallee := sent.numbers.Callee.Extends(&d.numbers.Callee)
	changed := newCallee || sent.numbers.Caller.Extends(&d.numbers.Caller)
	if sent.numbers.Misdialled {
		sent.refuse(core.CalleeForbidden, "callee %q: gateway %q would send it as %q, which the carrier would read as a different destination",
			d.callee, g.ID, sent.numbers.Callee.Current)
	}
	if changed {
		s.run(sent, numberSteps)
	}
	if sent.code == core.OK {
		s.checkBlacklistOf(sent, g.ID)
	}
	d.hits = sent.hits
	if sent.code != core.OK {
		w.barred = cmp.Or(w.barred, core.Reject(sent.code, sent.detail))
		return nil, skipReason(sent.code)
	}
	if !changed {
		return nil, route.Usable
	}
	if r := w.applyRules(g, sent, true); r != route.Usable || !newCallee {
		return nil, r
	}
	return s.watchedForms(&sent.numbers.Callee), route.Usable
}

// rewritesToBlocked reports whether dial plans would turn an emergency number into an ordinary number that an operator has
// blacklisted. Automatic entries do not count, because callers could use them to block the emergency service.
func (w *routing) rewritesToBlocked(g *directory.RoutingGateway) bool {
	sent := w.s.directory.Send(g, w.d.call, w.d.numbers).Callee.Number
	return !w.s.lists.Emergency(sent) && w.s.fraud.BlockedByHand(sent)
}

// applyRules checks a call's numbers against the number rules of a routing gateway, and returns why the gateway cannot
// be used, or route.Usable. If a number is on one of the gateway's black lists, it also records the call as blocked.
func (w *routing) applyRules(g *directory.RoutingGateway, d *decision, sent bool) route.Reason {
	timed, n := w.timeRule(g), &d.numbers
	reason := w.s.checkGatewayNumbers(&g.Rules, timed, d, w.d.callee, sent)
	if reason == route.Usable || w.barred.Code != core.OK {
		return reason
	}
	rules := []*directory.NumberRules{&g.Rules}
	if timed != nil {
		rules = append(rules, &timed.Rules)
	}
	for _, r := range rules {
		if w.s.lists.Bars(r.CallerBlack, &n.Caller) {
			w.barred = core.Reject(core.CallerForbidden, fmt.Sprintf("caller %q is blocked by gateway %q", n.Caller.Received, g.ID))
		} else if w.s.lists.Bars(r.CalleeBlack, &n.Callee) {
			w.barred = core.Reject(core.CalleeForbidden, fmt.Sprintf("callee %q is blocked by gateway %q", n.Callee.Received, g.ID))
		}
	}
	return reason
}

func skipReason(c core.Code) route.Reason {
	switch c {
	case core.CallerBlocked:
		return route.CallerBlocked
	case core.CalleeBlocked:
		return route.CalleeBlocked
	case core.CallerForbidden, core.DoNotOriginate:
		return route.CallerForbidden
	}
	return route.CalleeForbidden
}

// refuseCall rejects a call for which no gateway was chosen. If a gateway was skipped because a number is blocked, the
// call is rejected for that reason. Otherwise it is rejected with NoRoute and the given detail.
func (w *routing) refuseCall(format string, args ...any) {
	if w.barred.Code != core.OK {
		w.d.code, w.d.detail = w.barred.Code, w.barred.Detail
		return
	}
	w.d.refuse(core.NoRoute, format, args...)
}
