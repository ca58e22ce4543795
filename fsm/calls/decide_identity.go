package calls

import (
	"cmp"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/stir"
)

// Verifies reports whether the node must verify the signature of a call before it proposes the call. It returns false
// for emergency calls, so that they never wait for a certificate.
func (b *StartCall) Verifies(s *State, at core.Time) bool {
	if s.Sender(b).Profile.Verify == stir.PolicyOff {
		return false
	}
	r, d := s.admission.reader(at), &decision{call: b.Call}
	d.run(b, r.findIngress, r.applyDialPlan, r.checkEntry)
	return d.code == core.OK && d.flags&FlagEmergency == 0 && d.dial == nil
}

// checkIdentity decides the result of STIR/SHAKEN verification, and rejects the call if its caller is invalid or if the
// mapping gateway does not accept the result. A call that a phone has forwarded inherits the original call's result.
func (s *admission) checkIdentity(d *decision, b *StartCall) {
	in, n, asserted := &d.ingress.Profile, &d.numbers, ""
	if d.origin = (directory.Origin{Profile: in, Account: d.account.ID}); in.Trusted && b.Identity.Asserted != "" {
		sent := b.Identity.AssertedNumber(in)
		d.shown.Asserted = sent
		pai := number.Parties{Caller: number.Received(sent)}
		s.rewrite(d, &pai)
		asserted = number.Presented(pai.Caller.Current, sent)
	}
	if d.shown.Private = b.Identity.Private; s.stir.HasKeys() || s.directory.HasLookups() {
		d.identity.Asserted = asserted
	}
	switch {
	case d.forwarders != nil:
		first := s.calls.original(s.calls.live.Get(b.Forwarded))
		d.identity.Verdict, d.origin = first.Identity.Value().Verdict, directory.Origin{Profile: &first.Profile, Account: first.Account, Diverted: true}
		if first.DID != "" { // the caller is not the DID's customer, so we cannot vouch for its number
			d.origin.Account = ""
		}
		d.identity.Forwardable = first.Identity.Value().Forwardable
	case in.Verify != stir.PolicyOff && d.dial == nil:
		to, _ := number.Normalise(b.Identity.To)
		p := stir.Parties{Caller: []string{n.Caller.Received, d.caller}, Callee: []string{n.Callee.Received, n.Callee.Number}, To: to.Digits}
		if asserted != "" {
			p.Caller = []string{asserted}
		}
		s.stir.Note(&d.identity, b.Signed, s.stir.Judge(b.Signed, p).Result, p.Callee...)
	case b.Signed != nil:
		s.stir.Note(&d.identity, b.Signed, stir.Unchecked, n.Callee.Received, n.Callee.Number)
	}
	if d.flags&FlagEmergency != 0 || d.dial != nil || d.phone != nil {
		return
	}
	callers := directory.Callers{State: s.directory}
	if fault := callers.Fault(in, d.caller, asserted); fault != "" {
		d.refuse(core.InvalidCaller, "%s", fault)
	} else if d.ingress.OwnCallers && (!callers.Owns(d.account, d.caller) || asserted != "" && !callers.Owns(d.account, asserted)) {
		d.refuse(core.CallerForbidden, "gateway %q accepts only the caller numbers of account %q", d.ingress.ID, d.account.ID)
	} else if code := in.Verify.Code(d.identity.Result); code != core.OK {
		d.refuse(code, "gateway %q does not accept the result of STIR/SHAKEN verification: %s", d.ingress.ID, d.identity.Verdict)
	}
}

// checkOriginator rejects a call whose caller is on the do-not-originate list.
func (s *admission) checkOriginator(d *decision, _ *StartCall) {
	if d.flags&FlagEmergency == 0 && s.lists.NeverCalls(&d.numbers.Caller) {
		d.refuse(core.DoNotOriginate, "caller %q is on the do-not-originate list", d.numbers.Caller.Received)
	}
}

// signing returns how the call is signed for a routing gateway, or nil if it is not signed.
func (s *admission) signing(d *decision, c *Candidate) *stir.Signing {
	if !s.stir.HasKeys() && d.identity.Obtained == "" {
		return nil
	}
	callee := cmp.Or(c.Translated, d.numbers.Callee.Number)
	return (directory.Callers{State: s.directory}).Signing(d.origin, &d.identity, directory.Outgoing{
		Egress: c.Egress, Payer: d.account, Caller: number.Presented(cmp.Or(c.Pooled, d.caller), c.Caller),
		Callee: callee, Translated: callee != d.numbers.Callee.Number,
	})
}
