package rewrite

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"tandem/fsm/headers"
	"tandem/sip"
)

// Address is a header value or a Request-URI, cut into the parts that can be changed. A URI whose scheme is not sip,
// sips or tel has no parts of its own.
type Address struct {
	parts  [headers.HeaderParam + 1]string // each list of parameters has a leading semicolon
	scheme string
	rest   string // the headers of a SIP URI after the "?", or the whole URI of another scheme
	bare   bool   // a Request-URI, or a value without a URI
}

// ParseURI parses a Request-URI.
func ParseURI(uri string) Address {
	a := Address{bare: true, rest: uri}
	scheme, rest, _ := strings.Cut(uri, ":")
	switch scheme = strings.ToLower(scheme); scheme {
	case "tel":
		a.scheme, a.rest = scheme, ""
		a.parts[headers.User], a.parts[headers.UserParam] = cutAt(rest, ';')
	case "sip", "sips":
		if user, host, found := strings.Cut(rest, "@"); found {
			a.parts[headers.User], a.parts[headers.UserParam] = cutAt(user, ';')
			rest = host
		}
		a.scheme = scheme
		rest, a.rest = cutAt(rest, '?')
		rest, a.parts[headers.URIParam] = cutAt(rest, ';')
		if i := strings.LastIndexByte(rest, ':'); i > strings.LastIndexByte(rest, ']') {
			rest, a.parts[headers.Port] = rest[:i], rest[i+1:]
		}
		a.parts[headers.Host] = rest
	}
	return a
}

// Parse parses one value of a header. A value that is not an address, such as `Q.850;cause=17`, has only header
// parameters.
func Parse(value string) Address {
	display, uri, params, ok := sip.SplitAddress(value)
	if before, _ := cutAt(value, ';'); !ok || !strings.Contains(value, "<") && ParseURI(before).scheme == "" {
		a := Address{bare: true}
		a.rest, a.parts[headers.HeaderParam] = cutAt(value, ';')
		return a
	}
	a := ParseURI(uri)
	if a.bare, a.parts[headers.Display] = false, display; params != "" {
		a.parts[headers.HeaderParam] = ";" + params
	}
	return a
}

// cutAt cuts s before the first separator that is not inside quotes.
func cutAt(s string, separator byte) (before, from string) {
	quoted := false
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case c == separator && !quoted:
			return s[:i], s[i:]
		}
	}
	return s, ""
}

// String returns the address in the form in which it is sent.
func (a *Address) String() string {
	p, uri := &a.parts, a.rest
	switch user := p[headers.User] + p[headers.UserParam]; {
	case a.scheme == "tel":
		uri = "tel:" + user
	case a.scheme != "":
		uri = strings.TrimSuffix(p[headers.Host]+":"+p[headers.Port], ":") + p[headers.URIParam] + a.rest
		if p[headers.User] != "" {
			uri = user + "@" + uri
		}
		uri = a.scheme + ":" + uri
	}
	switch {
	case a.bare:
		return uri + p[headers.HeaderParam]
	case p[headers.Display] != "":
		return quote(p[headers.Display]) + " <" + uri + ">" + p[headers.HeaderParam]
	}
	return "<" + uri + ">" + p[headers.HeaderParam]
}

func quote(s string) string { return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"` }

// Params returns the parameters of the given kind, each in the form "name" or "name=value".
func (a *Address) Params(part headers.Part) (params []string) {
	for rest := a.parts[part]; rest != ""; {
		var param string
		param, rest = cutAt(rest[1:], ';')
		params = append(params, strings.TrimSpace(param))
	}
	return params
}

// Get returns a part of the address, and reports whether it is present. The name matters only for parameters.
func (a *Address) Get(part headers.Part, name string) (value string, present bool) {
	if part < headers.UserParam {
		return a.parts[part], a.parts[part] != ""
	}
	for _, param := range a.Params(a.place(part)) {
		if key, value, _ := strings.Cut(param, "="); strings.EqualFold(strings.TrimSpace(key), name) {
			return strings.Trim(value, ` "`), true
		}
	}
	return "", false
}

// place returns where a kind of parameter is kept. A tel URI has only one kind.
func (a *Address) place(part headers.Part) headers.Part {
	if part == headers.URIParam && a.scheme == "tel" {
		return headers.UserParam
	}
	return part
}

// Set changes or adds a part, and escapes the value as that part requires. It returns false, and changes nothing, if
// the address cannot have the part or the value is not valid for it.
func (a *Address) Set(part headers.Part, name, value string) bool {
	switch isSIP := strings.HasPrefix(a.scheme, "sip"); {
	case part == headers.Display && a.bare,
		part > headers.Display && part < headers.HeaderParam && a.scheme == "",
		part == headers.Host && (!isSIP || !validHost(value)),
		part == headers.Port && (!isSIP || !validPort(value)),
		part == headers.UserParam && a.parts[headers.User] == "":
		return false
	case part == headers.User:
		value = escape(value, "&=$")
	case part == headers.HeaderParam && escape(value, "") != value:
		value = quote(value)
	case part == headers.UserParam, part == headers.URIParam:
		value = escape(value, "/&$")
	}
	if part < headers.UserParam {
		a.parts[part] = value
		return true
	}
	if a.Remove(part, name); value != "" {
		name += "=" + value
	}
	a.parts[a.place(part)] += ";" + name
	return true
}

// Remove removes a part.
func (a *Address) Remove(part headers.Part, name string) {
	part, kept := a.place(part), ""
	if part >= headers.UserParam {
		for _, param := range a.Params(part) {
			if key, _, _ := strings.Cut(param, "="); !strings.EqualFold(strings.TrimSpace(key), name) {
				kept += ";" + param
			}
		}
	}
	a.parts[part] = kept
}

// escape percent-encodes every byte that is not a letter, a digit, one of "-_.!~*'+" or one of the given others (RFC
// 3261 section 25.1). Existing escapes are kept.
func escape(s, others string) string {
	var b strings.Builder
	for i := range len(s) {
		c := s[i]
		_, err := strconv.ParseUint((s[i+1:min(i+3, len(s))] + "  ")[:2], 16, 8)
		if alphanumeric(rune(c)) || strings.IndexByte("-_.!~*'+"+others, c) >= 0 || c == '%' && err == nil {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "%%%02X", c)
		}
	}
	return b.String()
}

func alphanumeric(c rune) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
}

func validHost(s string) bool {
	if ip, err := netip.ParseAddr(strings.Trim(s, "[]")); err == nil && ip.Is6() {
		return s == "["+ip.WithZone("").String()+"]"
	}
	return s != "" && !strings.ContainsFunc(s, func(c rune) bool { return !alphanumeric(c) && c != '-' && c != '.' })
}

func validPort(s string) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n > 0
}
