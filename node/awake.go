package node

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// wakeEvery is how often the process records that it is running. A gap longer than wakeGap between two such records
	// means that the process was suspended.
	wakeEvery = 50 * time.Millisecond
	wakeGap   = 400 * time.Millisecond
	// wakeDeaf is how long after a suspension the data from sockets is considered stale. It is longer than the time
	// needed to drain the sockets.
	wakeDeaf = 250 * time.Millisecond
)

// awake detects whether the process was recently suspended, by SIGSTOP or together with its machine. Datagrams that
// arrived during the suspension are still queued in its sockets, but their senders may since have reached the failover
// target. A node without a lease must therefore not even reject them.
type awake struct {
	boot func() time.Duration
	seen atomic.Int64 // boot clock time at which the process last ran, in nanoseconds
	deaf atomic.Int64 // boot clock time until which sockets may return stale data
}

// run checks the clock periodically until ctx ends.
func (a *awake) run(ctx context.Context) error {
	t := time.NewTicker(wakeEvery)
	defer t.Stop()
	for {
		a.look()
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
	}
}

// look records that the process is running, and detects whether it has just resumed.
func (a *awake) look() {
	now := a.boot()
	if time.Duration(a.seen.Load())+wakeGap < now {
		a.deaf.Store(int64(now + wakeDeaf))
	}
	a.seen.Store(int64(now))
}

// fresh reports whether data that is read from sockets now has arrived recently. It also detects a suspension that run
// has not noticed yet.
func (a *awake) fresh() bool {
	now := a.boot()
	return now <= time.Duration(a.seen.Load())+wakeGap && now >= time.Duration(a.deaf.Load())
}
