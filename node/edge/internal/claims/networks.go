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
	firsts prefixTable // the value of the first claim to each network
}

// Set replaces the networks of an owner.
func (n *Networks[V]) Set(owner core.Subject, networks []netip.Prefix, value V) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var keys []netip.Prefix
	for _, p := range networks {
		keys = append(keys, p.Masked())
	}
	if n.firsts.table.Load() == nil {
		n.claims.Descending = n.Descending
	}
	n.firsts.update(slices.Concat(keys, n.claims.Set(owner, keys, value)), func(p netip.Prefix) (any, bool) { return n.claims.First(p) })
}

// Lookup returns the first claim to the most specific network that contains an address, and reports whether there is such
// a network. It takes no lock and does not allocate.
func (n *Networks[V]) Lookup(ip netip.Addr) (V, bool) {
	value, found := n.firsts.lookup(ip).(V)
	return value, found
}

// Containing returns one claim for each owner with a network that contains an address, in ascending order of the owners.
func (n *Networks[V]) Containing(ip netip.Addr) (all []Claim[V]) {
	n.firsts.eachContaining(ip, func(p netip.Prefix) { all = append(all, n.claims.All(p)...) })
	slices.SortFunc(all, func(a, b Claim[V]) int { return a.Owner.Compare(b.Owner) })
	return slices.CompactFunc(all, func(a, b Claim[V]) bool { return a.Owner == b.Owner })
}

// prefixTable hides a [bart.Table] from the packages that import this one (CONTRIBUTING.md, "Generic types").
type prefixTable struct {
	table atomic.Value // a *bart.Table[any] that is never modified; a new version shares the unchanged parts
}

// update sets the given networks to their current values, and removes those that have none.
func (t *prefixTable) update(networks []netip.Prefix, current func(netip.Prefix) (any, bool)) {
	table, ok := t.table.Load().(*bart.Table[any])
	if !ok {
		table = new(bart.Table[any])
	}
	for _, p := range networks {
		value, has := current(p)
		switch old, listed := table.Get(p); {
		case has && (!listed || old != value):
			table = table.InsertPersist(p, value)
		case !has && listed:
			table = table.DeletePersist(p)
		}
	}
	t.table.Store(table)
}

// lookup returns the value of the most specific network that contains an address, or nil.
func (t *prefixTable) lookup(ip netip.Addr) (value any) {
	if table, ok := t.table.Load().(*bart.Table[any]); ok {
		value, _ = table.Lookup(ip)
	}
	return value
}

func (t *prefixTable) eachContaining(ip netip.Addr, visit func(netip.Prefix)) {
	if table, ok := t.table.Load().(*bart.Table[any]); ok {
		for p := range table.Supernets(netip.PrefixFrom(ip, ip.BitLen())) {
			visit(p)
		}
	}
}
