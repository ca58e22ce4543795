package phones

import (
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
	claim := directory.Claim{
		Source: addrOf(req.Source.Addr), Callee: number.Dialled(callee), Domain: s.domainOf(req),
		Users:      [2]string{userOf(req.From), userOf(req.Headers.Get("Contact"))},
		Registered: s.RegisteredFrom(req.Source.Addr), Credentials: req.Headers.Get(asProxy.answer) != "",
	}
	s.cfg.Directory.View(func(st *fsm.State) { needs = st.Directory.NeedsPassword(&claim) })
	return needs
}
