package failover

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"tandem/node/failover/listener"
)

// A node whose disk hangs or is full no longer applies log entries, so its new calls wait in vain and its live calls
// get no further quotas. If the other nodes can continue without it, the node steps aside: it releases everything that
// it serves and tells the other nodes that its incarnation has ended. They take over as if its process had died. The
// node rejoins when its disk works again.
const (
	// diskPatience is how long a disk write may hang before the node gives up its addresses and calls to other nodes.
	// It is shorter than the commit timeout of an INVITE.
	diskPatience = 2 * time.Second
	// diskPoll is how often the disk is checked for a hung write.
	diskPoll = 250 * time.Millisecond
	// asideFlush is how long the node waits for the pending commands of its calls to commit before it steps aside (see
	// [Agent.stepAside]). The wait is needed because a former leader has only just learned of the new leader to which
	// it must send those commands.
	asideFlush = 500 * time.Millisecond
)

// A disk that has hung twice is likely to hang again, and callers hear an interruption each time their calls move. The
// node therefore waits longer after each recurrence before it takes its addresses back.
const (
	// firstAway is how long the addresses stay on other nodes after the second hang. The delay doubles with each
	// further hang, up to longestAway.
	firstAway   = 30 * time.Second
	longestAway = 30 * time.Minute
	// diskTrusted is how long a disk must work before its earlier hangs are forgotten.
	diskTrusted = time.Hour
)

var (
	errDisk    = errors.New("the node's disk hangs or is full: others have its calls")
	errRelapse = errors.New("the node's disk has hung again and again: its addresses stay away for a while")
)

// relapses tracks repeated disk hangs and the resulting delay before the node's addresses return.
type relapses struct {
	mu   sync.Mutex // guards the fields below
	last time.Time  // when the disk last recovered
	away time.Duration
}

// recovered records that the disk works again and returns how long the node's addresses must stay on other nodes.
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

// over reports whether the delay has passed, so that the node's addresses may return.
func (r *relapses) over(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return now.Sub(r.last) >= r.away
}

// isStuck reports whether this node must give up its addresses and calls: its disk hangs, the disks of a majority of
// the members work, and another node is available to take over.
func (f *Agent) isStuck(ctx context.Context) bool {
	hangs := func() bool { return f.cluster.DiskStalled() >= diskPatience }
	if !hangs() || !f.cluster.OthersStore() || f.calls == nil {
		return false
	}
	_, ok := f.target(ctx)
	return ok && hangs() // check again: the target may be ready only because shared storage recovered
}

// TakesCalls reports whether a new call can succeed on this node. A node whose disk hangs and that has no failover
// target keeps its live calls, but rejects new calls that would only time out.
func (f *Agent) TakesCalls() bool {
	return f.Serving() && f.cluster.DiskStalled() < cmp.Or(f.cfg.CommitWait, 2*diskPatience)
}

// stepAside gives up all addresses and calls to the other nodes and returns when the disk works again.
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
		_, err := f.calls.Served(ctx) // waits until every shard of call control has processed the flush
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

// SteppedAside reports whether the node has given up its addresses and calls because its disk hangs or is full.
func (f *Agent) SteppedAside() bool { return f.aside.Load() }
