package calls

import (
	"cmp"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/number"
)

// attempt describes the new call in the form that the dynamic blacklist needs.
func (d *decision) attempt() fraud.Attempt {
	return fraud.Attempt{
		Account: d.account.ID, Caller: number.Identity(d.numbers.Caller.Received, d.caller), Callee: d.numbers.Callee.Number, Node: d.node,
		Outside: d.outside(),
	}
}

// outside reports whether the fraud rules count the call separately from the payer's own calls.
func (d *decision) outside() bool {
	return !d.applies(RuleBlockPayer) || d.before != nil && d.before.outside()
}

// callerScope returns the scope in which the dynamic blacklist counts and blocks the caller of a call. Anybody can forge
// the caller number of an inbound call, so each called number has its own scope.
func callerScope(k Kinds, to number.Destination) string {
	if k&KindInbound == 0 {
		return ""
	}
	return wire.Clip(core.DIDLabel(to.Callee()), core.MaxName)
}

// supplier returns the account of the gateway that has delivered a call to a DID, or "" for any other call.
func (d *decision) supplier() string {
	if d.is(KindDID) {
		return d.device.Account
	}
	return ""
}

// callerAttempt is like attempt, for the counters of the caller. They belong to the account that has sent the caller number.
// Otherwise anybody could block a customer's number by forging it in calls to that customer's DID.
func (d *decision) callerAttempt() fraud.Attempt {
	a := d.attempt()
	a.Account, a.Scope = cmp.Or(d.supplier(), a.Account), callerScope(d.kinds, d.destination())
	return a
}

// watched describes the new call in the form that the fraud rules need. The description includes all forms of the
// callee number that are known so far.
func (s *admission) watched(d *decision) fraud.Attempt {
	a := d.attempt()
	a.Identity, a.OnNet = d.grade, !d.applies(RuleDestinationFraud)
	a.Forms = append(s.watchedForms(&d.numbers.Callee), d.sent...)
	if d.flags&FlagWhite == 0 {
		a.Forms = slices.AppendSeq(a.Forms, d.numbers.Routing.All())
	}
	return a
}

// watchedForms returns the forms of the callee number that the fraud rules must check. It omits white-listed forms.
func (s *admission) watchedForms(f *number.Forms) []number.Form {
	const usual = 8 // the forms of an international number, and those that are sent to its carriers
	forms := slices.AppendSeq(make([]number.Form, 0, usual), f.All())
	return slices.DeleteFunc(forms, func(n number.Form) bool { return s.lists.Lifted(f, n.Digits) })
}

// countAttempt counts an INVITE against its caller's limits. If the INVITE triggers a blacklist rule, the call is
// rejected, even if it has passed the earlier checks.
func (s *admission) countAttempt(d *decision) {
	if !d.applies(RuleCountCaller) {
		d.flags |= FlagUncounted
	}
	if d.account == nil || d.flags&FlagUncounted != 0 || d.code == core.CallerBlocked || d.code == core.CalleeBlocked {
		return
	}
	if d.code == core.OK {
		if e, tripped := s.fraud.CountConcurrent(d.tx, d.callerAttempt()); tripped {
			d.refuse(core.CallerLimit, "caller %q has %d concurrent calls", d.attempt().Caller, e.Count)
			return
		}
	}
	if s.env.Params.MaliciousLimit == 0 {
		return
	}
	// A routing gateway with its own blacklist counts the attempts that would be sent to it. If its limit is reached,
	// only that gateway is removed from the plan.
	for len(d.routes) > 0 && d.hasBlacklist[0] {
		gateway := d.routes[0].Gateway
		e, tripped := s.tripsMalicious(d, gateway)
		if !tripped {
			return
		}
		d.skipped = append(d.skipped, Skip{Gateway: gateway, Reason: "caller blacklisted"})
		d.routes = d.routes[1:]
		copy(d.hasBlacklist[:], d.hasBlacklist[1:])
		if len(d.routes) == 0 {
			d.refuse(core.CallerBlocked, "caller %q made %d attempts in %s", d.attempt().Caller, e.Count, e.Within)
			return
		}
	}
	if len(d.routes) == 0 && slices.ContainsFunc(d.skipped, s.standalone) {
		// The routing gateway for this call has its own dynamic blacklist, so the attempt does not also count toward
		// the cluster-wide blacklist.
		return
	}
	if e, tripped := s.tripsMalicious(d, ""); tripped {
		d.refuse(core.CallerBlocked, "caller %q made %d attempts in %s", d.attempt().Caller, e.Count, e.Within)
	}
}

func (s *admission) standalone(k Skip) bool {
	return s.directory.FindRoutingGateway(k.Gateway).Standalone
}

// tripsMalicious counts the call attempt toward the malicious caller limit, and reports whether the caller has reached
// the limit. The scope is the ID of a routing gateway with its own blacklist, or "" for the whole cluster.
func (s *admission) tripsMalicious(d *decision, scope string) (fraud.Evidence, bool) {
	k, e, tripped := s.fraud.CountMalicious(d.tx, d.callerAttempt(), scope)
	if tripped {
		d.hits = append(d.hits, k)
	}
	return e, tripped
}

// checkFraud applies the fraud rules.
func (s *admission) checkFraud(d *decision) {
	var resellers []string
	if len(d.resellers) > 0 {
		resellers = payersOf("", d.resellers)[1:]
	}
	rate := highestRate(d.price.Rate, d.resellers)
	if d.fraud = s.fraud.Screen(s.watched(d), resellers, &rate, s.calls.ix.watched); d.fraud.RefusedBy != "" {
		d.code, d.detail = core.FraudSuspected, fraud.Detail(d.fraud.RefusedBy, d.fraud.Evidence)
	}
}

// checkSentFraud applies the fraud rules again if a chosen gateway rewrites the callee number to a form that the rules
// have not checked yet.
func (s *admission) checkSentFraud(d *decision) {
	if len(d.sent) > 0 {
		s.checkFraud(d)
	}
}

// checkSpending limits the initial talk time of a call to what the spending limits of the fraud rules allow, or rejects
// the call. A rejection does not count as a fraud rule violation if other live calls have reserved part of the limit,
// because those calls may end without spending that money.
func (s *admission) checkSpending(d *decision) {
	if len(d.fraud.Rules) == 0 {
		return
	}
	c := d.provisionalCall()
	quota, left, ok := s.charger.limitByFraud(&c, d.quota)
	d.quota = quota
	if ok {
		return
	}
	b := left.Breach()
	if left.Calls == 0 {
		d.fraud.Breaches = append(d.fraud.Breaches, b)
	}
	d.fraud.Reject(b.Rule.ID, b.Account, b.Evidence)
	d.code, d.detail = core.FraudSuspected, fraud.Detail(b.Rule.ID, b.Evidence)
}
