// Package callerid reads the caller's identity from an INVITE and builds the headers that present it to a gateway. It
// has no state and sends nothing. Store the result of [KeptHeaders] with the call, and use it in a [Caller].
package callerid

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/stir"
	"tandem/sip"
)

// maxIdentities limits the values that are read and sent per identity header. maxDiversions is the customary limit on
// call forwardings.
const (
	maxIdentities = 2 // one sip and one tel URI (RFC 3325 section 9.1)
	maxDiversions = 5
)

// Identity is the caller's identity as given in its INVITE. The headers for the other leg are rebuilt from the parsed
// values and never copied, so that no spelling or folding of a header can leak names or addresses.
type Identity struct {
	Private     bool   // the caller asks to withhold its identity
	privacy     string // values of the Privacy header
	asserted    []Person
	preferred   []Person
	remoteParty []Person
	diversions  []diversion
	display     string // display name of From
	called      string // user part of To
	from        Person // the number in From and its verstat
}

// diversion describes one call forwarding that happened before the call reached us (RFC 5806).
type diversion struct{ user, reason, counter, privacy, screen string }

// KeptHeaders returns the INVITE headers that are saved for node failover, so that another node can forward the call in
// the same way. These are the caller identity headers and the capability headers.
func KeptHeaders(in sip.Headers) sip.Headers {
	kept := sip.Headers{}
	for _, h := range in {
		if len(h.Value) <= MaxHeader && (identifies(h.Name) || extends(h.Name)) && len(kept) < MaxHeaders {
			kept = append(kept, h)
		}
	}
	return kept
}

// identifies reports whether a header carries the caller's identity.
func identifies(name string) bool {
	return isOneOf(name, "p-asserted-identity", "p-preferred-identity", "remote-party-id", "privacy", "diversion", "history-info", "identity", "date")
}

// extends reports whether the named header negotiates SIP features. Examples are Supported, Require and Allow.
func extends(name string) bool {
	return isOneOf(name, "supported", "require", "session-expires", "min-se", "allow")
}

func isOneOf(name string, names ...string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return len(n) == len(name) && strings.EqualFold(n, name) })
}

// ReadIdentity extracts the caller's identity from the headers of an INVITE.
func ReadIdentity(from, to string, headers sip.Headers) Identity {
	id := Identity{
		asserted: People(headers, "P-Asserted-Identity"), preferred: People(headers, "P-Preferred-Identity"),
		remoteParty: People(headers, "Remote-Party-ID"), diversions: readDiversions(headers),
		privacy: strings.ToLower(strings.Join(headers.All("Privacy"), ";")),
	}
	if a, err := sip.ParseAddress(from); err == nil {
		id.Private, id.display, id.from = anonymous(a.URI), bounded(a.Display), Person{User: a.URI.User, verstat: verstatOf(&a)}
	}
	if a, err := sip.ParseAddress(to); err == nil {
		id.called = bounded(Subscriber(a.URI))
	}
	if asksPrivacy(id.privacy) || restricted(headers) {
		id.Private = true
	}
	return id
}

// Choices returns the user parts of the INVITE's identity headers, such as P-Asserted-Identity. The gateway's profile
// determines which of these values become the calling and the called number.
func (id *Identity) Choices() directory.Identity {
	choice := directory.Identity{
		Display: id.display, To: id.called, Private: id.Private,
		RemoteParty: userOf(id.remoteParty), Asserted: userOf(id.asserted), Preferred: userOf(id.preferred),
	}
	for _, list := range [...][]Person{id.asserted, id.preferred, id.remoteParty} {
		if len(list) > 1 {
			choice.Others = append(choice.Others, list[1].User)
		}
	}
	if len(id.diversions) > 0 {
		choice.Diversion = id.diversions[0].user
	}
	return choice
}

// anonymous reports whether a URI is anonymous (RFC 3323 section 4.1.1.3).
func anonymous(u sip.URI) bool {
	return u.User == "" || strings.EqualFold(u.User, "anonymous") || strings.EqualFold(u.Host, "anonymous.invalid")
}

// asksPrivacy reports whether a Privacy header requests privacy (RFC 3323 section 4.2, RFC 3325 section 9.3).
func asksPrivacy(values string) bool {
	for value := range strings.FieldsFuncSeq(values, func(r rune) bool { return r == ';' || r == ',' || r == ' ' }) {
		switch value {
		case "id", "user", "header", "session":
			return true
		}
	}
	return false
}

// restricted reports whether Remote-Party-ID requests privacy.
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
		if err != nil || a.URI.User == "" || len(a.URI.User) > core.MaxRaw {
			continue
		}
		d := diversion{user: Subscriber(a.URI)}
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

// bounded returns user, or "" if it is too long to be a number.
func bounded(user string) string {
	if len(user) > core.MaxRaw {
		return ""
	}
	return user
}

// DigitsOf normalises a number for comparison. It returns "" if user is not a valid number.
func DigitsOf(user string) string {
	n, err := number.Normalise(user)
	if err != nil {
		return ""
	}
	whole, _ := n.Whole(nil) // empty for a local number with an unknown context
	return whole
}

// Caller holds what is known about the caller of one call.
type Caller struct {
	From, To string             // headers of the caller's INVITE
	Kept     sip.Headers        // see KeptHeaders
	Number   string             // calling number as the state machine has read it
	Profile  *directory.Profile // profile of the gateway or phone that the call came from
	Identity *stir.Record       // what the state machine knows about the call's signature; may be nil
}

// Present builds From and the other caller ID headers that a routing gateway's profile asks for. The URIs in these
// headers use the given host. Pass true as the last argument if the call goes to a phone instead of a gateway.
func (c Caller) Present(candidate *calls.Candidate, host string, phone bool) (sender string, headers sip.Headers) {
	id, in, out := ReadIdentity(c.From, c.To, c.Kept), c.Profile, &candidate.Profile
	hide := out.Hides(id.Private)
	disclose := out.Trusted || !hide || out.Privacy == directory.PrivacyPass // may the identity be sent?
	places, _ := number.ParsePlaces(in.Contexts)                             // validated when the profile was saved
	named := in.Trusted && out.Trusted || phone
	if out.CallerName == directory.NameNone || out.CallerName == directory.NameAuto && !named {
		id.unname()
	}
	if out.CallerName == directory.NameNumber {
		id.unname()
		id.display = candidate.Caller
	}
	sender = From(id.display, cmp.Or(candidate.Caller, c.namedCaller()), host)
	if disclose {
		headers = c.identities(&id, candidate, host, places, hide, phone)
	}
	if hide && out.Privacy != directory.PrivacyPass {
		sender = From("", "", host)
	} else if verstat := c.verstat(out, phone, candidate.Caller, id.from); verstat != "" && candidate.Caller != "" &&
		(id.from.verstat != "" || headers.Get("P-Asserted-Identity") == "") {
		sender = quoted(id.display) + "<" + withVerstat("sip:"+UserPart(candidate.Caller)+"@"+host, verstat) + ">"
	}
	switch {
	case out.Privacy == directory.PrivacyPass && id.privacy != "":
		headers.Add("Privacy", id.privacy)
	case hide:
		headers.Add("Privacy", "id")
	}
	if candidate.Forward != "" && candidate.Hop&^calls.KindForward == 0 {
		_, forwarder, _ := strings.Cut(candidate.Gateway, ":") // a phone or a DID
		by := diversion{user: forwarder, reason: string(candidate.Forward), counter: "1"}
		headers.Add("Diversion", by.header(host, nil, true))
	}
	if out.Diversion && in.Trusted {
		for _, d := range id.diversions {
			headers.Add("Diversion", d.header(host, places, out.Trusted))
		}
	}
	headers = append(headers, c.signatures(out, phone, disclose)...)
	return sender, headers
}

// unname removes all display names and keeps the numbers.
func (id *Identity) unname() {
	id.display = ""
	for _, list := range [...][]Person{id.asserted, id.preferred, id.remoteParty} {
		for i := range list {
			list[i].display = ""
		}
	}
}

// identities returns the headers that identify the caller.
func (c Caller) identities(id *Identity, candidate *calls.Candidate, host string, places []number.Place, hide, phone bool) (headers sip.Headers) {
	out := &candidate.Profile
	auto := directory.IdentityNone
	if out.Trusted && c.Profile.Trusted {
		auto = directory.IdentityPass
	}
	if !c.Profile.Trusted {
		// RFC 3325 section 5: an untrusted caller's claim must not be forwarded as if we vouched for it.
		id.asserted, id.remoteParty = nil, nil
	}
	add := func(name string, mode, auto directory.IdentityMode, came []Person, params string) {
		if mode == directory.IdentityAuto {
			mode = auto
		}
		switch {
		case mode == directory.IdentityCaller && candidate.Caller != "":
			came = []Person{{display: id.display, User: candidate.Caller}}
		case mode != directory.IdentityPass:
			return
		}
		for _, p := range came {
			if uri := p.uri(host, places); uri != "" {
				if name == "P-Asserted-Identity" {
					uri = withVerstat(uri, c.verstat(out, phone, p.User, id.marked(p)))
				}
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

// namedCaller returns the user part of From if it is a name instead of a number, such as an office's "reception".
// Sending the name is more useful than "anonymous". Number rules do not apply to it.
func (c Caller) namedCaller() string {
	if c.Number != "" {
		return ""
	}
	a, err := sip.ParseAddress(c.From)
	if err != nil || anonymous(a.URI) || len(a.URI.User) > core.MaxRaw {
		return ""
	}
	name, _, _ := strings.Cut(a.URI.User, ";")
	if DigitsOf(name) != "" || !isName(name) { // a local number with an unknown context, or a disguised number
		return ""
	}
	return safeUser(a.URI.User)
}

// header returns the Diversion header for a gateway. If the diverting party wants privacy, its number is hidden from an
// untrusted gateway (RFC 5806 section 7).
func (d diversion) header(host string, places []number.Place, trusted bool) string {
	text := "<" + Person{User: d.user}.uri(host, places) + ">"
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

// isToken reports whether s is a token as defined in RFC 3261 section 25.1.
func isToken(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-.!%*_+`'~", r))
	})
}

// safeUser strips parameters and unsafe characters from a user part, so that it can be used in a URI that we send.
func safeUser(user string) string {
	user, _, _ = strings.Cut(user, ";")
	return UserPart(strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_.!~*'()&=+$,?/%#", r) {
			return r
		}
		return -1
	}, user))
}

// Limits on the number and the length of the headers that are forwarded.
const (
	MaxHeaders = 32
	MaxHeader  = 4 << 10
)
