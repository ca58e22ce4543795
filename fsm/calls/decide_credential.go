package calls

import "tandem/fsm/core"

// checkCredential rejects a call that exceeds the short-lived credential with which its phone has authenticated.
func (s *admission) checkCredential(d *decision) {
	if d.credential == "" {
		return
	}
	switch k := d.phone.Credential(d.credential, s.env.Now); {
	case k == nil:
		d.refuse(core.CalleeForbidden, "the credential of phone %s has expired or was revoked", d.phone.Number)
	case !k.Allows(d.numbers.Callee.Number):
		d.refuse(core.CalleeForbidden, "the credential of phone %s does not allow calls to %s", d.phone.Number, d.numbers.Callee.Number)
	case k.Calls == 0:
		d.refuse(core.CalleeForbidden, "the credential of phone %s has no calls left", d.phone.Number)
	default:
		d.allowed = k.MaxLength
		d.port(Porting{}) // a routing number in the INVITE could lead to another destination
	}
}

// CredentialOf returns the ID of the credential with which the party of a leg has called or has registered, or "".
func (c *Call) CredentialOf(leg Legs) string {
	switch {
	case leg == LegA:
		return c.Credential
	case len(c.Candidates) == 0:
		return ""
	}
	return c.candidate().Flow.Credential
}

const (
	notItsCall             = "a short-lived credential can replace only its own calls"
	noCallbackByCredential = "a short-lived credential cannot request a callback"
)

// mayReplace reports whether a party with the given credential, or "" for none, may name a leg in a Replaces header.
func (s *State) mayReplace(credential string, of CallLeg) bool {
	c := s.live.Get(of.Call)
	return credential == "" || c == nil || c.CredentialOf(of.Leg) == credential
}
