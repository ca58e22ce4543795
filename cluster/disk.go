package cluster

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"tandem/chaos/plant"
)

const (
	// muteAfter is how long a write to the log may hang before the node stops all Raft traffic.
	muteAfter = time.Second
	// exitAfter is how long a write to the log may hang before the process exits. It applies only while a majority of
	// the members report healthy disks.
	exitAfter = 60 * time.Second
	// shortageRetry is how often a write is retried during a [Shortage].
	shortageRetry = 250 * time.Millisecond
	// averagedWrites is about how many writes the usual duration of a write is averaged over.
	averagedWrites = 8
	// logCache is the number of newest entries kept in memory for followers.
	logCache = 128
)

// diskMonitor watches the writes to Raft's log. A failed write ends the process, because the contents of the disk are
// unknown after a failed fsync. A write that fails because of a [Shortage] has changed nothing, so it is retried until
// it succeeds. Meanwhile the node behaves as if its disk were hanging: it stops its Raft traffic, another node
// becomes the leader, and calls continue.
type diskMonitor struct {
	raft.LogStore
	pass  func(grows bool, write func() error) error // see Config.Disk
	fatal func(error)
	lacks atomic.Value // the Shortage for which a write is waiting
	quit  chan struct{}
	usual atomic.Int64 // moving average of the time that storing entries takes

	mu     sync.Mutex  // guards the fields below
	writes []time.Time // start times of the writes in progress, oldest first
}

func newDiskMonitor(s raft.LogStore, pass func(bool, func() error) error, fatal func(error)) *diskMonitor {
	return &diskMonitor{LogStore: s, pass: pass, fatal: fatal, quit: make(chan struct{})}
}

// close aborts all writes that are waiting for the end of a shortage. It must be called only once.
func (g *diskMonitor) close() { close(g.quit) }

// retryDuringShortage retries a write for as long as it lacks disk space or file descriptors.
func (g *diskMonitor) retryDuringShortage(grows bool, write func() error) error {
	err := g.pass(grows, write)
	if ShortageOf(err) == "" {
		return err
	}
	defer g.lacks.Store(Shortage(""))
	for ; ShortageOf(err) != ""; err = g.pass(grows, write) {
		g.lacks.Store(ShortageOf(err))
		select {
		case <-g.quit:
			return err
		case <-time.After(shortageRetry):
		}
	}
	return err
}

// shortage returns what a write is waiting for.
func (g *diskMonitor) shortage() Shortage {
	lacks, _ := g.lacks.Load().(Shortage)
	return lacks
}

// stalled returns the age of the oldest write in progress, or 0.
func (g *diskMonitor) stalled() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.writes) == 0 {
		return 0
	}
	return time.Since(g.writes[0])
}

// StoreLog implements raft.LogStore.
func (g *diskMonitor) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (g *diskMonitor) StoreLogs(logs []*raft.Log) error {
	if plant.On(plant.MissingFsync) {
		copied := make([]*raft.Log, len(logs))
		for i, l := range logs {
			c := *l
			copied[i] = &c
		}
		time.AfterFunc(time.Second, func() { g.LogStore.StoreLogs(copied) })
		return nil
	}
	defer g.noteStored(time.Now())
	return g.watch("store", true, func() error { return g.LogStore.StoreLogs(logs) })
}

// noteStored adds a write to the moving average. Raft stores entries from one goroutine.
func (g *diskMonitor) noteStored(began time.Time) {
	usual := g.usual.Load()
	g.usual.Store(usual + (int64(min(time.Since(began), muteAfter))-usual)/averagedWrites)
}

// DeleteRange implements raft.LogStore.
func (g *diskMonitor) DeleteRange(low, high uint64) error {
	return g.watch("delete", false, func() error { return g.LogStore.DeleteRange(low, high) })
}

// IsMonotonic implements raft.MonotonicLogStore.
func (g *diskMonitor) IsMonotonic() bool {
	m, ok := g.LogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// timed runs a write and records its start time, so that the method stalled can detect a hanging write. Writes can
// overlap, because Raft compacts its log concurrently.
func (g *diskMonitor) timed(grows bool, write func() error) error {
	began := time.Now()
	g.mu.Lock()
	g.writes = append(g.writes, began)
	g.mu.Unlock()
	defer func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		at := slices.Index(g.writes, began)
		g.writes = slices.Delete(g.writes, at, at+1)
	}()
	return g.retryDuringShortage(grows, write)
}

func (g *diskMonitor) watch(what string, grows bool, write func() error) error {
	err := g.timed(grows, write)
	if err != nil && ShortageOf(err) == "" {
		g.fatal(fmt.Errorf("%s log: %w", what, err))
	}
	return err
}

// stableMonitor wraps the store for Raft's term and votes, and handles write errors, on which Raft would panic. After a
// failed write, its fail callback disconnects all peers and then ends the process. Disconnecting first ensures that no
// peer receives a vote that was not stored.
type stableMonitor struct {
	raft.StableStore
	disk *diskMonitor
	fail func(error)
}

// Set implements raft.StableStore.
func (g stableMonitor) Set(key, value []byte) error {
	return g.report(key, func() error { return g.StableStore.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (g stableMonitor) SetUint64(key []byte, value uint64) error {
	return g.report(key, func() error { return g.StableStore.SetUint64(key, value) })
}

func (g stableMonitor) report(key []byte, write func() error) error {
	if err := g.disk.timed(false, write); err != nil {
		g.fail(fmt.Errorf("store %s: %w", key, err))
	}
	return nil
}
