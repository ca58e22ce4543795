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
	return unescaped(x.User) == unescaped(y.User) && sameHost(x.Host, y.Host) &&
		cmp.Or(x.Port, y.Port) == cmp.Or(y.Port, x.Port) && sameParams(x, y) && sameParams(y, x)
}

func unescaped(user string) string {
	if plain, err := url.PathUnescape(user); err == nil {
		return plain
	}
	return user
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
		case there && !strings.EqualFold(value, other):
			return false
		case there:
		case slices.Contains([]string{"ttl", "method", "maddr", "phone-context", "rn", "rn-context"}, strings.ToLower(name)):
			return false
		}
	}
	return true
}
