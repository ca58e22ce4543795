package gateways

import (
	"net/netip"
	"slices"

	"tandem/fsm/directory"
	"tandem/sip"
	"tandem/sip/auth"
)

// login describes a routing gateway for which we have a password.
type login struct {
	gateway, account, mappingGateway string
	at                               []netip.AddrPort
}

func (o *owners) addLogin(g *directory.RoutingGateway, at []netip.AddrPort) {
	if g.Login.User != "" && g.Login.Password != "" {
		o.logins = append(o.logins, login{g.ID, g.Account, g.Login.MappingGateway, at})
	}
}

// LoginAt returns the routing gateway whose password is meant for a peer, or "". The second argument names the mapping
// gateway through which the peer has called, and may be empty.
//
// The peer must have an address of the routing gateway. Different parties can share an IP address, so the port must match
// too, unless the routing gateway names the mapping gateway or has the same account.
func (d *Directory) LoginAt(peer netip.AddrPort, mappingGateway string) string {
	own := d.owners.Load()
	account, called := own.accounts[mappingGateway]
	for _, matches := range []func(login) bool{
		func(l login) bool { return called && l.mappingGateway == mappingGateway },
		func(l login) bool { return called && l.account == account },
		func(l login) bool { return slices.Contains(l.at, peer) },
	} {
		for _, l := range own.logins {
			if matches(l) && d.Belongs(l.gateway, false, peer.Addr()) {
				return l.gateway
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
