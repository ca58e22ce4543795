package carry

import (
	"cmp"
	"slices"
	"strings"

	"tandem/fsm/calls"
	"tandem/fsm/directory"
	"tandem/fsm/headers"
	"tandem/fsm/number"
	"tandem/node/call/callerid"
	"tandem/node/call/internal/isup"
	"tandem/node/call/rewrite"
	"tandem/sip"
)

// Ported returns the parameters for the user part of the Request-URI that tell a gateway the result of a portability
// lookup, so that the gateway need not repeat it (RFC 4694 section 5).
func Ported(p calls.Porting) (parameters string) {
	if p.Dipped {
		parameters = ";npdi"
	}
	if rn := p.Routing; number.Bare(rn) == rn && rn != "" {
		parameters += ";rn=+" + rn
	}
	return parameters
}

// Invite completes an outgoing INVITE that already has the caller's identity. It adds the cargo of the caller's INVITE,
// and then applies the gateway's URI settings, fixed headers and outgoing rules. The arguments received and kept
// describe the caller's INVITE; see [callerid.KeptHeaders]. The error is a [*Rejection].
//
// The result depends only on what is committed when the call starts, so every node builds the same INVITE.
func (c *Call) Invite(req *sip.Request, to Leg, received *sip.InviteState, kept sip.Headers) error {
	s := &to.Profile.Carry
	if c.Plan.Emergency {
		disclose(req, to)
	}
	if c.invite != nil {
		k := c.cross(c.invite.Cargo, headers.Invite, c.caller(), to)
		if c.bare == to.Attempt.Gateway {
			k.Parts = nil
		}
		var change isup.Change
		if slices.ContainsFunc(k.Parts, isISUP) {
			change = c.isupChange(req, to, &sip.Request{URI: received.URI, From: received.From, Headers: kept})
		}
		c.adapt(&k, change)
		req.Headers, req.Parts = append(req.Headers, k.Headers...), k.Parts
	}
	if c.Plan.Profile.Trusted && to.Profile.Trusted || s.PassParams != "" || c.Plan.Emergency {
		c.passParams(req, to, received, kept)
	}
	if s.UserPhone || s.Plus || s.FromDomain != "" || s.TrunkGroup != "" {
		shape(req, s)
	}
	if s.ServiceURN && c.Plan.Emergency {
		toService(req, received.URI)
	}
	shown := c.Plan.Emergency && showsCaller(req, to)
	req.Headers = c.withFixed(req.Headers, s)
	err := c.runOutgoing(req, to)
	if shown && !showsCaller(req, to) {
		assertCaller(req, to)
	}
	return err
}

// runOutgoing applies a gateway's outgoing rules to the first INVITE.
func (c *Call) runOutgoing(req *sip.Request, to Leg) error {
	s := &to.Profile.Carry
	if s.Pinned == "" {
		return nil
	}
	m, f := ofRequest(req), c.facts(c.Plan, to)
	m.First, f.Stored = true, cmp.Or(c.invite, &invite{}).stored // values from earlier attempts are not committed
	before := f.Stored.Map()
	rejecting := c.Engine.run(s.Pinned, headers.Outgoing, &m, &f)
	req.URI, req.From, req.To, req.Headers = m.Line, m.From, m.To, m.Headers
	for name, value := range f.Stored.All() {
		if old, had := before[name]; !had || old != value {
			c.Stored, _ = c.Stored.With(name, value)
		}
	}
	if rejecting != nil {
		return c.reject(rejecting)
	}
	return nil
}

// disclose makes sure that an emergency service gets the caller's number, even if the caller withholds it.
func disclose(req *sip.Request, to Leg) {
	from := rewrite.Parse(req.From)
	if to.Attempt.Caller != "" && anonymous(&from) && req.Headers.Get("P-Asserted-Identity") == "" {
		assertCaller(req, to)
	}
}

// showsCaller reports whether From or P-Asserted-Identity has the caller's number. It compares only the last digits,
// because a rule may have written the number in a national format.
func showsCaller(req *sip.Request, to Leg) bool {
	digits := callerid.DigitsOf(to.Attempt.Caller)
	return digits != "" && slices.ContainsFunc(append(req.Headers.List("P-Asserted-Identity"), req.From), func(value string) bool {
		a := rewrite.Parse(value)
		user, _ := a.Get(headers.User, "")
		return strings.HasSuffix(user, digits[max(len(digits)-shortestE164, 0):])
	})
}

// assertCaller adds the caller's number as P-Asserted-Identity. A second identity is written as a tel URI if the number
// has a country code (RFC 3325 section 9.1).
func assertCaller(req *sip.Request, to Leg) {
	contact := rewrite.Parse(req.Headers.Get("Contact"))
	host, _ := contact.Get(headers.Host, "")
	value := callerid.From("", to.Attempt.Caller, host)
	if digits := callerid.DigitsOf(to.Attempt.Caller); isE164(digits) && strings.Contains(req.Headers.Get("P-Asserted-Identity"), "sip:") {
		value = "<tel:+" + digits + ">"
	}
	req.Headers.Add("P-Asserted-Identity", value)
}

func anonymous(a *rewrite.Address) bool {
	host, _ := a.Get(headers.Host, "")
	return host == "anonymous.invalid"
}

// toService addresses an emergency call to its service, and names the gateway in a Route header (RFC 6881 section 9.2).
func toService(req *sip.Request, dialled string) {
	if req.Headers.Get("Route") == "" {
		gateway := rewrite.ParseURI(req.URI)
		gateway.Remove(headers.User, "")
		gateway.Remove(headers.URIParam, "user")
		req.Headers.Add("Route", "<"+gateway.String()+";lr>")
	}
	service, ok := number.Service(dialled)
	if !ok {
		service = "sos"
	}
	req.URI = number.ServicePrefix + service
}

// isupChange says how an IAM must change so that it agrees with the outgoing INVITE. The called number is always
// replaced, because no rule has checked it. A trusted sender's calling number is kept if it is a form of the SIP caller or
// of the asserted number, and the switch has not changed the caller.
func (c *Call) isupChange(req *sip.Request, to Leg, received *sip.Request) isup.Change {
	encode := func(internal, sent string) *isup.Number {
		digits := callerid.DigitsOf(sent)
		global := strings.HasPrefix(sent, "+") || isE164(digits) && (digits == internal || to.Profile.Carry.Plus)
		return &isup.Number{Digits: digits, International: global}
	}
	caller := encode(c.Plan.Caller, to.Attempt.Caller)
	var checked func(isup.Number) bool
	if caller.Digits == callerid.DigitsOf(callerid.CallerOf(received)) && (c.Plan.Profile.Trusted || caller.Digits == "") {
		asserted := ""
		if who := callerid.ReadIdentity("", "", received.Headers); c.Plan.Profile.Trusted {
			asserted = new(who.Choices()).AssertedNumber(&c.Plan.Profile)
		}
		checked = c.checkedCallers(caller.Digits, asserted)
	}
	return isup.Change{
		Callee:    encode(c.Plan.Callee, to.Attempt.Callee),
		Caller:    caller,
		Checked:   checked,
		Hide:      callerid.ReadIdentity("", "", req.Headers).Private,
		Show:      to.Profile.Privacy == directory.PrivacyNone,
		Untrusted: !to.Profile.Trusted && to.Profile.Privacy != directory.PrivacyPass && !c.Plan.Emergency,
	}
}

// checkedCallers returns the value of [isup.Change.Checked] for the given caller numbers, which have passed the rules. An
// emergency service gets every calling number.
func (c *Call) checkedCallers(callers ...string) func(isup.Number) bool {
	return func(n isup.Number) bool {
		return c.Plan.Emergency || slices.ContainsFunc(callers, func(caller string) bool {
			return n.Digits == caller || !n.International && number.Spells(n.Digits, caller)
		})
	}
}

// shortestE164 is the length of the shortest number that is assumed to have a country code.
const shortestE164 = 7

func isE164(user string) bool {
	return len(user) >= shortestE164 && user[0] != '0' && strings.Trim(user, "0123456789") == ""
}

// maxParam is the length in bytes of the longest URI parameter that is passed on, and maxParams limits their number in
// one URI. The limits keep From small enough for a dialog.
const maxParam, maxParams = 64, 6

// passParams copies the URI parameters that cross from the caller's INVITE.
func (c *Call) passParams(req *sip.Request, to Leg, received *sip.InviteState, kept sip.Headers) {
	p := c.path(c.caller(), to, nil)
	pass := func(source string, target *string, parse func(string) rewrite.Address) {
		if !mayPass(source, &p) {
			return
		}
		from, out, n := parse(source), parse(*target), 0
		for _, part := range [...]headers.Part{headers.UserParam, headers.URIParam} {
			for _, param := range from.Params(part) {
				name, value, _ := strings.Cut(param, "=")
				if !headers.ValidName(name) || !headers.Param(name).Crosses(name, headers.Invite, &p, p.To.PassParams) {
					continue
				}
				if n++; len(param) > maxParam || n > maxParams {
					c.Engine.count(Dropped)
				} else if out.Set(part, name, value) {
					*target = out.String()
				}
			}
		}
	}
	uri, from, _ := c.Seen(received)
	pass(uri, &req.URI, rewrite.ParseURI)
	pass(from, &req.From, rewrite.Parse)
	for i, h := range req.Headers {
		if h.Name == "P-Asserted-Identity" {
			pass(kept.Get(h.Name), &req.Headers[i].Value, rewrite.Parse)
		}
	}
}

// mayPass reports whether an address seems to have a URI parameter that crosses. This quick test avoids parsing the
// address in most calls.
func mayPass(address string, p *headers.Path) bool {
	uri, _, _ := strings.Cut(address[strings.LastIndexByte(address, '<')+1:], ">")
	_, params, _ := strings.Cut(uri, ";")
	for param := range strings.SplitSeq(params, ";") {
		if end := strings.IndexAny(param, "=@"); end >= 0 {
			param = param[:end]
		}
		if param != "" && headers.Param(param).Crosses(param, headers.Invite, p, p.To.PassParams) {
			return true
		}
	}
	return false
}

// shape writes the URIs of an INVITE in the form that a gateway's settings ask for.
func shape(req *sip.Request, s *headers.Settings) {
	edit := func(value *string, a rewrite.Address, caller bool) {
		if anonymous(&a) {
			return
		}
		user, _ := a.Get(headers.User, "")
		if s.Plus && isE164(user) {
			a.Set(headers.User, "", "+"+user)
		}
		if _, isSIP := a.Get(headers.Host, ""); s.UserPhone && isSIP && callerid.DigitsOf(user) != "" {
			a.Set(headers.URIParam, "user", "phone")
		}
		if caller && s.FromDomain != "" {
			a.Set(headers.Host, "", s.FromDomain)
		}
		*value = a.String()
	}
	uri := rewrite.ParseURI(req.URI)
	if s.TrunkIn != headers.TrunkInContact {
		setTrunkGroup(&uri, s)
	}
	edit(&req.URI, uri, false)
	edit(&req.To, rewrite.Parse(req.To), false)
	edit(&req.From, rewrite.Parse(req.From), true)
	for i, h := range req.Headers {
		switch h.Name {
		case "P-Asserted-Identity", "P-Preferred-Identity", "Remote-Party-ID", "Diversion":
			edit(&req.Headers[i].Value, rewrite.Parse(h.Value), true)
		case "Contact":
			if contact := rewrite.Parse(h.Value); s.TrunkIn != headers.TrunkInURI {
				setTrunkGroup(&contact, s)
				req.Headers[i].Value = contact.String()
			}
		}
	}
}

// setTrunkGroup adds a gateway's trunk group to a URI. RFC 4904 section 5 requires both parameters.
func setTrunkGroup(a *rewrite.Address, s *headers.Settings) {
	if host, _ := a.Get(headers.Host, ""); s.TrunkGroup != "" {
		a.Set(headers.UserParam, "tgrp", s.TrunkGroup)
		a.Set(headers.UserParam, "trunk-context", cmp.Or(s.TrunkContext, host))
	}
}

// Retry reports whether a failed INVITE is worth sending again without its body parts, because the status suggests
// that the gateway cannot read them. If so, [Call.Invite] leaves them out for this gateway from now on.
func (c *Call) Retry(req *sip.Request, status int) bool {
	unreadable := status == 400 || status == 413 || status == 415 || status == 424 || status == 513
	if req == nil || len(req.Parts) == 0 || !unreadable && !(c.Plan.Emergency && (status == 488 || status == 500 || status == 501)) {
		return false
	}
	c.bare = c.Owner.Leg(req.CallID).Attempt.Gateway
	c.Engine.count(Retried)
	return true
}
