package claims

import (
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gaissmai/bart"

	"tandem/fsm/core"
)

// Networks is an [Index] of IP networks, which is searched by address.
type Networks[V comparable] struct {
	Descending bool // as in [Index]

	mu     sync.Mutex // serializes Set
	claims Index[netip.Prefix, V]
	firsts atomic.Pointer[bart.Table[V]] // never modified; a new version shares the unchanged parts
}

// Set replaces the networks of an owner.
func (n *Networks[V]) Set(owner core.Subject, networks []netip.Prefix, value V) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var keys []netip.Prefix
	for _, p := range networks {
		keys = append(keys, p.Masked())
	}
	table := n.firsts.Load()
	if table == nil {
		table, n.claims.Descending = new(bart.Table[V]), n.Descending
	}
	for _, p := range slices.Concat(keys, n.claims.Set(owner, keys, value)) {
		first, claimed := n.claims.First(p)
		switch old, listed := table.Get(p); {
		case claimed && (!listed || old != first):
			table = table.InsertPersist(p, first)
		case !claimed && listed:
			table = table.DeletePersist(p)
		}
	}
	n.firsts.Store(table)
}

// Lookup returns the first claim to the most specific network that contains an address, and reports whether there is such
// a network. It takes no lock and does not allocate.
func (n *Networks[V]) Lookup(ip netip.Addr) (value V, _ bool) {
	if table := n.firsts.Load(); table != nil {
		return table.Lookup(ip)
	}
	return value, false
}

// Containing returns one claim for each owner with a network that contains an address, in ascending order of the owners.
func (n *Networks[V]) Containing(ip netip.Addr) (all []Claim[V]) {
	if table := n.firsts.Load(); table != nil {
		for p := range table.Supernets(netip.PrefixFrom(ip, ip.BitLen())) {
			all = append(all, n.claims.All(p)...)
		}
	}
	slices.SortFunc(all, func(a, b Claim[V]) int { return a.Owner.Compare(b.Owner) })
	return slices.CompactFunc(all, func(a, b Claim[V]) bool { return a.Owner == b.Owner })
}
