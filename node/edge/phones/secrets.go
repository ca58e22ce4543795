package phones

import (
	"tandem/fsm"
	"tandem/sip/auth"
)

// secrets returns the HA1 hash that verifies a user's digest response for the given algorithm. The user is a phone or a
// customer's gateway.
func (s *Service) secrets(user string, a auth.Algorithm) (ha1 []byte, ok bool) {
	var owner string
	s.cfg.Directory.View(func(st *fsm.State) {
		p, found := st.Directory.PhoneOf(user)
		realm := st.Params().Realm
		if !found {
			g, _ := st.Directory.GatewayOf(user)
			var sealed string
			sealed, ok = g.Access.Secret(string(a), realm)
			ha1, owner = []byte(sealed), "customer "+g.ID
			return
		}
		owner = "phone " + p.Number
		for _, k := range p.Secrets {
			if k.Algorithm == string(a) && k.Realm == realm {
				ha1, ok = k.HA1, true
			}
		}
	})
	if !ok || s.cfg.Open == nil {
		return ha1, ok
	}
	return s.cfg.Open(owner, ha1)
}
