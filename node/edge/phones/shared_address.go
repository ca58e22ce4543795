package phones

import (
	"net/netip"
	"slices"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/sip"
)

// NeedsPassword reports whether an INVITE from the IP address of a gateway comes from a device that has a password. See
// [directory.State.NeedsPassword].
func (s *Service) NeedsPassword(req *sip.Request) (needs bool) {
	callee := req.URI
	if _, sos := number.Service(callee); !sos {
		callee = userOf("<" + callee + ">")
	}
	contact := userOf(req.Headers.Get("Contact"))
	claim := directory.Claim{
		Source: addrOf(req.Source.Addr), Callee: number.Dialled(callee), Domain: s.domainOf(req),
		Registered:  s.RegisteredFrom(req.Source.Addr),
		Credentials: req.Headers.Get(asProxy.answer) != "",
		Users:       [4]string{userOf(req.From), contact},
	}
	claim.SameContact, claim.Gateways = s.watch.devicesAt(req.Source.Addr, contact)
	for i, name := range [...]string{"P-Preferred-Identity", "P-Asserted-Identity"} {
		if value := req.Headers.Get(name); value != "" {
			claim.Users[2+i] = userOf(value)
		}
	}
	s.cfg.Directory.View(func(st *fsm.State) { needs = st.Directory.NeedsPassword(&claim) })
	return needs
}

// devicesAt reports whether a device that places calls has registered a contact with the given user part from a source. It
// also returns the names of the mapping gateways that are registered from there.
func (w *watch) devicesAt(source netip.AddrPort, user string) (sameContact bool, gateways []string) {
	source = netip.AddrPortFrom(source.Addr().Unmap(), source.Port())
	w.mu.Lock()
	defer w.mu.Unlock()
	return user != "" && w.users[home{from: source, user: user}] > 0, w.gateways[source]
}

// listGateway adds the name of a mapping gateway to the list of its source, or removes the name. The caller holds w.mu.
func (w *watch) listGateway(at home, name string, registered bool) {
	if !at.gateway {
		return
	}
	names := slices.DeleteFunc(slices.Clone(w.gateways[at.from]), func(other string) bool { return other == name })
	if registered {
		names = append(names, name)
	}
	if w.gateways[at.from] = names; len(names) == 0 {
		delete(w.gateways, at.from)
	}
}
