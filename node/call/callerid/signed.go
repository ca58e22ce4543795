package callerid

import (
	"strings"

	"tandem/fsm/calls"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/stir"
	"tandem/node/call/passport"
	"tandem/sip"
)

// signatures returns the caller's Identity headers and their Date (RFC 8224), if the gateway or phone gets them. A
// transit switch does not check whether a signature still matches the call, but passes it on (47 CFR 64.6302).
func (c Caller) signatures(out *directory.Profile, phone, disclose bool) (headers sip.Headers) {
	if out.Signatures == directory.SignaturesNone || !disclose && (phone || out.Signatures == directory.SignaturesDisclosed) {
		return nil
	}
	for _, value := range c.Kept.All("Identity") {
		if passport.IsToken(value) {
			headers.Add("Identity", value)
		}
	}
	if date := c.Kept.Get("Date"); date != "" && headers != nil {
		headers.Add("Date", date)
	}
	return headers
}

// KeepTo restores the caller's original To number in an outgoing INVITE that passes on a signature, if that number has
// passed the rules (see [stir.Record]). An INVITE to a phone is not changed, because a phone does not verify signatures
// and needs To to tell which of its numbers is called.
func (c Caller) KeepTo(spec *sip.InviteSpec, candidate *calls.Candidate) {
	if to := c.Identity.Value().To; to != "" && spec.Pass.Get("Identity") != "" && candidate.Contact == "" {
		spec.To = WithUser(spec.To, to)
	}
}

// WithUser returns a To header that we have built, with another number as its user part. It changes nothing if the
// header has that number already.
func WithUser(to, n string) string {
	start, rest, _ := strings.Cut(to, ":")
	if user, host, found := strings.Cut(rest, "@"); found && user != "+"+n {
		return start + ":" + UserPart(n) + "@" + host
	}
	return to
}

// verstatOf returns the result of verification in an address, or "" if the address has none. The parameter belongs in
// the user part (3GPP TS 24.229 section 7.2A.20), but some networks put it after the host or after the URI.
func verstatOf(a *sip.Address) string {
	for _, parameters := range [...]string{a.URI.User, a.URI.Params, a.Params} {
		for p := range strings.SplitSeq(parameters, ";") {
			if name, value, _ := strings.Cut(p, "="); strings.EqualFold(name, "verstat") && isToken(value) && len(value) <= maxDisplay {
				return value
			}
		}
	}
	return ""
}

// verstat returns the value of verstat for a caller number that we send, or "" for none. If we have verified the call,
// the value is our own result. Otherwise it is the value that came with the number, and only between trusted gateways.
func (c Caller) verstat(out *directory.Profile, phone bool, sent string, came Person) string {
	verdict := c.Identity.Value().Verdict
	own := verdict.Result.Verstat()
	switch {
	case out.NoVerstat, own == "" && came.verstat == "":
		return ""
	case own == stir.VerstatPassed && !number.Spells(DigitsOf(sent), verdict.Orig): // we show a number that was not signed
		return stir.VerstatNone
	case own != "":
		return own
	case c.Profile.Trusted && (out.Trusted || phone) && sameNumber(DigitsOf(sent), DigitsOf(came.User)):
		return came.verstat
	}
	return ""
}

func sameNumber(a, b string) bool { return number.Spells(a, b) || number.Spells(b, a) }

// withVerstat adds verstat to a URI that we have built. The parameter needs a URI with a telephone number.
func withVerstat(uri, verstat string) string {
	if verstat == "" {
		return uri
	}
	user, host, isSIP := strings.Cut(uri, "@")
	if _, n, _ := strings.Cut(user, ":"); DigitsOf(n) == "" {
		return uri
	}
	if user += ";verstat=" + verstat; isSIP {
		return user + "@" + host + ";user=phone"
	}
	return user
}

// marked returns the received identity whose verstat applies to p: p itself, or else the first identity that has one.
func (id *Identity) marked(p Person) Person {
	for _, other := range id.asserted {
		if p.verstat == "" {
			p = other
		}
	}
	if p.verstat == "" {
		return id.from
	}
	return p
}
