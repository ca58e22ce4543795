package replica

import (
	"net/netip"
	"slices"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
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

// Prefixes applies [Prefix] to each network.
func Prefixes(networks []core.Prefix) (all []netip.Prefix) {
	for _, p := range networks {
		all = append(all, Prefix(p))
	}
	return all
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

// RaisedAt returns the index of the log entry that has activated the feature level, or 0.
func (r *Replica) RaisedAt() (index uint64) {
	r.View(func(s *fsm.State) { index = s.RaisedAt() })
	return index
}

// Viewer provides read access to the replicated state. [Replica] implements it.
type Viewer interface{ View(func(*fsm.State)) }

// Pages reads a whole list from the replicated state, one page at a time. The state may change between pages, so the
// result is not a consistent snapshot.
func Pages[T any](v Viewer, page func(s *fsm.State, after string, limit int) []T, id func(T) string) []T {
	return All(func(after string, limit int) (items []T) {
		v.View(func(s *fsm.State) { items = page(s, after, limit) })
		return items
	}, id)
}

// EachCall passes the live calls to visit, in no particular order and at most [table.MaxPage] at a time. Apply can run
// between the batches, so calls that start or end meanwhile may be missing. visit must not modify or retain the calls.
func EachCall(v Viewer, visit func(batch []*calls.Call)) {
	var ids []core.CallID
	v.View(func(s *fsm.State) { ids = s.Calls.IDs() })
	var batch []*calls.Call
	for part := range slices.Chunk(ids, table.MaxPage) {
		v.View(func(s *fsm.State) {
			batch = s.Calls.AppendFound(batch[:0], part)
			visit(batch)
		})
	}
}
