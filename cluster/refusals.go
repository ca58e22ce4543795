package cluster

import (
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// refusalsEvery is the minimum interval between log lines about one rejected source. Unauthenticated traffic must
	// not be able to fill a disk.
	refusalsEvery = time.Minute
	// maxRefused is the maximum number of source addresses whose unauthorized traffic is tracked separately. All other
	// addresses share one record. This keeps forged UDP source addresses from flooding the log.
	maxRefused = 64
)

// Refusals counts unauthorized traffic on the cluster port, and logs at most one line per minute for each source. It is
// safe for concurrent use.
type Refusals struct {
	log   *slog.Logger
	total atomic.Uint64

	mu sync.Mutex // guards the fields below
	by map[netip.Addr]*refused
}

// refused is the record of one source of rejected traffic.
type refused struct {
	reported time.Time // when the source was last logged
	since    uint64    // refusals since the last log line
}

// NewRefusals returns a counter that starts at zero.
func NewRefusals(log *slog.Logger) *Refusals {
	return &Refusals{log: log, by: map[netip.Addr]*refused{}}
}

// Total returns the number of refusals so far.
func (r *Refusals) Total() uint64 { return r.total.Load() }

// Note counts one refusal. The argument text gives the reason.
func (r *Refusals) Note(source netip.Addr, text string) {
	r.total.Add(1)
	now := time.Now()
	r.mu.Lock()
	n := r.find(source.Unmap(), now)
	tell := now.Sub(n.reported) >= refusalsEvery
	before := n.since
	if n.since++; tell {
		n.reported, n.since = now, 0
	}
	r.mu.Unlock()
	if tell {
		r.log.Warn("rejected traffic at the cluster port", "source", source, "why", text, "since_last_line", before)
	}
}

// find returns the record of rejections for a source address. If the table is full, find evicts the addresses that have
// not been logged for a minute. If the table is still full, it returns an overflow record that all further addresses
// share. The caller must hold mu.
func (r *Refusals) find(source netip.Addr, now time.Time) *refused {
	if n := r.by[source]; n != nil {
		return n
	}
	if len(r.by) >= maxRefused {
		for a, n := range r.by {
			if now.Sub(n.reported) >= refusalsEvery && a.IsValid() {
				delete(r.by, a)
			}
		}
	}
	if len(r.by) >= maxRefused {
		source = netip.Addr{}
		if n := r.by[source]; n != nil {
			return n
		}
	}
	n := &refused{}
	r.by[source] = n
	return n
}
