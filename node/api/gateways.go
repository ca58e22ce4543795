package api

import (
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
	}.serve(api)
	resource[*directory.RoutingGateway, client.RoutingSettings, client.RoutingGateway]{
		server: s, tag: "gateways", roles: []string{client.RoleRouting}, status: view.RoutingStatus, prepare: s.sealRouting,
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
