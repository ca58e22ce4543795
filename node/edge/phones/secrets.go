package phones

import (
	"cmp"
	"net/netip"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/sip"
	"tandem/sip/auth"
)

// domainOf returns the SIP domain in which the sender of a request must authenticate, or "" for the default realm. The
// From header decides. If From names none of our domains, as in an anonymous call, the Request-URI decides.
func (s *Service) domainOf(req *sip.Request) (domain string) {
	s.cfg.Directory.View(func(st *fsm.State) {
		if st.Directory.HasDomains() {
			from, _ := sip.ParseAddress(req.From) // an invalid URI has no host
			uri, _ := sip.ParseURI(req.URI)
			domain = cmp.Or(st.Directory.DomainAt(from.URI.Host), st.Directory.DomainAt(uri.Host))
		}
	})
	return domain
}

// secret returns the HA1 hash that verifies a user's digest response for the given algorithm. The user is a phone or a
// gateway. If a mapping gateway and a routing gateway share the user name, a REGISTER needs the routing gateway's
// password, because the contact receives that gateway's calls. A call needs the mapping gateway's password.
func (s *Service) secret(user, domain string, a auth.Algorithm, from netip.AddrPort, registers bool) (ha1 []byte, ok bool) {
	var owner, realm string
	password := false // the secret is the password itself
	mayBeWeak := false
	derived := false // the user is a short-lived credential
	s.cfg.Directory.View(func(st *fsm.State) {
		login := directory.LoginName(user, domain)
		realm = cmp.Or(domain, st.Params().Realm)
		if p, _ := st.Directory.CredentialOf(login); p != nil {
			derived = len(s.cfg.CredentialKey) > 0
			return
		}
		if p, found := st.Directory.PhoneOf(login); found {
			owner, mayBeWeak = "phone "+p.Number, allowsWeak(st, p.Account, from)
			for _, k := range p.Secrets {
				if k.Algorithm == string(a) && k.Realm == realm && p.Domain == domain {
					ha1, ok = k.HA1, true
				}
			}
			return
		}
		g, found := st.Directory.GatewayOf(login)
		if r := st.Directory.SIPRoutingGateway(directory.SubscriberName(login)); r != nil && (registers || !found) {
			ha1, owner, ok, password = []byte(r.Login.Password), r.ID, r.Login.Password != "", true
			return
		}
		var sealed string
		sealed, ok = g.Access.Secret(string(a), realm)
		ha1, owner = []byte(sealed), "customer "+g.ID
	})
	if derived {
		return auth.HA1(user, realm, CredentialPassword(s.cfg.CredentialKey, user), a), true
	}
	if ok && s.cfg.Open != nil {
		ha1, ok = s.cfg.Open(owner, ha1)
	}
	if ok && password {
		ha1 = auth.HA1(user, realm, string(ha1), a)
	}
	ha1, weak := cutWeak(ha1)
	return ha1, ok && (!weak || mayBeWeak)
}
