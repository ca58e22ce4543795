package call

import (
	"errors"
	"strings"
)

// errInsecure says that a call to a sips URI must not go to a gateway without TLS.
var errInsecure = errors.New("the caller requires TLS on every hop (sips:)")

// sips reports whether the caller dialled a sips URI. Every hop must then use TLS, or the call fails (RFC 3261 section
// 26.2.2).
func (s *setup) sips() bool {
	return len(s.invite.URI) > 5 && strings.EqualFold(s.invite.URI[:5], "sips:")
}

// withScheme converts our URI to the sips scheme if the call uses it. A sips URI has no transport parameter, since it
// implies TLS (RFC 5630 section 3.1.4).
func (s *setup) withScheme(uri string) string {
	if !s.sips() {
		return uri
	}
	return "sips:" + strings.TrimSuffix(strings.TrimPrefix(uri, "sip:"), ";transport=tls")
}
