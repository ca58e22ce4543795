package sip

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	sipgo "github.com/emiago/sipgo/sip"
)

// URI is a parsed sip, sips or tel URI. It has the fields that routing and dialogs need, and keeps the original text
// for places where a URI must be repeated exactly.
type URI struct {
	Scheme string // lower case
	User   string // the user part with its parameters (";rn="), or the number of a tel URI
	Host   string // an IPv6 address has no brackets; "" for a tel URI
	Port   int    // 0 if absent
	Params string // everything after the first ';' that follows the host, verbatim
	text   string
	header bool // the URI has headers after a '?'
}

// ParseURI parses a URI without angle brackets.
func ParseURI(s string) (URI, error) {
	var parsed sipgo.Uri
	if s == "" || len(s) > maxLine || !clean(s) {
		return URI{}, fmt.Errorf("%w: bad uri", ErrMessage)
	}
	if err := sipgo.ParseUri(s, &parsed); err != nil {
		return URI{}, fmt.Errorf("%w: uri %q: %v", ErrMessage, s, err)
	}
	u := URI{Scheme: strings.ToLower(parsed.Scheme), text: s}
	switch u.Scheme {
	case "sip", "sips":
		u.User, u.Host, u.Port = parsed.User, strings.Trim(parsed.Host, "[]"), parsed.Port
		if u.Host == "" || u.Port < 0 || u.Port > 65535 {
			return URI{}, fmt.Errorf("%w: uri %q has no usable host", ErrMessage, s)
		}
		behind := s[strings.LastIndexByte(s, '@')+1:]
		behind, _, u.header = strings.Cut(behind, "?")
		_, u.Params, _ = strings.Cut(behind, ";")
	case "tel":
		u.User, u.Params, _ = strings.Cut(parsed.Raw(), ";")
	}
	return u, nil
}

// String returns the text that was parsed.
func (u URI) String() string { return u.text }

// Param returns the value of a URI parameter and whether it is present.
func (u URI) Param(name string) (string, bool) { return param(u.Params, name) }

// Loose reports whether the URI names a loose router (RFC 3261 section 16.12).
func (u URI) Loose() bool {
	_, ok := u.Param("lr")
	return ok
}

// Transport returns the transport parameter, or "".
func (u URI) Transport() string {
	value, _ := u.Param("transport")
	return value
}

// AddrPort returns the host and port if the host is an IP address. A missing port is replaced by the default port.
func (u URI) AddrPort() (netip.AddrPort, bool) {
	return hostPort(u.Host, u.Port, 5060)
}

// Address is a parsed name-addr or addr-spec: the value of From, To, Contact,
// P-Asserted-Identity and the like.
type Address struct {
	Display string // without quotes and escapes
	URI     URI
	Params  string // header parameters after the URI, verbatim
}

// ParseAddress parses one name-addr or addr-spec.
func ParseAddress(value string) (Address, error) {
	display, uri, params, ok := splitAddress(value)
	if !ok {
		return Address{}, fmt.Errorf("%w: address %q", ErrMessage, value)
	}
	u, err := ParseURI(uri)
	if err != nil {
		return Address{}, err
	}
	return Address{Display: display, URI: u, Params: params}, nil
}

// Param returns the value of a header parameter and whether it is present.
func (a Address) Param(name string) (string, bool) { return param(a.Params, name) }

// splitAddress cuts a name-addr or addr-spec into its parts.
func splitAddress(value string) (display, uri, params string, ok bool) {
	value = strings.TrimSpace(value)
	open := indexOutsideQuotes(value, '<')
	if open < 0 {
		// RFC 3261 section 20.10: without brackets, parameters belong to the header.
		uri, params, _ = strings.Cut(value, ";")
		// RFC 3261 section 20.10: a URI that contains a comma or a question mark needs angle brackets.
		uri = strings.TrimSpace(uri)
		return "", uri, params, isBareURI(uri) && !strings.ContainsAny(uri, "?,")
	}
	end := strings.IndexByte(value[open:], '>')
	if end < 0 {
		return "", "", "", false
	}
	display = strings.TrimSpace(value[:open])
	if !isDisplay(display) {
		return "", "", "", false
	}
	display = unquote(display)
	uri = value[open+1 : open+end]
	rest := strings.TrimSpace(value[open+end+1:])
	if rest != "" && rest[0] != ';' {
		return "", "", "", false
	}
	return display, uri, strings.TrimPrefix(rest, ";"), isBareURI(uri)
}

// isDisplay reports whether s is a valid display name: a quoted string or unquoted words. RFC 3261 allows only tokens
// in an unquoted name. We also accept non-ASCII letters, since phones send them, but no character that could be read as
// the end of the name.
func isDisplay(s string) bool {
	if s == "" || s[0] != '"' {
		return !strings.ContainsAny(s, "\",;<>\\")
	}
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '"':
			return i == len(s)-1
		}
	}
	return false
}

// isBareURI reports whether s may be a URI: it has a scheme and no blanks.
func isBareURI(s string) bool {
	return strings.IndexByte(s, ':') > 0 && !strings.ContainsAny(s, "\"<> \t")
}

// unquote removes the quotes, backslash escapes and escaped control characters from a display name.
func unquote(s string) string {
	if len(s) < 2 || s[0] != '"' || s[len(s)-1] != '"' {
		return s
	}
	s = s[1 : len(s)-1]
	if strings.IndexByte(s, '\\') < 0 {
		return s
	}
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+1 < len(s) {
			i++
		}
		if s[i] >= ' ' && s[i] != 0x7f {
			b.WriteByte(s[i])
		}
	}
	return b.String()
}

// tagOf returns the tag parameter of a From or To value.
func tagOf(value string) (tag string, ok bool) {
	_, _, params, ok := splitAddress(value)
	if !ok {
		return "", false
	}
	tag, _ = param(params, "tag")
	return tag, true
}

// contactURI returns the URI of the first Contact.
func contactURI(headers Headers) (string, error) {
	contacts := appendList(nil, headers.Get("Contact"), 1)
	if len(contacts) == 0 {
		return "", ErrNoContact
	}
	a, err := ParseAddress(contacts[0])
	if err != nil {
		return "", err
	}
	return a.URI.String(), nil
}

// param looks up a parameter in a list separated by semicolons, ignoring case.
func param(params, name string) (value string, ok bool) {
	for params != "" {
		var p string
		if i := indexOutsideQuotes(params, ';'); i >= 0 {
			p, params = params[:i], params[i+1:]
		} else {
			p, params = params, ""
		}
		key, v, _ := strings.Cut(p, "=")
		if strings.EqualFold(strings.TrimSpace(key), name) {
			return strings.TrimSpace(v), true
		}
	}
	return "", false
}

// splitList splits header values at their commas, so that a comma-separated list is equivalent to one header line per
// entry (RFC 3261 section 7.3.1).
func splitList(values []string) (out []string) {
	for _, value := range values {
		out = appendList(out, value, maxList)
	}
	return out
}

// appendList appends the entries of one header value to out, until out has limit entries.
func appendList(out []string, value string, limit int) []string {
	for value != "" && len(out) < limit {
		var item string
		if i := indexComma(value); i >= 0 {
			item, value = value[:i], value[i+1:]
		} else {
			item, value = value, ""
		}
		if item = strings.TrimSpace(item); item != "" {
			out = append(out, item)
		}
	}
	return out
}

// indexComma finds a comma outside of quotes and angle brackets.
func indexComma(s string) int {
	if strings.IndexByte(s, ',') < 0 {
		return -1
	}
	quoted, angle := false, false
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '<':
			angle = true
		case c == '>':
			angle = false
		case c == ',' && !angle:
			return i
		}
	}
	return -1
}

func indexOutsideQuotes(s string, want byte) int {
	if first := strings.IndexByte(s, want); first < 0 || strings.IndexByte(s[:first], '"') < 0 {
		return first
	}
	quoted := false
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case c == want && !quoted:
			return i
		}
	}
	return -1
}

// hostPort converts an IP literal and a port to an address.
func hostPort(host string, port, fallback int) (netip.AddrPort, bool) {
	// RFC 5118 section 4.10: the grammar of RFC 3261 used to allow three colons before an embedded IPv4 address.
	addr, err := netip.ParseAddr(strings.Replace(strings.Trim(host, "[]"), ":::", "::", 1))
	if err != nil || port < 0 || port > 65535 {
		return netip.AddrPort{}, false
	}
	if port == 0 {
		port = fallback
	}
	return netip.AddrPortFrom(addr.Unmap(), uint16(port)), true
}

// splitHostPort splits "host:port" or "host". The port is 0 if it is missing, and -1 if it is not a number.
func splitHostPort(s string) (host string, port int) {
	i := strings.LastIndexByte(s, ':')
	if i < 0 || strings.IndexByte(s[i:], ']') >= 0 {
		return s, 0
	}
	n, err := strconv.ParseUint(s[i+1:], 10, 16)
	if err != nil {
		return s[:i], -1
	}
	return s[:i], int(n)
}
