package calls

import (
	"cmp"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/route"
	"tandem/fsm/stir"
)

// Verifies reports whether the node must verify the signature of a call before it proposes the call. It returns false
// for emergency calls, so that they never wait for a certificate.
func (b *StartCall) Verifies(s *State, at core.Time) bool {
	if s.Sender(b).Profile.Verify == stir.PolicyOff {
		return false
	}
	r := s.admission.reader(at)
	d := r.run(r.requestInvite(nil, b, ""), callerSteps)
	return d.code == core.OK && d.applies(RuleIdentity)
}

// assertedCaller returns the number in a trusted P-Asserted-Identity header after the device's dial plan, or "".
func (s *admission) assertedCaller(d *decision) string {
	if !d.profile.Trusted || d.start.Identity.Asserted == "" {
		return ""
	}
	d.shown.Asserted = d.start.Identity.AssertedNumber(d.profile)
	pai := number.Parties{Caller: number.Received(d.shown.Asserted)}
	s.rewrite(d, &pai)
	return number.Presented(pai.Caller.Current, d.shown.Asserted)
}

// readIdentity records what an INVITE says about its caller, and decides the result of STIR/SHAKEN verification.
func (s *admission) readIdentity(d *decision) {
	if !d.is(fromDevice | hops) {
		return
	}
	b, n, asserted := d.start, &d.numbers, s.assertedCaller(d)
	d.shown.Private = b.Identity.Private
	if s.stir.HasKeys() || s.directory.HasLookups() {
		d.identity.Asserted = asserted
	}
	switch {
	case d.is(hops | KindReplace): // a hop inherits the result of the original call
		return
	case d.profile.Verify != stir.PolicyOff:
		to, _ := number.Normalise(b.Identity.To)
		p := stir.Parties{Caller: []string{n.Caller.Received, d.caller}, Callee: []string{n.Callee.Received, n.Callee.Number}, To: to.Digits}
		if asserted != "" {
			p.Caller = []string{asserted}
		}
		s.stir.Note(&d.identity, b.Signed, s.stir.Judge(b.Signed, p).Result, p.Callee...)
	case b.Signed != nil:
		s.stir.Note(&d.identity, b.Signed, stir.Unchecked, n.Callee.Received, n.Callee.Number)
	}
	d.grade = d.identity.Grade()
	// A customer must not be able to avoid our signature by making one up. A carrier's signature is always passed on
	// (47 CFR 64.6302), and so is the signature of an emergency call, which is never verified. A trunk may belong to another
	// provider, so its signature is kept unless verification has failed.
	if v := &d.identity.Verdict; b.Signed != nil && !d.profile.Trusted && !d.profile.Foreign && !d.fromCarrier() && !d.is(KindEmergency) {
		v.Replaceable = v.Replaceable || v.Result >= stir.Invalid || v.Result == stir.Unchecked && d.phone != nil
	}
}

// checkIdentity rejects a call if its caller is invalid, or if the mapping gateway does not accept the result of
// STIR/SHAKEN verification.
func (s *admission) checkIdentity(d *decision) {
	asserted := s.assertedCaller(d)
	if fault := s.directory.CallerFault(d.profile, d.caller, asserted); fault != "" {
		d.refuse(core.InvalidCaller, "%s", fault)
	} else if d.device.OwnCallers && (!s.directory.OwnsCaller(d.account, d.caller) || asserted != "" && !s.directory.OwnsCaller(d.account, asserted)) {
		d.refuse(core.CallerForbidden, "gateway %q accepts only the caller numbers of account %q", d.mappingGateway, d.account.ID)
	} else if code := d.profile.Verify.Code(d.identity.Result); code != core.OK {
		d.refuse(code, "gateway %q does not accept the result of STIR/SHAKEN verification: %s", d.mappingGateway, d.identity.Verdict)
	}
}

// checkTransferredCaller checks a caller number that has entered the switch without a check, as in an emergency call.
func (s *admission) checkTransferredCaller(d *decision) {
	if d.unchecked {
		s.checkIdentity(d)
	}
}

// checkSignedTo decides whether outgoing INVITEs keep the To number of a signed call, which differs from the callee if
// the call has been forwarded. A carrier may route by To, so the number is kept only if the payer could call it.
func (s *admission) checkSignedTo(d *decision) {
	b, callee := d.start, &d.numbers.Callee
	if b.Signed == nil {
		return
	}
	parsed, _ := number.Normalise(b.Identity.To)
	to, plus := parsed.Digits, strings.HasPrefix(b.Identity.To, "+")
	if d.device != nil && !plus && to != callee.Received && to != callee.Number {
		to = strings.TrimPrefix(to, d.device.TechPrefix)
	}
	for _, n := range append([]string{callee.Number}, b.Signed.Dest...) { // remove any other prefix that the customer dials
		if n != "" && n != to && strings.HasSuffix(to, n) {
			to, plus = n, false
		}
	}
	if to != callee.Number && number.Spells(to, callee.Number) { // a carrier could read a national number as an international one
		to, plus = callee.Number, false
	}
	if to == "" || to != callee.Number && !s.mayCall(d, to) {
		return
	}
	d.identity.To = to
	if plus {
		d.identity.To = "+" + to
	}
}

// mayCall reports whether a second number in the INVITE passes the rules of the call and of all its routes. Unless
// a verified signature proves that the call was forwarded, the number must not cost more than the callee.
func (s *admission) mayCall(d *decision, n string) bool {
	if d.is(hops) && n == s.calls.original(d.waiting).Destination().Callee() {
		return true // the original call has passed the rules with this number
	}
	if d.is(KindOnNet) { // no carrier gets this call, and a call that forwards it is checked again
		return true
	}
	if d.is(KindEmergency) {
		return false
	}
	other := *d
	other.setCallee(n)
	other.port(Porting{})
	other.flags, other.sent, other.hits, other.resellers, other.steering = d.flags&^FlagWhite, nil, nil, nil, ""
	s.run(&other, []step{{0, (*admission).applyNumberingPlans}}, numberSteps, priceSteps)
	if other.code != core.OK || d.identity.Result != stir.Passed && other.costsMore(d.price.Rate, d.resellers) {
		return false
	}
	w := s.routingFor(&other)
	defer s.routingFor(d)
	return !slices.ContainsFunc(d.routes, func(k Candidate) bool {
		g := s.directory.FindRoutingGateway(k.Gateway)
		tech, added := strings.CutSuffix(k.Callee, d.numbers.Callee.Number) // the carrier would remove this prefix from n too
		return g == nil || added && tech != "" && strings.HasPrefix(n, tech) || w.take(g, new(s.directory.RouteDataOf(g.ID)), w.quoteOne(g)) != route.Usable
	})
}

// checkOriginator rejects a call whose caller is on the do-not-originate list.
func (s *admission) checkOriginator(d *decision) {
	if s.lists.NeverCalls(&d.numbers.Caller) {
		d.refuse(core.DoNotOriginate, "caller %q is on the do-not-originate list", d.numbers.Caller.Received)
	}
}

// signing returns how the call is signed for a routing gateway, or nil if it is not signed.
func (s *admission) signing(d *decision, c *Candidate) *stir.Signing {
	if !s.stir.HasKeys() && d.identity.Obtained == "" {
		return nil
	}
	callee := cmp.Or(c.Translated, d.numbers.Callee.Number)
	return s.directory.Signing(d.origin, &d.identity, directory.Outgoing{
		Egress: c.Egress, Payer: d.account, Caller: number.Presented(cmp.Or(c.Pooled, d.caller), c.Caller),
		Callee: callee, Diverted: d.diverted || d.is(hops|KindRedirect) || callee != d.numbers.Callee.Number,
	})
}
