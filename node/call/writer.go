package call

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/fsm"
)

const (
	// maxUnstored is the number of reports that can wait in memory while the outbox rejects them. A report that a call waits
	// for is always kept, because each call has only one.
	maxUnstored = 100_000
	// The pause between two attempts to store a report is a quarter of the report's age, within these limits. A node with a full
	// disk learns no results, so it may commit the report again with each attempt.
	minStorePause = time.Second
	maxStorePause = time.Minute
)

// writer is the goroutine that writes to the outbox, so that no shard blocks on the disk. If a write fails, the writer keeps
// the report, and tries both the log and the outbox until one of them has accepted it (RULES.md, rule 7).
//
// Its queue is bounded, because each call on the node adds at most one EndCall for itself and one for each leg that answers
// late. Corrections are limited to the calls whose end is an estimate, and to one proof for each unacknowledged call.
type writer struct {
	control *Control
	wake    chan struct{} // capacity 1; signals a new or a committed report

	mu    sync.Mutex // guards queue
	queue []*write

	unstored []*write // only the writer's goroutine uses this field
}

type write struct {
	store
	done      func()
	retryAt   time.Time
	committed atomic.Bool
}

func newWriter(c *Control) *writer { return &writer{control: c, wake: make(chan struct{}, 1)} }

// put queues a report for the outbox. It calls done, which may be nil, once the report is on the disk or committed.
func (w *writer) put(s store, done func()) {
	w.mu.Lock()
	w.queue = append(w.queue, &write{store: s, done: done})
	w.mu.Unlock()
	w.signal()
}

func (w *writer) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// run writes reports to the outbox until ctx is done. The caller must then call [writer.close].
func (w *writer) run(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-w.wake:
		case <-retry:
		case <-ctx.Done():
			return
		}
		now := time.Now()
		for _, q := range w.flush(func(q *write) bool { return !q.retryAt.After(now) }) {
			if ctx.Err() == nil {
				w.propose(q, now)
			}
		}
		if retry = nil; len(w.unstored) > 0 {
			retry = time.After(minStorePause)
		}
	}
}

// close makes a last attempt to store the remaining reports.
func (w *writer) close() { w.flush(func(*write) bool { return true }) }

// flush writes the reports that are due, and returns those that the outbox has rejected and the writer keeps.
func (w *writer) flush(due func(*write) bool) (rejected []*write) {
	c := w.control
	w.mu.Lock()
	all := append(w.unstored, w.queue...)
	w.queue = nil
	w.mu.Unlock()
	w.unstored = nil
	var failure error
	for _, q := range all {
		if q.committed.Load() {
			q.finish()
			continue
		}
		if !due(q) {
			w.unstored = append(w.unstored, q)
			continue
		}
		err := contain.Try(c.log, "outbox", func() error { return c.cfg.Outbox.Put(q.body, q.since) })
		if err == nil {
			q.finish()
			continue
		}
		if failure = err; q.done == nil && len(w.unstored) >= maxUnstored {
			c.stats.add(ReportsLost)
			continue
		}
		w.unstored, rejected = append(w.unstored, q), append(rejected, q)
	}
	if failure != nil {
		c.log.Error("the outbox cannot be written, so reports about calls wait in memory", "count", len(w.unstored), "err", failure)
	}
	return rejected
}

// propose offers a report to the log, and sets the time of the next attempt.
func (w *writer) propose(q *write, now time.Time) {
	pause := min(max(now.Sub(q.since)/4, minStorePause), maxStorePause)
	q.retryAt = now.Add(pause)
	cmd := Command{Priority: cluster.PriorityUrgent, Body: q.body, Since: q.since, Until: now.Add(min(pause, w.control.cfg.CommitWait))}
	w.control.submit(cmd, func(_ fsm.Result, err error) {
		if err == nil {
			q.committed.Store(true)
			w.signal()
		}
	})
}

func (q *write) finish() {
	if q.done != nil {
		q.done()
	}
}
