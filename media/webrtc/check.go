package webrtc

import (
	"net/netip"

	"github.com/pion/stun/v4"
)

// Answer returns the response to a connectivity or consent check that has arrived from src (RFC 8445 section 7.3, RFC
// 7675). The user name is our ufrag, a colon and the party's ufrag, and the password is ours. It also reports whether the
// party has nominated the path.
//
// The response is nil unless the datagram is a binding request with these credentials. Nothing else is answered, so that
// the port cannot be used to reflect traffic.
func Answer(datagram []byte, src netip.AddrPort, username, password string) (response []byte, nominated bool) {
	request, integrity := new(stun.Message), stun.NewShortTermIntegrity(password)
	if stun.Decode(datagram, request) != nil || request.Type != stun.BindingRequest {
		return nil, false
	}
	name, err := request.Get(stun.AttrUsername)
	if err != nil || string(name) != username || stun.Fingerprint.Check(request) != nil || integrity.Check(request) != nil {
		return nil, false
	}
	for _, a := range request.Attributes {
		if a.Type == stun.AttrMessageIntegrity { // later attributes are not authenticated (RFC 8489 section 14.5)
			break
		}
		nominated = nominated || a.Type == stun.AttrUseCandidate
	}
	mapped := &stun.XORMappedAddress{IP: src.Addr().AsSlice(), Port: int(src.Port())}
	m, err := stun.Build(stun.NewTransactionIDSetter(request.TransactionID), stun.BindingSuccess, mapped, integrity, stun.Fingerprint)
	if err != nil {
		return nil, false
	}
	return m.Raw, nominated
}
