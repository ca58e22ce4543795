package gateways

import (
	"net/netip"
	"slices"

	"tandem/sip"
	"tandem/sip/auth"
)

// LoginAt returns the routing gateway whose password is meant for a peer, or "". The second argument names the mapping
// gateway through which the peer has called, and may be empty.
//
// The peer must have an address of the routing gateway. Different parties can share an IP address, so the port must match
// too, unless the routing gateway names the mapping gateway or has the same account.
func (d *Directory) LoginAt(peer netip.AddrPort, mappingGateway string) string {
	logins := d.tables.logins.Containing(peer.Addr())
	caller, called := d.tables.gateways.Get(subjectOf(mappingGateway, true))
	for _, matches := range []func(*gateway) bool{
		func(g *gateway) bool { return called && g.mappingGateway == mappingGateway },
		func(g *gateway) bool { return called && g.account == caller.account },
		func(g *gateway) bool { return slices.Contains(g.at, peer) },
	} {
		for _, l := range logins {
			if matches(l.Value) {
				return l.Owner.ID
			}
		}
	}
	return ""
}

// checkLogin returns the credentials for a health check that e sends to the given address.
func (d *Directory) checkLogin(e *sip.Endpoint, peer netip.AddrPort) auth.Login {
	owns := auth.Owner(func(at netip.AddrPort) bool { return at.Addr() == peer.Addr() })
	return func(req *sip.Request, challenge *sip.Response) (string, auth.Credentials, bool) {
		gateway := d.LoginAt(peer, "")
		as, ok := d.Login(gateway)
		return gateway, as, ok && owns.MaySign(e, peer, req, challenge)
	}
}
