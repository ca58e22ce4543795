package api

import (
	"crypto/subtle"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/monitor/readiness"
	"tandem/sip/auth"
)

func (s *server) addGateways(api huma.API) {
	resource[*directory.MappingGateway, client.MappingSettings, client.MappingGateway]{
		server: s, tag: "gateways", roles: []string{client.RoleRouting, client.RoleBilling}, status: s.mappingStatus, prepare: s.sealMapping,
		samePassword: s.sameMappingPassword,
	}.serve(api)
	resource[*directory.RoutingGateway, client.RoutingSettings, client.RoutingGateway]{
		server: s, tag: "gateways", roles: []string{client.RoleRouting}, status: view.RoutingStatus, prepare: s.sealRouting,
		samePassword: func(old, next *directory.RoutingGateway) bool {
			return s.sameSecret(old.ID, old.Login.Password, next.Login.Password)
		},
	}.serve(api)
}

func (s *server) mappingStatus(st *fsm.State, g *directory.MappingGateway, out *client.MappingGateway) {
	out.TurnedOff = readiness.TurnedOff(st, g)
	out.Idle = g.Live == 0 && s.logTime(st).Sub(g.SecondWindow) > st.Params().IngressIdle
	out.Live, out.CallsTotal, out.HasPassword = g.Live, g.CallsTotal, g.Access.Digests != directory.Digests{}
	out.Binding = view.GatewayBinding(g.Dynamic(), st.Directory.MappingBinding(g))
}

func (s *server) sealMapping(g *directory.MappingGateway, given map[string]any) error {
	password, realm := passwordOf(given), s.realm()
	if password == "" {
		return nil
	}
	if g.Access.User == "" {
		return problem.BadField("body.username", "", "is required with a password")
	}
	if g.Protocol == directory.H323 {
		g.Access.Digests = directory.Digests{Password: s.cfg.Vault.Seal("customer "+g.ID, password)}
		return nil
	}
	digest := func(a auth.Algorithm) string {
		return string(s.sealDigest("customer "+g.ID, g.Access.User, realm, password, a))
	}
	g.Access.Digests = directory.Digests{Realm: realm, SHA256: digest(auth.SHA256), MD5: digest(auth.MD5)}
	return nil
}

func (s *server) sealRouting(g *directory.RoutingGateway, given map[string]any) error {
	if password := passwordOf(given); password != "" {
		if why := client.WeakPassword(password, g.Login.User, g.Login.User); why != "" && g.RegistersBySIP() {
			return problem.BadField("body.password", "", "%s", why)
		}
		g.Login.Password = s.cfg.Vault.Seal(g.ID, password)
	}
	return nil
}

// sealDigest computes a password's digest and encrypts it, because the digest alone is enough to authenticate.
func (s *server) sealDigest(owner, user, realm, password string, a auth.Algorithm) []byte {
	return []byte(s.cfg.Vault.Seal(owner, string(auth.HA1(user, realm, password, a))))
}

func (s *server) sameMappingPassword(old, next *directory.MappingGateway) bool {
	a, b, owner := old.Access.Digests, next.Access.Digests, "customer "+old.ID
	return a.Realm == b.Realm && s.sameSecret(owner, a.SHA256, b.SHA256) && s.sameSecret(owner, a.MD5, b.MD5) && s.sameSecret(owner, a.Password, b.Password)
}

// sameSecret reports whether two encrypted texts hold the same secret.
func (s *server) sameSecret(owner, a, b string) bool {
	first, err := s.cfg.Vault.Open(owner, a)
	second, errSecond := s.cfg.Vault.Open(owner, b)
	return a == b || err == nil && errSecond == nil && subtle.ConstantTimeCompare([]byte(first), []byte(second)) == 1
}
