package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// leaderInfo identifies a leader. The zero value means that there is no leader.
type leaderInfo struct {
	id   string
	addr string
}

// leaderWatch holds the current leader, and lets callers wait for a change.
type leaderWatch struct {
	again chan struct{} // capacity 1; signals that the leader must be determined again

	mu      sync.Mutex // guards the fields below
	info    leaderInfo
	changed chan struct{} // closed at the next change of leader
	history []Election    // the slice is replaced, never modified
	lost    time.Time     // when the leader was lost; zero if a leader is known, or if there never was one
}

// Election is a change of the leader, as this node has seen it.
type Election struct {
	At     time.Time
	Term   uint64
	Leader string
	Gap    time.Duration // how long this node knew no leader before the election
}

// maxElections is the length of the history. Older elections are dropped.
const maxElections = 100

// record adds a newly elected leader to the election history. An empty name means that the cluster has lost its leader.
func (w *leaderWatch) record(leader string, term uint64, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if leader == "" {
		w.lost = now
		return
	}
	e := Election{At: now, Term: term, Leader: leader}
	if !w.lost.IsZero() {
		e.Gap, w.lost = now.Sub(w.lost), time.Time{}
	}
	w.history = slices.Concat([]Election{e}, w.history[:min(len(w.history), maxElections-1)])
}

func (w *leaderWatch) elections() []Election {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.history
}

func newLeaderWatch() *leaderWatch {
	return &leaderWatch{again: make(chan struct{}, 1), changed: make(chan struct{})}
}

// ask wakes the watchLeader goroutine, so that it checks again which node is the leader.
func (w *leaderWatch) ask() {
	select {
	case w.again <- struct{}{}:
	default:
	}
}

// get returns the leader, and a channel that is closed when the leader changes.
func (w *leaderWatch) get() (leaderInfo, <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.info, w.changed
}

// set records the leader and reports whether it has changed.
func (w *leaderWatch) set(info leaderInfo) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if info == w.info {
		return false
	}
	w.info = info
	close(w.changed)
	w.changed = make(chan struct{})
	return true
}

// whileLeads returns a context that ends when the leader changes, so that no caller waits for a response from a
// replaced leader. The caller must call stop.
func whileLeads(ctx context.Context, changed <-chan struct{}) (leading context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		cancel()
		watching.Wait()
	}
}

// observe asks Raft for the current leader.
func observe(r *raft.Raft) leaderInfo {
	addr, id := r.LeaderWithID()
	return leaderInfo{id: string(id), addr: string(addr)}
}
