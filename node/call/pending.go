package call

import (
	"net/netip"
	"sync"
)

// pending counts, per source address, the INVITEs that wait for their first commit. This keeps one customer from
// filling the whole queue while there is no leader.
type pending struct {
	mu    sync.Mutex // guards the fields below
	by    map[netip.Addr]int
	total int
}

// room reports whether the limit on pending INVITEs allows another one from the given source address. The limit is
// divided equally among the active sources, with one share kept free for a new source.
func (h *pending) room(src netip.Addr) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	sources := len(h.by)
	if h.by[src] == 0 {
		sources++
	}
	return h.total < maxPending && h.by[src] < max(maxPending/(sources+1), 1)
}

// add adds n, which may be negative, to the number of waiting INVITEs from the source address src.
func (h *pending) add(src netip.Addr, n int) {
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

// all returns the total number of INVITEs that are waiting for their first commit.
func (h *pending) all() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.total
}
