package failover

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"tandem/node/failover/listener"
)

// A node whose disk hangs, or is full, applies nothing any more: its new calls wait in
// vain, and its calls get no more money. When the others can do without it, it leaves all
// that it serves, tells them that this incarnation is over, and they inherit everything as from a
// process that has died. It is back when its disk is.
const (
	// diskPatience is how long a write may hang before that. An INVITE waits longer.
	diskPatience = 2 * time.Second
	// diskPoll is how often it is looked at.
	diskPoll = 250 * time.Millisecond
	// asideFlush is how long what calls have asked for gets to commit: a leader that was
	// replaced has just found out by whom.
	asideFlush = 500 * time.Millisecond
)

// A disk that has hung twice will do it again, and whoever talks then hears it. So its
// node's addresses come home ever later.
const (
	// firstAway is how long they stay away after the second time, and twice as long after
	// each further one, up to longestAway.
	firstAway   = 30 * time.Second
	longestAway = 30 * time.Minute
	// diskTrusted is how long a disk must have worked to be as good as new.
	diskTrusted = time.Hour
)

var (
	errDisk    = errors.New("the node's disk hangs or is full: others have its calls")
	errRelapse = errors.New("the node's disk has hung again and again: its addresses stay away for a while")
)

// relapses remember how often the disk has hung of late.
type relapses struct {
	mu   sync.Mutex // guards what follows
	last time.Time  // when it worked again
	away time.Duration
}

// recovered notes that the disk works again, and returns how long addresses stay away.
func (r *relapses) recovered(now time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last.IsZero() || now.Sub(r.last) > diskTrusted {
		r.away = 0
	} else {
		r.away = min(max(2*r.away, firstAway), longestAway)
	}
	r.last = now
	return r.away
}

// over says whether addresses may come home.
func (r *relapses) over(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return now.Sub(r.last) >= r.away
}

// isStuck says whether this node has to step aside: its disk hangs, those of a majority
// work, and there is a failover target.
func (f *Agent) isStuck(ctx context.Context) bool {
	hangs := func() bool { return f.cluster.DiskStalled() >= diskPatience }
	if !hangs() || !f.cluster.OthersStore() || f.calls == nil {
		return false
	}
	_, ok := f.target(ctx)
	return ok && hangs() // it may have come back as the failover target did, on storage that all share
}

// TakesCalls says whether a new call has a chance here. Without a failover target a node with a disk
// that hangs keeps what it has, and refuses what it would hold in vain.
func (f *Agent) TakesCalls() bool {
	return f.Serving() && f.cluster.DiskStalled() < cmp.Or(f.cfg.CommitWait, 2*diskPatience)
}

// stepAside gives everything to the others and returns when the disk works again.
func (f *Agent) stepAside(ctx context.Context) error {
	f.log.Error("alarm", "kind", "disk", "text", "it hangs or is full: the others take over until it works")
	f.counters.aside.Add(1)
	f.aside.Store(true)
	defer f.aside.Store(false)
	for _, l := range f.listeners.All() {
		l.SetIntake(listener.TakesNothing)
		f.calls.Flush(l.Calls)
	}
	f.await(ctx, asideFlush, func() (bool, error) {
		_, err := f.calls.Served(ctx) // asks every shard, behind the flush
		return f.cluster.Unanswered() == 0, err
	})
	f.incarnation.Store(0)
	if err := f.cfg.LeaveAll(ctx); err != nil {
		return err
	}
	f.cluster.Resign()
	for f.cluster.DiskStalled() > diskPoll {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(diskPoll):
		}
	}
	f.log.Info("the disk works again", "addresses stay away for", f.relapses.recovered(time.Now()))
	return nil
}

// SteppedAside reports whether the node has given everything away because of its disk.
func (f *Agent) SteppedAside() bool { return f.aside.Load() }
