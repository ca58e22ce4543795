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

// Prefix converts a core.Prefix to a netip.Prefix. An IPv4-mapped IPv6 network becomes an IPv4 network.
func Prefix(p core.Prefix) netip.Prefix {
	ip := netip.AddrFrom16(p.IP)
	if ip.Is4In6() && p.Bits >= 96 {
		return netip.PrefixFrom(ip.Unmap(), int(p.Bits)-96)
	}
	return netip.PrefixFrom(ip, int(p.Bits))
}

// AddrPort converts a core.Addr to a netip.AddrPort. An IPv4-mapped IPv6 address becomes an IPv4 address.
func AddrPort(a core.Addr) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16(a.IP).Unmap(), a.Port)
}

// InCharge reports whether the node with status st is the one node that runs cluster-wide tasks, as selected by
// [members.State.InCharge].
func (r *Replica) InCharge(st cluster.Status) (yes bool) {
	r.View(func(s *fsm.State) { yes = s.Members.InCharge(core.NodeID(st.Leader)) == core.NodeID(st.ID) })
	return yes
}
