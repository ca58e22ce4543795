package replica

import (
	"net/netip"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// All returns every item of a listing that is paginated by ID.
func All[T any](page func(after string, limit int) []T, id func(T) string) []T {
	var all []T
	for after := ""; ; {
		next := page(after, table.MaxPage)
		all = append(all, next...)
		if len(next) < table.MaxPage {
			return all
		}
		after = id(next[len(next)-1])
	}
}

// Prefix converts an core.Prefix to a netip.Prefix, unmapping IPv4 networks.
func Prefix(p core.Prefix) netip.Prefix {
	ip := netip.AddrFrom16(p.IP)
	if ip.Is4In6() && p.Bits >= 96 {
		return netip.PrefixFrom(ip.Unmap(), int(p.Bits)-96)
	}
	return netip.PrefixFrom(ip, int(p.Bits))
}

// AddrPort converts an core.Addr to a netip.AddrPort, unmapping IPv4 addresses.
func AddrPort(a core.Addr) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16(a.IP).Unmap(), a.Port)
}

// InCharge reports whether [members.State.InCharge] selects the node whose status is st.
func (r *Replica) InCharge(st cluster.Status) (yes bool) {
	r.View(func(s *fsm.State) { yes = s.Members.InCharge(core.NodeID(st.Leader)) == core.NodeID(st.ID) })
	return yes
}
