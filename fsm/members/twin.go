package members

import (
	"maps"
	"slices"
	"strings"
)

// A call between IPv4 and IPv6 uses two service addresses of one node: the address at which it arrived, and that
// address's twin. The two addresses must therefore always have the same owner (RULES.md, Calls between IPv4 and IPv6).

// twinOf returns the first of a node's addresses that has the other IP version than a, or "". An address that can move
// between hosts is never paired with an address that cannot.
func twinOf(a ServiceAddress, all []ServiceAddress) string {
	for _, b := range all {
		if strings.Contains(a.IP, ":") != strings.Contains(b.IP, ":") && (a.Move == MoveReinvite) == (b.Move == MoveReinvite) {
			return b.IP
		}
	}
	return ""
}

// Together returns the sorted service addresses that change their owner or home together with the given address,
// including that address. These are all addresses of its home node that have twins. The address must exist.
func (s *State) Together(ip string) []string {
	a := s.addresses.Get(ip)
	if a.Twin == "" {
		return []string{ip}
	}
	return slices.DeleteFunc(s.addresses.Keys(), func(other string) bool {
		b := s.addresses.Get(other)
		return b.Twin == "" || b.Home != a.Home || b.Owner != a.Owner || b.Assigned != a.Assigned ||
			(b.Move == MoveReinvite) != (a.Move == MoveReinvite)
	})
}

// usedAddresses returns the service addresses that carry calls, and the twins of those addresses.
func (s *State) usedAddresses() map[string]bool {
	direct := s.calls.UsedAddresses()
	used := maps.Clone(direct)
	s.addresses.Each(func(ip string, a *Address) {
		if direct[ip] && a.Twin != "" {
			used[a.Twin] = true
		}
	})
	return used
}
