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
	// muteAfter is how long a write to the log may hang before the node stops
	// talking to raft's peers.
	muteAfter = time.Second
	// exitAfter is how long it may hang, while a majority of the members reports
	// healthy disks, before the process ends.
	exitAfter = 60 * time.Second
	// roomEvery is how often a write is tried again that found no room.
	roomEvery = 250 * time.Millisecond
	// logCache is the number of newest entries kept in memory for followers.
	logCache = 512
)

// diskMonitor watches the writes to raft's log. A failed write ends the process:
// after a failed fsync nobody knows what is on the disk. A write that finds no room
// has changed nothing; it waits for room, which looks like a disk that hangs: the
// node is mute, another one leads, and calls go on.
type diskMonitor struct {
	raft.LogStore
	pass  func(grows bool, write func() error) error // see Config.Disk
	fatal func(error)
	full  atomic.Bool // a write waits for room
	quit  chan struct{}

	mu     sync.Mutex  // guards what follows
	writes []time.Time // when those began that are under way, oldest first
}

func newDiskMonitor(s raft.LogStore, pass func(bool, func() error) error, fatal func(error)) *diskMonitor {
	return &diskMonitor{LogStore: s, pass: pass, fatal: fatal, quit: make(chan struct{})}
}

// close lets a write fail that waits for room. It is called once.
func (g *diskMonitor) close() { close(g.quit) }

// NoRoom says whether a write failed before anything was changed: the file could not
// grow. An fsync that says so has lost what was written, like any that fails.
func NoRoom(err error) bool {
	var at *fs.PathError
	return errors.As(err, &at) && at.Op != "sync" && (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT))
}

// roomy repeats a write until it finds room.
func (g *diskMonitor) roomy(grows bool, write func() error) error {
	err := g.pass(grows, write)
	if !NoRoom(err) {
		return err
	}
	defer g.full.Store(false)
	for {
		g.full.Store(true)
		select {
		case <-g.quit:
			return err
		case <-time.After(roomEvery):
		}
		if err = g.pass(grows, write); !NoRoom(err) {
			return err
		}
	}
}

// stalled is how long the oldest write that is under way has been going on.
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

// timed lets stalled see how long a write takes. Raft shortens its log beside others.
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
	return g.roomy(grows, write)
}

func (g *diskMonitor) watch(what string, grows bool, write func() error) error {
	err := g.timed(grows, write)
	if err != nil && !NoRoom(err) {
		g.fatal(fmt.Errorf("%s log: %w", what, err))
	}
	return err
}

// stableMonitor watches the writes of raft's term and votes. Raft panics when its
// term cannot be stored, so it hears of no failure: fail cuts it off from all
// peers first, so that a vote which is not on the disk reaches nobody, and ends
// the process.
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
