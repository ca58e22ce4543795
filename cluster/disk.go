package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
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
	// diskFullRetry is how often a write is retried while the disk is full.
	diskFullRetry = 250 * time.Millisecond
	// logCache is the number of newest entries kept in memory for followers.
	logCache = 128
)

// diskMonitor watches the writes to Raft's log. A failed write ends the process, because the contents of the disk are
// unknown after a failed fsync. A write that fails because the disk is full has changed nothing, so it is retried until
// there is space. Meanwhile the node behaves as if its disk were hanging: it stops its Raft traffic, another node
// becomes the leader, and calls continue.
type diskMonitor struct {
	raft.LogStore
	pass  func(grows bool, write func() error) error // see Config.Disk
	fatal func(error)
	full  atomic.Bool // a write is waiting for disk space
	quit  chan struct{}

	mu     sync.Mutex  // guards the fields below
	writes []time.Time // start times of the writes in progress, oldest first
}

func newDiskMonitor(s raft.LogStore, pass func(bool, func() error) error, fatal func(error)) *diskMonitor {
	return &diskMonitor{LogStore: s, pass: pass, fatal: fatal, quit: make(chan struct{})}
}

// close aborts all writes that are waiting for free disk space. It must be called only once.
func (g *diskMonitor) close() { close(g.quit) }

// IsDiskFull reports whether err means that a write changed nothing, because the disk or the quota is full. It returns
// false for an fsync error, because a failed fsync may have lost written data whatever its cause.
func IsDiskFull(err error) bool {
	var at *fs.PathError
	return errors.As(err, &at) && at.Op != "sync" && (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT))
}

// retryWhileDiskFull retries a write for as long as the disk is full.
func (g *diskMonitor) retryWhileDiskFull(grows bool, write func() error) error {
	err := g.pass(grows, write)
	if !IsDiskFull(err) {
		return err
	}
	defer g.full.Store(false)
	for {
		g.full.Store(true)
		select {
		case <-g.quit:
			return err
		case <-time.After(diskFullRetry):
		}
		if err = g.pass(grows, write); !IsDiskFull(err) {
			return err
		}
	}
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
	return g.watch("store", true, func() error { return g.LogStore.StoreLogs(logs) })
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
	return g.retryWhileDiskFull(grows, write)
}

func (g *diskMonitor) watch(what string, grows bool, write func() error) error {
	err := g.timed(grows, write)
	if err != nil && !IsDiskFull(err) {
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
