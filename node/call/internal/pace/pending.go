package pace

import (
	"net/netip"
	"sync"
)

// MaxPending is how many INVITEs may wait for their first commit on a node.
const MaxPending = 1000

// Pending counts, per source address, the INVITEs that wait for their first commit. This keeps one customer from
// filling the whole queue while there is no leader.
type Pending struct {
	mu    sync.Mutex // guards the fields below
	by    map[netip.Addr]int
	total int
}

// HasCapacity reports whether the limit on pending INVITEs allows another one from the given source address. The limit is
// divided equally among the active sources, with one share kept free for a new source.
func (h *Pending) HasCapacity(src netip.Addr) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	sources := len(h.by)
	if h.by[src] == 0 {
		sources++
	}
	return h.total < MaxPending && h.by[src] < max(MaxPending/(sources+1), 1)
}

// Add adds n, which may be negative, to the number of waiting INVITEs from the source address src.
func (h *Pending) Add(src netip.Addr, n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.by == nil {
		h.by = map[netip.Addr]int{}
	}
	h.total += n
	if h.by[src] += n; h.by[src] == 0 {
		delete(h.by, src)
	}
}

// All returns the total number of INVITEs that are waiting for their first commit.
func (h *Pending) All() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.total
}
