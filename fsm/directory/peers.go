package directory

import "tandem/fsm/core"

// maxSearchedBindings is the number of registrations above which FindPeerAccounts ignores phones. Reading more would
// hold up calls.
const maxSearchedBindings = 100_000

// FindPeerAccounts fills in a map whose keys are IP addresses without ports. If a routing gateway or a registered device
// uses an address, its value becomes the ID of that account.
func (s *State) FindPeerAccounts(accounts map[core.Addr]string) {
	wanted := func(a core.Addr) bool {
		_, ok := accounts[core.Addr{IP: a.IP}]
		return ok && !a.IsZero()
	}
	add := func(a core.Addr, account string) {
		if a.Port = 0; wanted(a) {
			accounts[a] = core.MinNonEmpty(accounts[a], account)
		}
	}
	s.routings.Each(func(_ string, g *RoutingGateway) {
		for _, a := range g.Addrs {
			add(a, g.Account)
		}
		add(s.RoutingBinding(g).Source, g.Account)
	})
	s.mappings.Each(func(_ string, g *MappingGateway) { add(s.MappingBinding(g).Source, g.Account) })
	if s.bindings.Len() > maxSearchedBindings {
		return
	}
	s.bindings.Each(func(_ bindingKey, b *Binding) {
		if !wanted(b.Flow.Peer) {
			return
		}
		if p := s.phones.Get(b.Number); p != nil {
			add(b.Flow.Peer, p.Account)
		}
	})
}
