package call

import (
	"slices"
	"strings"
	"unicode/utf8"

	"tandem/fsm/number"
	"tandem/sip"
)

// maxDisplay bounds a name that is passed on, in bytes.
const maxDisplay = 128

// person is somebody whom an identity header names.
type person struct {
	display string
	user    string // as received, with what belongs to the number
	tel     bool   // by a tel URI
}

// people are those that a header names: at most one by a SIP and one by a tel URI, as RFC
// 3325 section 9.1 has it.
func people(headers sip.Headers, name string) (list []person) {
	for _, value := range headers.List(name) {
		a, err := sip.ParseAddress(value)
		if err != nil {
			continue
		}
		p := person{display: a.Display, user: subscriber(a.URI), tel: a.URI.Scheme == "tel"}
		if p.user == "" || len(p.user) > maxRaw || len(list) > 0 && list[0].tel == p.tel {
			continue
		}
		if list = append(list, p); len(list) == maxIdentities {
			break
		}
	}
	return list
}

// userOf is the user part of the first one; empty: there is nobody.
func userOf(list []person) string {
	if len(list) == 0 {
		return ""
	}
	return list[0].user
}

// subscriber is the number in a URI with its parameters, which stand in the user part of
// a SIP URI and behind the number of a tel URI (RFC 3966 section 3). Some gateways write them
// behind the host, where they mean the same: ignoring them would misprice the call.
func subscriber(u sip.URI) string {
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

// worldwide is a user part that names the same number everywhere, or nothing if that cannot be
// determined.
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

// uri is the person as a URI of ours; empty: the number is ambiguous.
func (p person) uri(host string, places []number.Place) string {
	user := safeUser(worldwide(p.user, places))
	switch {
	case user == "":
		return ""
	case p.tel && strings.HasPrefix(user, "+"): // others need a context (RFC 3966 section 5.1.5)
		return "tel:" + user
	}
	return "sip:" + user + "@" + host
}

// quoted is a display name before an address, with a blank behind it.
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
