package calls

import (
	"cmp"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
)

// Questions returns the lookup queries needed for a call that starts at the given time. Servers charge per query, so it
// returns no queries for a call that would be rejected because of its source or its numbers.
func (s *State) Questions(b *StartCall, at core.Time) []directory.Question {
	return s.questions(at, func(r *admission) *decision { return r.requestInvite(nil, b, "") })
}

// questions returns the lookup queries for the request that the given function builds.
func (s *State) questions(at core.Time, build func(*admission) *decision) []directory.Question {
	if !s.directory.HasRemoteLookups() {
		return nil
	}
	r := s.admission.reader(at)
	return r.questionsOf(build(r))
}

func (s *admission) questionsOf(d *decision) (all []directory.Question) {
	s.run(d, callerSteps, identitySteps, []step{{RuleBlacklist, (*admission).checkOriginator}, {RuleBlacklist, (*admission).checkBlacklist}})
	if d.code == core.OK && d.access.CallsBack && d.is(fromDevice) { // the answers are kept for the callback
		if to := s.calls.services.CallbackTo(d.numbers.Callee.Number, d.caller); to != nil {
			return s.questionsOf(s.requestDial(nil, &dialOrder{Dial: *to, kind: KindCallback, entry: d.mappingGateway}))
		}
	}
	if d.code != core.OK || !d.applies(RuleLookups) {
		return nil
	}
	s.eachLookup(d, func(l *directory.Lookup) {
		if _, found := s.lists.TableValue(l.Table, d.lookedUp()); !found && l.URL != "" {
			q := directory.Question{Lookup: *l, Caller: number.Bare(d.caller), Callee: d.lookedUp()}
			if l.Signs && !d.identity.Signed() {
				q.Caller = cmp.Or(d.identity.Asserted, number.International(q.Caller))
				q.Attest = s.directory.Attestation(d.origin, q.Caller)
			}
			all = append(all, q)
		}
	})
	return all
}

// eachLookup calls f for each number lookup (such as a portability query) that applies to the call, sorted by ID. It
// stops early if f rejects the call.
func (s *admission) eachLookup(d *decision, f func(*directory.Lookup)) {
	if !s.directory.HasLookups() || d.access.CallsBack {
		return
	}
	device := d.entry
	if d.device != nil {
		device = d.mappingGateway
	}
	s.directory.LookupsFor(device, d.lookedUp(), func(l *directory.Lookup) bool {
		f(l)
		return d.code == core.OK
	})
}

// applyLookups applies the first routing number that a lookup provides. This number replaces any routing number sent by
// the customer, so that the customer cannot choose the price. The call is rejected with NoRoute if a required lookup
// failed. It is rejected with CalleeBlocked if a lookup blocks the call and the callee is not white-listed.
func (s *admission) applyLookups(d *decision) {
	s.completeRouting(d)
	if d.claimed = d.ported.Routing != ""; d.claimed && !s.plausibleRouting(d) {
		d.port(Porting{})
	}
	var all directory.LookupAnswer
	s.eachLookup(d, func(l *directory.Lookup) {
		a := s.directory.LookupAnswerOf(l, d.lookedUp(), d.start.Answers)
		switch all.Merge(&a); {
		case a.Failure != "" && l.Required:
			d.refuse(core.NoRoute, "lookup %q: %s", l.ID, a.Failure)
		case a.Blocked && d.flags&FlagWhite == 0:
			d.refuse(core.CalleeBlocked, "blocked by lookup %q", l.ID)
		}
	})
	d.identity.Categories = all.Categories
	if !d.identity.Signed() {
		d.identity.Obtained = all.Identity
	}
	if all.NewCaller != "" || all.NewCallee != "" {
		s.rewriteByLookup(d, &all)
	}
	if routing := all.Routing; routing != "" && !d.is(KindOnNet) {
		d.port(Porting{Routing: routing, Dipped: true})
		// Copy the prefix that a dial plan added for gateway selection onto the ported number's routing number, so that
		// the same gateways are selected.
		d.ported.Routing = d.numbers.Callee.Steering + routing
		d.ported.Routing = d.ported.Routing[:min(len(d.ported.Routing), number.MaxDigits)]
	}
}

// completeRouting converts the routing number that a customer has sent to the format of the callee.
func (s *admission) completeRouting(d *decision) {
	f := &d.numbers.Routing
	if f.Number == "" || number.Bare(f.Number) != f.Number || !s.env.Since(core.LevelRoutingNumbers) {
		return
	}
	switch whole, err := number.Routing(f.Number, d.lookedUp()); {
	case err != nil || whole == f.Number: // plausibleRouting decides
	case whole == "":
		d.port(Porting{Dipped: d.ported.Dipped})
	case len(f.Steering+whole) <= number.MaxDigits:
		steering := f.Steering
		d.port(Porting{Routing: whole, Dipped: d.ported.Dipped})
		d.ported.Routing = steering + whole
	}
}

// rewriteByLookup gives a call the numbers that a lookup server has returned. The rules that follow check both the old
// and the new numbers, and the call is priced by the new callee.
func (s *admission) rewriteByLookup(d *decision, a *directory.LookupAnswer) {
	if n := &d.numbers.Callee; a.NewCallee != "" && len(n.Steering+a.NewCallee) <= number.MaxDigits {
		d.replaceCallee(a.NewCallee)
		d.flags, d.diverted, a.Routing = d.flags&^FlagWhite, true, ""
		d.port(Porting{})
		s.applyNumberingPlans(d)
		s.findOnNet(d)
	}
	d.caller = cmp.Or(a.NewCaller, d.caller)
	d.numbers.Caller.Rewrite(d.caller)
}

// plausibleRouting reports whether to trust the routing number that a customer sent for a ported callee. The routing
// number is not trusted if its country differs from the callee's, or if it would make a premium call cheap.
func (s *admission) plausibleRouting(d *decision) bool {
	n := &d.numbers
	if number.Bare(d.ported.Routing) != d.ported.Routing || number.Any(n.Callee.All(), s.fraud.HighRisk) ||
		s.lists.PlaceOf(n.Callee.Number).Country != s.lists.PlaceOf(n.Routing.Number).Country {
		return false
	}
	for a := range s.ledger.ResellersOf(d.account) {
		if a.Resells() && s.ledger.TooCheapPorted(a, a.RateTable, d.resale()) {
			return false
		}
	}
	return !s.ledger.TooCheapPorted(d.account, cmp.Or(s.gatewayTable(d), d.account.RateTable), s.saleOf(d))
}

// lookedUp returns the called number as it is sent to lookup servers. Any prefix that a dial plan has added only to
// select routing gateways is removed.
func (d *decision) lookedUp() string { return number.Bare(d.numbers.Callee.Number) }
