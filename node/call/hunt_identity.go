package call

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"tandem/fsm/calls"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/sip"
)

// maxIdentities bounds what is read and sent of each identity header; maxDiversions
// is the usual bound of forwardings.
const (
	maxIdentities = 2 // one sip and one tel URI (RFC 3325 section 9.1)
	maxDiversions = 5
)

// identity is what the caller's INVITE says about who calls. Nothing of it reaches
// the other leg as it came: what goes there is made anew of numbers,
// so that no header, however it is spelt or folded, takes names or addresses along.
type identity struct {
	private     bool   // the caller asks not to be shown
	privacy     string // how
	asserted    []person
	preferred   []person
	remoteParty []person
	diversions  []diversion
	display     string       // of From
	called      string       // user part of To
	from, to    string       // digits that a signature speaks of
	signed      []sip.Header // Identity and its Date (RFC 8224)
}

// diversion is one forwarding before us (RFC 5806).
type diversion struct{ user, reason, counter, privacy, screen string }

// keptHeaders are the headers of an INVITE that a survivor needs to send the call
// on as its owner would: those that pass, and those that say who calls.
func keptHeaders(in sip.Headers) sip.Headers {
	kept := sip.Headers{}
	for _, h := range in {
		if len(h.Value) <= maxHeader && (passes(h.Name) || identifies(h.Name) || extends(h.Name)) && len(kept) < maxPass {
			kept = append(kept, h)
		}
	}
	return kept
}

// chargingVector correlates the charging records of trusted networks (RFC 7315
// section 4.6); it goes on between them alone.
const chargingVector = "p-charging-vector"

// passes reports a header that goes on as it came.
func passes(name string) bool {
	return !strings.EqualFold(name, "Privacy") && len(sip.PassedHeaders(sip.Headers{{Name: name}})) == 1
}

// identifies reports a header that an identity is read from.
func identifies(name string) bool {
	switch strings.ToLower(name) {
	case "p-asserted-identity", "p-preferred-identity", "remote-party-id", "privacy", "diversion", "history-info", "identity", "date",
		chargingVector:
		return true
	}
	return false
}

// extends reports a header that says what the caller's side can do.
func extends(name string) bool {
	switch strings.ToLower(name) {
	case "supported", "require", "session-expires", "min-se", "allow":
		return true
	}
	return false
}

// passedOn are the kept headers that go on as they came.
func passedOn(kept sip.Headers) sip.Headers {
	return slices.DeleteFunc(slices.Clone(kept), func(h sip.Header) bool { return !passes(h.Name) })
}

// readIdentity takes the identity out of an INVITE's headers.
func readIdentity(from, to string, headers sip.Headers) identity {
	id := identity{
		asserted: people(headers, "P-Asserted-Identity"), preferred: people(headers, "P-Preferred-Identity"),
		remoteParty: people(headers, "Remote-Party-ID"), diversions: readDiversions(headers),
		privacy: strings.ToLower(strings.Join(headers.All("Privacy"), ";")),
	}
	if a, err := sip.ParseAddress(from); err == nil {
		id.private, id.from, id.display = anonymous(a.URI), digitsOf(subscriber(a.URI)), bounded(a.Display)
	}
	if a, err := sip.ParseAddress(to); err == nil {
		id.to, id.called = digitsOf(subscriber(a.URI)), bounded(subscriber(a.URI))
	}
	if asksPrivacy(id.privacy) || restricted(headers) {
		id.private = true
	}
	signatures := headers.All("Identity")
	for _, value := range signatures[:min(len(signatures), maxIdentities)] {
		id.signed = append(id.signed, sip.Header{Name: "Identity", Value: value})
	}
	if date := headers.Get("Date"); date != "" && len(signatures) > 0 {
		id.signed = append(id.signed, sip.Header{Name: "Date", Value: date})
	}
	return id
}

// choices are what the state machine may choose the numbers from.
func (id *identity) choices() calls.Identity {
	choice := calls.Identity{
		Display: id.display, To: id.called,
		RemoteParty: userOf(id.remoteParty), Asserted: userOf(id.asserted), Preferred: userOf(id.preferred),
	}
	if len(id.diversions) > 0 {
		choice.Diversion = id.diversions[0].user
	}
	return choice
}

// anonymous reports a URI that names nobody (RFC 3323 section 4.1.1.3).
func anonymous(u sip.URI) bool {
	return u.User == "" || strings.EqualFold(u.User, "anonymous") || strings.EqualFold(u.Host, "anonymous.invalid")
}

// asksPrivacy reads the values of Privacy (RFC 3323 section 4.2, RFC 3325 section 9.3).
func asksPrivacy(values string) bool {
	for value := range strings.FieldsFuncSeq(values, func(r rune) bool { return r == ';' || r == ',' || r == ' ' }) {
		switch value {
		case "id", "user", "header", "session":
			return true
		}
	}
	return false
}

// restricted reports that Remote-Party-ID asks for privacy.
func restricted(headers sip.Headers) bool {
	for _, value := range headers.List("Remote-Party-ID") {
		if a, err := sip.ParseAddress(value); err == nil {
			if p, ok := a.Param("privacy"); ok && !strings.EqualFold(p, "off") {
				return true
			}
		}
	}
	return false
}

func readDiversions(headers sip.Headers) (list []diversion) {
	for _, value := range headers.List("Diversion") {
		a, err := sip.ParseAddress(value)
		if err != nil || a.URI.User == "" || len(a.URI.User) > maxRaw {
			continue
		}
		d := diversion{user: subscriber(a.URI)}
		for name, to := range map[string]*string{"reason": &d.reason, "counter": &d.counter, "privacy": &d.privacy, "screen": &d.screen} {
			value, _ := a.Param(name)
			*to = strings.Trim(value, `"`) // RFC 5806 section 9: each may be a quoted string
		}
		if list = append(list, d); len(list) == maxDiversions {
			break
		}
	}
	if len(list) == 0 {
		return fromHistory(headers)
	}
	return list
}

// bounded drops what is too long to be a number.
func bounded(user string) string {
	if len(user) > maxRaw {
		return ""
	}
	return user
}

// digitsOf is a number in the form in which two are compared.
func digitsOf(user string) string {
	n, err := number.Normalise(user)
	if err != nil {
		return ""
	}
	whole, _ := n.Whole(nil) // one that is local to an unknown place compares to nothing
	return whole
}

// present makes what an egress learns about the caller: From, and the headers that its profile
// wants.
func (h *hunt) present(candidate *calls.Candidate) (sender string, headers sip.Headers) {
	id, in, out := readIdentity(h.setup.invite.From, h.setup.invite.To, h.setup.pass), &h.plan.Profile, &candidate.Profile
	hide := id.private
	switch out.Privacy {
	case directory.PrivacyID:
		hide = true
	case directory.PrivacyNone:
		hide = false
	}
	disclose := out.Trusted || !hide || out.Privacy == directory.PrivacyPass // who it is
	host := h.domain(candidate)
	places, _ := number.ParsePlaces(in.Contexts) // it was checked when it was set
	named := in.Trusted && out.Trusted || isPhone(candidate.Gateway)
	if out.CallerName == directory.NameNone || out.CallerName == directory.NameAuto && !named {
		id.unname()
	}
	sender = from(id.display, cmp.Or(candidate.Caller, h.namedCaller()), host)
	if hide && out.Privacy != directory.PrivacyPass {
		sender = from("", "", host)
	}
	if disclose {
		headers = h.identities(&id, candidate, host, places, hide)
	}
	switch {
	case out.Privacy == directory.PrivacyPass && id.privacy != "":
		headers.Add("Privacy", id.privacy)
	case hide:
		headers.Add("Privacy", "id")
	}
	if out.Diversion && in.Trusted {
		for _, d := range id.diversions {
			headers.Add("Diversion", d.header(host, places, out.Trusted))
		}
	}
	if vector := h.setup.pass.Get(chargingVector); vector != "" && in.Trusted && out.Trusted {
		headers.Add("P-Charging-Vector", vector)
	}
	// The signature is over these two numbers and the time; it stands as long as they do (RFC 8224
	// section 4.1), and it discloses no more than From.
	if len(id.signed) > 0 && !hide && id.from != "" && id.from == digitsOf(candidate.Caller) && id.to == digitsOf(candidate.Callee) {
		headers = append(headers, id.signed...)
	}
	return sender, headers
}

// unname takes the names out, so that numbers are left.
func (id *identity) unname() {
	id.display = ""
	for _, list := range [...][]person{id.asserted, id.preferred, id.remoteParty} {
		for i := range list {
			list[i].display = ""
		}
	}
}

// identities are the headers that name the caller.
func (h *hunt) identities(id *identity, candidate *calls.Candidate, host string, places []number.Place, hide bool) (headers sip.Headers) {
	out := &candidate.Profile
	auto := directory.IdentityNone
	if out.Trusted && h.plan.Profile.Trusted {
		auto = directory.IdentityPass
	}
	if !h.plan.Profile.Trusted {
		// RFC 3325 section 5: an untrusted caller's claim must not go on as if we vouched for it.
		id.asserted, id.remoteParty = nil, nil
	}
	add := func(name string, mode, auto directory.IdentityMode, came []person, params string) {
		if mode == directory.IdentityAuto {
			mode = auto
		}
		switch {
		case mode == directory.IdentityCaller && candidate.Caller != "":
			came = []person{{display: id.display, user: candidate.Caller}}
		case mode != directory.IdentityPass:
			return
		}
		for _, p := range came {
			if uri := p.uri(host, places); uri != "" {
				headers.Add(name, quoted(p.display)+"<"+uri+">"+params)
			}
		}
	}
	add("P-Asserted-Identity", out.Asserted, auto, id.asserted, "")
	add("P-Preferred-Identity", out.Preferred, directory.IdentityNone, id.preferred, "")
	privacy := ";privacy=off"
	if hide {
		privacy = ";privacy=full"
	}
	add("Remote-Party-ID", out.RemoteParty, directory.IdentityNone, id.remoteParty, ";party=calling;screen=yes"+privacy)
	return headers
}

// namedCaller is the caller of an INVITE whose From has a name for a number, as offices give
// to their rooms: it says more than nobody. No number rules apply to it.
func (h *hunt) namedCaller() string {
	a, err := sip.ParseAddress(h.setup.invite.From)
	if err != nil || h.plan.Caller != "" || anonymous(a.URI) || len(a.URI.User) > maxRaw {
		return ""
	}
	name, _, _ := strings.Cut(a.URI.User, ";")
	if digitsOf(name) != "" { // a number that is local to a place which nobody knows
		return ""
	}
	return safeUser(a.URI.User)
}

// header is the Diversion header for a gateway. If the diverting party wants privacy, an
// untrusted gateway does not learn its number (RFC 5806 section 7).
func (d diversion) header(host string, places []number.Place, trusted bool) string {
	text := "<" + person{user: d.user}.uri(host, places) + ">"
	if text == "<>" || d.privacy != "" && !strings.EqualFold(d.privacy, "off") && !trusted {
		text = "<sip:anonymous@anonymous.invalid>"
	}
	if isToken(d.reason) {
		text += ";reason=" + d.reason
	}
	if n, err := strconv.ParseUint(d.counter, 10, 8); err == nil {
		text += ";counter=" + strconv.FormatUint(n, 10)
	}
	if isToken(d.privacy) {
		text += ";privacy=" + d.privacy
	}
	if isToken(d.screen) {
		text += ";screen=" + d.screen
	}
	return text
}

// isToken reports a token of RFC 3261 section 25.1, as far as parameters need it.
func isToken(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-.!%*_+`'~", r))
	})
}

// safeUser is a user part that may stand in a URI of ours.
func safeUser(user string) string {
	user, _, _ = strings.Cut(user, ";")
	return userPart(strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_.!~*'()&=+$,?/%#", r) {
			return r
		}
		return -1
	}, user))
}
