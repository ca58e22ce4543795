package calls

import (
	"tandem/fsm/core"
	"tandem/fsm/fraud"
)

func (d *decision) attempt() fraud.Attempt {
	return fraud.Attempt{Account: d.account.ID, Caller: d.givenCaller, Callee: d.callee, Routing: d.ported.Routing, Node: d.node}
}

// countAttempt counts an INVITE against its caller's limits. It uses the caller number as the customer sent it, because
// a dial plan may give all callers the same number or each call a different number. The attempt that trips a rule is
// rejected, whatever else was decided about it.
func (s *admission) countAttempt(d *decision) {
	if d.account == nil || d.flags&uncounted != 0 || d.code == core.CallerBlocked || d.code == core.CalleeBlocked {
		return
	}
	if d.code == core.OK {
		if e, tripped := s.fraud.CountConcurrent(d.tx, d.attempt()); tripped {
			d.refuse(core.CallerLimit, "caller %q: %d calls at once", d.givenCaller, e.Count)
			return
		}
	}
	if s.env.Params.MaliciousLimit == 0 {
		return
	}
	// A routing gateway with its own blacklist counts the attempts that would be sent to it. If its limit is reached,
	// only that gateway is removed from the plan.
	for d.code == core.OK && d.standing[0] {
		gateway := d.routes[0].Gateway
		e, tripped := s.tripsMalicious(d, gateway)
		if !tripped {
			return
		}
		d.skipped = append(d.skipped, Skip{Gateway: gateway, Reason: "caller blacklisted"})
		d.routes = d.routes[1:]
		copy(d.standing[:], d.standing[1:])
		if len(d.routes) == 0 {
			d.refuse(core.CallerBlocked, "caller %q: %d attempts in %s", d.givenCaller, e.Count, e.Within)
			return
		}
	}
	if e, tripped := s.tripsMalicious(d, ""); tripped {
		d.refuse(core.CallerBlocked, "caller %q: %d attempts in %s", d.givenCaller, e.Count, e.Within)
	}
}

// tripsMalicious counts the call attempt toward the malicious caller limit, and reports whether the caller has reached
// the limit. The scope is the ID of a routing gateway with its own blacklist, or "" for the whole cluster.
func (s *admission) tripsMalicious(d *decision, scope string) (fraud.Evidence, bool) {
	k, e, tripped := s.fraud.CountMalicious(d.tx, d.attempt(), scope)
	if tripped {
		d.hits = append(d.hits, k)
	}
	return e, tripped
}

// checkFraud applies the fraud rules to a call that is not an emergency call.
func (s *admission) checkFraud(d *decision, _ *StartCall) {
	if d.flags&FlagEmergency != 0 {
		return
	}
	if d.fraud = s.fraud.Screen(d.attempt(), &d.price.Rate, s.calls.ix.watched); d.fraud.RefusedBy != "" {
		d.code, d.detail = core.FraudSuspected, fraud.Detail(d.fraud.RefusedBy, d.fraud.Evidence)
	}
}
