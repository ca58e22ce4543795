package call

import (
	"errors"
	"strings"
)

// errInsecure says that a call to a sips URI must not go to a gateway without TLS.
var errInsecure = errors.New("the caller has asked for tls on the whole way")

// sips reports that the caller has called a sips URI: each hop has to be over TLS (RFC 3261
// section 26.2.2), or there is no call.
func (s *setup) sips() bool {
	return len(s.invite.URI) > 5 && strings.EqualFold(s.invite.URI[:5], "sips:")
}

// withScheme is a URI of ours as the scheme of the call wants it: a sips URI names no
// transport, since TLS is meant (RFC 5630 section 3.1.4).
func (s *setup) withScheme(uri string) string {
	if !s.sips() {
		return uri
	}
	return "sips:" + strings.TrimSuffix(strings.TrimPrefix(uri, "sip:"), ";transport=tls")
}
