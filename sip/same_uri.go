package sip

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// SameURI reports whether two URIs name the same resource. It is slightly more lenient than RFC 3261 section 19.1.4:
// one URI may omit the port, or a parameter that does not change who is addressed.
func SameURI(a, b string) bool {
	if a == b {
		return true
	}
	x, errX := ParseURI(a)
	y, errY := ParseURI(b)
	if errX != nil || errY != nil || x.Scheme != y.Scheme || x.Scheme == "tel" || x.header != y.header {
		return false
	}
	return Unescaped(x.User) == Unescaped(y.User) && sameHost(x.Host, y.Host) &&
		cmp.Or(x.Port, y.Port) == cmp.Or(y.Port, x.Port) && sameParams(x, y) && sameParams(y, x)
}

// EqualURI reports whether two URIs are equal by RFC 3261 section 19.1.4. Unlike [SameURI], it distinguishes an omitted
// port, transport or user parameter from every given value.
func EqualURI(a, b string) bool {
	if !SameURI(a, b) {
		return false
	}
	x, _ := ParseURI(a) // only identical texts can fail to parse here
	y, _ := ParseURI(b)
	return x.Port == y.Port && !slices.ContainsFunc([]string{"transport", "user"}, func(name string) bool {
		_, inX := x.Param(name)
		_, inY := y.Param(name)
		return inX != inY
	})
}

// Unescaped returns a part of a URI with its %XX escapes decoded. A part with a malformed escape is returned unchanged.
func Unescaped(part string) string {
	if plain, err := url.PathUnescape(part); err == nil {
		return plain
	}
	return part
}

func sameHost(a, b string) bool {
	if strings.EqualFold(a, b) {
		return true
	}
	x, errX := netip.ParseAddr(a)
	y, errY := netip.ParseAddr(b)
	return errX == nil && errY == nil && x == y // IPv6 has several spellings
}

// sameParams reports whether the parameters of x are compatible with those of y, so that both URIs can name the same
// resource.
func sameParams(x, y URI) bool {
	for p := range strings.SplitSeq(x.Params, ";") {
		name, value, _ := strings.Cut(p, "=")
		other, there := y.Param(name)
		switch {
		case name == "":
		case there && !strings.EqualFold(Unescaped(value), Unescaped(other)):
			return false
		case there:
		case slices.Contains([]string{"ttl", "method", "maddr", "phone-context", "rn", "rn-context"}, strings.ToLower(name)):
			return false
		}
	}
	return true
}
