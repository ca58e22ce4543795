package cluster

import (
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// refusalsEvery is how often the log tells of one source that is refused again and
	// again: what anybody may send must not fill a disk.
	refusalsEvery = time.Minute
	// maxRefused bounds the sources that are distinguished; all others are one. Sources of
	// datagrams can be forged, so it also bounds the lines of a minute.
	maxRefused = 64
)

// Refusals counts unauthorized traffic on the cluster port, and writes one line a minute and
// source. It is safe for concurrent use.
type Refusals struct {
	log   *slog.Logger
	total atomic.Uint64

	mu sync.Mutex // guards what follows
	by map[netip.Addr]*refused
}

// refused is what is known of one source.
type refused struct {
	reported time.Time // when it was last logged
	since    uint64    // refusals since then
}

// NewRefusals returns a count of nothing.
func NewRefusals(log *slog.Logger) *Refusals {
	return &Refusals{log: log, by: map[netip.Addr]*refused{}}
}

// Total is how many there were.
func (r *Refusals) Total() uint64 { return r.total.Load() }

// Note counts a refusal. Text says why.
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
		r.log.Warn("refused at the cluster port", "source", source, "why", text, "since_last_line", before)
	}
}

// find returns the record of a source. When there are too many, those go whose
// minute is over, and then all new ones share one. Called with mu held.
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
