package directory

import "tandem/fsm/core"

// PeerAccounts returns, for each IP address of a routing gateway or a registered device, one account that uses it. The
// keys have no port. It reads all registrations, so it is too slow for the handling of calls.
func (s *State) PeerAccounts() map[core.Addr]string {
	accounts := map[core.Addr]string{}
	add := func(a core.Addr, account string) {
		if a.Port = 0; account != "" {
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
	s.bindings.Each(func(_ bindingKey, b *Binding) {
		if p := s.phones.Get(b.Number); p != nil {
			add(b.Flow.Peer, p.Account)
		}
	})
	delete(accounts, core.Addr{})
	return accounts
}
