package api

import (
	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/node/client"
	"tandem/sip/auth"
)

func (s *server) addGateways(api huma.API) {
	resource[*directory.MappingGateway, client.MappingSettings, client.MappingGateway]{
		server: s, tag: "gateways", roles: []string{client.RoleRouting, client.RoleBilling}, status: s.mappingStatus, prepare: s.sealMapping,
	}.serve(api)
	resource[*directory.RoutingGateway, client.RoutingSettings, client.RoutingGateway]{
		server: s, tag: "gateways", roles: []string{client.RoleRouting}, status: routingStatus, prepare: s.sealRouting,
	}.serve(api)
}

func (s *server) mappingStatus(st *fsm.State, g *directory.MappingGateway, out *client.MappingGateway) {
	out.Idle = g.Live == 0 && s.logTime(st).Sub(g.SecondWindow) > st.Params().IngressIdle
	out.Live, out.CallsTotal, out.HasPassword = g.Live, g.CallsTotal, g.Access.Realm != ""
}

func routingStatus(_ *fsm.State, g *directory.RoutingGateway, out *client.RoutingGateway) {
	out.Live, out.CallsTotal, out.HasPassword = g.Live, g.CallsTotal, g.Login.Password != ""
	out.OutUntil, out.OutReason = timeOf(g.OutUntil), g.OutReason
	if r := g.Registration; g.Login.Register {
		out.Registration = &client.Registration{Status: r.Status, Reason: r.Reason, ServiceAddr: r.ServiceAddr, Node: string(r.Node), Since: timeOf(r.Since)}
	}
}

func (s *server) sealMapping(g *directory.MappingGateway, given map[string]any) error {
	password, realm := passwordOf(given), s.realm()
	if password == "" {
		return nil
	}
	if g.Access.User == "" {
		return badField("body.username", "", "is required with a password")
	}
	digest := func(a auth.Algorithm) string {
		return string(s.sealDigest("customer "+g.ID, g.Access.User, realm, password, a))
	}
	g.Access.Digests = directory.Digests{Realm: realm, SHA256: digest(auth.SHA256), MD5: digest(auth.MD5)}
	return nil
}

func (s *server) sealRouting(g *directory.RoutingGateway, given map[string]any) error {
	if password := passwordOf(given); password != "" {
		g.Login.Password = s.cfg.Vault.Seal(g.ID, password)
	}
	return nil
}

// sealDigest makes what checks a password: whoever could read it would need no password.
func (s *server) sealDigest(owner, user, realm, password string, a auth.Algorithm) []byte {
	return []byte(s.cfg.Vault.Seal(owner, string(auth.HA1(user, realm, password, a))))
}
