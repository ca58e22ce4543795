package h323

import (
	"net/netip"
	"net/url"
	"strings"

	"tandem/sip"
	"tandem/sip/h323/pdu"
)

// maxDigits is the length of the longest number that H.225.0 can carry as an alias.
const maxDigits = 128

// setupFor returns a Setup with the numbers of an INVITE. It returns false if the called number cannot be dialled.
func setupFor(req *sip.Request) (*pdu.Message, bool) {
	m := &pdu.Message{Type: pdu.Setup, Hops: uint8(req.MaxForwards)}
	called, _ := sip.ParseURI(req.URI) // an invalid URI has no user part
	m.Called = numberOf(called)
	for _, value := range [...]string{req.Headers.Get("P-Asserted-Identity"), req.Headers.Get("Remote-Party-ID"), req.From} {
		if caller, err := sip.ParseAddress(value); err == nil && m.Calling.Digits == "" {
			m.Calling, m.Name = numberOf(caller.URI), caller.Display
		}
	}
	// The switch makes From anonymous whenever the caller has asked for privacy (RFC 3323 section 4.1.1.3).
	from, _ := sip.ParseAddress(req.From)
	if strings.EqualFold(from.URI.User, "anonymous") || strings.Contains(strings.ToLower(req.Headers.Get("Privacy")), "id") {
		m.Calling.Restricted, m.Name = true, ""
	}
	return m, m.Called.Digits != ""
}

// numberOf returns the telephone number in a URI, or the zero value if the user part is not a number.
func numberOf(uri sip.URI) pdu.Number {
	user, _, _ := strings.Cut(uri.User, ";")
	user, _ = url.PathUnescape(user) // the result is empty after an error
	digits, international := strings.CutPrefix(user, "+")
	if digits == "" || len(digits) > maxDigits || strings.Trim(digits, "0123456789*#") != "" {
		return pdu.Number{}
	}
	return pdu.Number{Digits: digits, International: international}
}

// uriOf returns the SIP URI for a number at a host.
func uriOf(n pdu.Number, host netip.AddrPort) string {
	user := url.PathEscape(n.Digits)
	switch {
	case user == "":
		user = "anonymous"
	case n.International:
		user = "+" + user
	}
	return "sip:" + strings.ReplaceAll(user, "%2A", "*") + "@" + host.String()
}

// displayName quotes a caller's name for a From header. It leaves out the characters that would need an escape.
func displayName(name string) string {
	name = strings.Map(func(r rune) rune {
		if r < ' ' || r == '"' || r == '\\' || r == 0x7f {
			return -1
		}
		return r
	}, strings.ToValidUTF8(name, ""))
	if name == "" {
		return ""
	}
	return `"` + name + `" `
}
