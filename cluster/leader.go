package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// leaderInfo names a leader; the zero value is none.
type leaderInfo struct {
	id   string
	addr string
}

// leaderWatch holds who leads and lets others wait for a change.
type leaderWatch struct {
	again chan struct{} // capacity 1: it has to be found out anew

	mu      sync.Mutex // guards what follows
	info    leaderInfo
	changed chan struct{} // closed at the next change
	history []Election    // replaced, never written to
	lost    time.Time     // since when no leader is known; zero: one is, or none ever was
}

// Election is a change of the leader, as this node has seen it.
type Election struct {
	At     time.Time
	Term   uint64
	Leader string
	Gap    time.Duration // for how long this node knew no leader before
}

// maxElections bounds the history; the oldest go.
const maxElections = 100

// record adds a change of the leader to the history. An empty leader is the loss of one.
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

// ask has the leader found out anew.
func (w *leaderWatch) ask() {
	select {
	case w.again <- struct{}{}:
	default:
	}
}

// get returns the leader and a channel that is closed when that is outdated.
func (w *leaderWatch) get() (leaderInfo, <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.info, w.changed
}

// set notes the leader and says whether it is another one.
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

// whileLeads derives a context that ends when the leader changes: nobody waits
// for the answer of a leader that has been replaced. stop must be called.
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

// observe asks raft who leads.
func observe(r *raft.Raft) leaderInfo {
	addr, id := r.LeaderWithID()
	return leaderInfo{id: string(id), addr: string(addr)}
}
