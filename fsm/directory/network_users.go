package directory

import (
	"maps"
	"slices"

	"tandem/fsm/core"
)

// AccountsIn returns the sorted IDs of the accounts whose gateways or registered phones use an address in a network. It skips the
// addresses for which exempt returns true.
func (s *State) AccountsIn(network core.Prefix, exempt func(core.Addr) bool) []string {
	found, networks := map[string]bool{}, []core.Prefix{network}
	at := func(a core.Addr, account string) {
		if !a.IsZero() && core.AnyContains(networks, a) && !exempt(a) {
			found[account] = true
		}
	}
	within := func(own []core.Prefix, account string) {
		for _, p := range own {
			at(core.Addr{IP: p.IP}, account)
		}
		if first := (core.Addr{IP: network.IP}); core.AnyContains(own, first) {
			at(first, account)
		}
	}
	s.mappings.Each(func(_ string, g *MappingGateway) {
		within(g.Addrs, g.Account)
		at(s.MappingBinding(g).Source, g.Account)
	})
	s.routings.Each(func(_ string, g *RoutingGateway) {
		for _, a := range g.Addrs {
			at(a, g.Account)
		}
		within(g.Sources, g.Account)
		at(s.RoutingBinding(g).Source, g.Account)
	})
	s.bindings.Each(func(_ bindingKey, b *Binding) {
		if !core.AnyContains(networks, b.Flow.Peer) {
			return
		}
		if p := s.phones.Get(b.Number); p != nil {
			at(b.Flow.Peer, p.Account)
		}
	})
	return slices.Sorted(maps.Keys(found))
}
