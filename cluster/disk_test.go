package cluster

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestUsualDurationOfAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var takes time.Duration
		g := newDiskMonitor(nil, func(bool, func() error) error { time.Sleep(takes); return nil }, nil)
		for _, takes = range []time.Duration{100 * time.Millisecond, 2 * time.Millisecond} {
			for range 10 * averagedWrites {
				if err := g.StoreLogs(nil); err != nil {
					t.Fatal(err)
				}
			}
			if usual := time.Duration(g.usual.Load()); (usual - takes).Abs() > takes/10 {
				t.Errorf("writes of %v count as %v", takes, usual)
			}
		}
	})
}

// TestWritesBesideEachOther checks that a hanging write is detected even after an earlier, overlapping write has
// finished. Writes overlap when Raft compacts its log, and a leader whose disk hangs at that time must be replaced too.
func TestWritesBesideEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newDiskMonitor(nil, func(_ bool, write func() error) error { return write() }, nil)
		var writes sync.WaitGroup
		begin := func() (end chan struct{}) {
			end = make(chan struct{})
			writes.Go(func() {
				if err := g.timed(false, func() error { <-end; return nil }); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
			return end
		}
		shorten := begin()
		time.Sleep(100 * time.Millisecond)
		store := begin()
		close(shorten)
		time.Sleep(muteAfter)
		if d := g.stalled(); d != muteAfter {
			t.Errorf("a write has hung for %v, seen were %v", muteAfter, d)
		}
		close(store)
		writes.Wait()
		if d := g.stalled(); d != 0 {
			t.Errorf("nothing is written, and it has hung for %v", d)
		}
	})
}
