package callerid

import (
	"slices"
	"strings"
	"unicode/utf8"

	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/sip"
)

// From builds the From header of leg B.
func From(name, caller, host string) string {
	if caller == "" {
		return `"Anonymous" <sip:anonymous@anonymous.invalid>`
	}
	return quoted(name) + "<sip:" + UserPart(caller) + "@" + host + ">"
}

// UserPart escapes '#', the only character of our numbers that RFC 3261 does not allow in a user part.
func UserPart(number string) string { return strings.ReplaceAll(number, "#", "%23") }

// maxDisplay is the maximum length in bytes of a display name that we forward.
const maxDisplay = 128

// Person is one value of an identity header such as P-Asserted-Identity.
type Person struct {
	display string
	User    string // as received, including the number's parameters
	tel     bool   // the value is a tel URI
	verstat string
}

// People parses an identity header. It returns at most one SIP URI and one tel URI (RFC 3325 section 9.1).
func People(headers sip.Headers, name string) (list []Person) {
	for _, value := range headers.List(name) {
		a, err := sip.ParseAddress(value)
		if err != nil {
			continue
		}
		p := Person{display: a.Display, User: Subscriber(a.URI), tel: a.URI.Scheme == "tel", verstat: verstatOf(&a)}
		if p.User == "" || len(p.User) > core.MaxRaw || len(list) > 0 && list[0].tel == p.tel {
			continue
		}
		if list = append(list, p); len(list) == maxIdentities {
			break
		}
	}
	return list
}

// userOf returns the user part of the URI of the first identity in the list, or "" if the list is empty.
func userOf(list []Person) string {
	if len(list) == 0 {
		return ""
	}
	return list[0].User
}

// isName reports whether a user part is a name, meaning that it has too few digits to be read as a telephone number.
func isName(user string) bool {
	user, _, _ = strings.Cut(user, ";")
	digits := 0
	for _, c := range user {
		if c >= '0' && c <= '9' {
			digits++
		}
	}
	return digits <= number.LongestExtension
}

// Subscriber returns the number in a URI, with the number's parameters. The parameters belong in the user part of a SIP
// URI, or after the number in a tel URI (RFC 3966 section 3). Some gateways put them after the host instead. We accept
// that too, because ignoring the parameters would misprice the call.
func Subscriber(u sip.URI) string {
	user := u.User
	for p := range strings.SplitSeq(u.Params, ";") {
		switch name, _, _ := strings.Cut(p, "="); {
		case p == "" || user == "":
		case u.Scheme == "tel", slices.Contains([]string{"phone-context", "rn", "rn-context", "npdi"}, strings.ToLower(name)):
			user += ";" + p
		}
	}
	return user
}

// worldwide converts a user part with a phone-context to a global number, or to "" if the context is unknown.
func worldwide(user string, places []number.Place) string {
	n, err := number.Normalise(user)
	if err != nil || n.Context == "" {
		plain, _, _ := strings.Cut(user, ";")
		return plain
	}
	whole, err := n.Whole(places)
	if err != nil {
		return ""
	}
	return "+" + whole
}

// uri returns the party's number as a tel URI or as a SIP URI with the given host. It returns "" if the number is
// ambiguous or malformed.
func (p Person) uri(host string, places []number.Place) string {
	user := safeUser(worldwide(p.User, places))
	switch {
	case user == "", DigitsOf(user) == "" && !isName(user): // a malformed number could slip past the blacklists
		return ""
	case p.tel && strings.HasPrefix(user, "+"): // a local number would need a context (RFC 3966 section 5.1.5)
		return "tel:" + user
	}
	return "sip:" + user + "@" + host
}

// quoted returns a display name in quotes, followed by a space. It returns "" for an empty name.
func quoted(name string) string {
	name = strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f || r == utf8.RuneError {
			return -1
		}
		return r
	}, name)
	for len(name) > maxDisplay {
		_, size := utf8.DecodeLastRuneInString(name)
		name = name[:len(name)-size]
	}
	if name == "" {
		return ""
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(name) + `" `
}
