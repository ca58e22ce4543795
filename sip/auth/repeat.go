package auth

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"tandem/sip"
)

// RefusalOf returns the challenges of a response, and whether it is a 401 or 407. The response may be nil.
func RefusalOf(res *sip.Response) (Refusal, bool) {
	if res == nil || res.Status != 401 && res.Status != 407 {
		return Refusal{}, false
	}
	name := "WWW-Authenticate"
	if res.Status == 407 {
		name = "Proxy-Authenticate"
	}
	return Refusal{Status: res.Status, Challenges: res.Headers.All(name)}, true
}

// Sign returns a copy of a request with these credentials in place of any others, the next CSeq and no branch (RFC 3261
// section 22.2).
func (p Proof) Sign(req *sip.Request) *sip.Request {
	again := *req
	again.CSeq, again.Branch = req.CSeq+1, ""
	again.Headers = slices.DeleteFunc(slices.Clone(req.Headers), func(h sip.Header) bool {
		return strings.EqualFold(h.Name, "Authorization") || strings.EqualFold(h.Name, "Proxy-Authorization")
	})
	again.Headers.Add(p.Name, p.Value)
	return &again
}

// Owner reports whether an address belongs to the peer for which a password is meant.
type Owner func(netip.AddrPort) bool

// MaySign reports whether a challenge to a request that e has sent may be answered with the peer's password. The party is
// the address that has opened the request's dialog, or that we have called.
//
// The party, the request's destination and the challenge's source must all belong to the peer. The source alone proves
// nothing, because whoever receives a request can respond over UDP from a forged address. The destination alone is not
// enough either, because any party can name the peer in its Contact or Record-Route.
func (owns Owner) MaySign(e *sip.Endpoint, party netip.AddrPort, req *sip.Request, challenge *sip.Response) bool {
	to, relayed := e.Recipients(req)
	if !owns(party) || slices.ContainsFunc(to, func(at netip.AddrPort) bool { return !owns(at) }) {
		return false
	}
	if relayed {
		return challenge.Source.Addr.Addr().Unmap() == req.Dest.Addr.Addr().Unmap()
	}
	return owns(challenge.Source.Addr)
}

// Repeat returns the request that answers the challenge in res, or false if there is none that may be answered. The realm
// applies if neither the credentials nor an earlier challenge name one; it may be empty.
//
// Unlike [Trunks.Answer], Repeat never learns the peer's realm. A remote party can challenge a request in its dialog, and
// could otherwise make us reject the peer's own challenges.
func (t *Trunks) Repeat(peer string, as Credentials, realm string, req *sip.Request, res *sip.Response) (*sip.Request, bool) {
	refusal, ok := RefusalOf(res)
	if !ok {
		return nil, false
	}
	t.mu.Lock()
	known := t.session(peer, as) != nil
	t.mu.Unlock()
	sessions := t
	if !known {
		sessions, as.Realm = new(Trunks), cmp.Or(as.Realm, realm)
	}
	p, err := sessions.Answer(peer, as, refusal, string(req.Method), req.URI)
	if err != nil {
		return nil, false
	}
	return p.Sign(req), true
}

// Realm returns the realm whose challenges are answered for a peer, or "" if the peer has sent none.
func (t *Trunks) Realm(peer string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.sessions[peer]; s != nil {
		return s.realm
	}
	return ""
}

// Login returns the name and the credentials of the peer that has challenged a request, or false if it must get no answer.
// It must decide with [Owner.MaySign].
type Login func(req *sip.Request, challenge *sip.Response) (peer string, as Credentials, ok bool)

// Request is like [sip.Endpoint.Request] for a request other than INVITE that is the last one with its Call-ID. It answers
// one challenge.
func (t *Trunks) Request(e *sip.Endpoint, req *sip.Request, opts sip.Options, login Login, done func(*sip.Response, error)) error {
	first := *req
	_, err := e.Request(req, opts, func(res *sip.Response, err error) {
		if _, challenged := RefusalOf(res); challenged {
			if peer, as, ok := login(&first, res); ok {
				if again, ok := t.Repeat(peer, as, "", &first, res); ok {
					if _, err := e.Request(again, opts, done); err == nil {
						return
					}
				}
			}
		}
		done(res, err)
	})
	return err
}
