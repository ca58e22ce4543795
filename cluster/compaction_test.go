package cluster_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/cluster"
)

func TestSnapshotSchedule(t *testing.T) {
	const body = 100_000 // bytes
	for name, c := range map[string]struct {
		stateBytes       int
		entries          uint64
		earliest, latest time.Duration // from the first snapshot to the second
	}{
		"small state": {0, 10, 30 * time.Second, time.Minute},
		"few entries": {0, 100, 90 * time.Second, 160 * time.Second},
		"large state": {10e6, 10, 130 * time.Second, 160 * time.Second},
		"huge state":  {30e6, 10, 270 * time.Second, 5 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := emptyLab(t)
				defer l.close()
				n := l.add(1)
				n.cfg.Timing = cluster.Timing{SnapshotEntries: c.entries}
				l.start(n)
				for range c.stateBytes / body {
					l.propose(l.leader(), strings.Repeat("x", body))
				}
				awaitSnapshot := func() time.Duration {
					start, old := time.Now(), n.c.Status().Snapshot
					for n.c.Status().Snapshot == old && time.Since(start) < 10*time.Minute {
						l.propose(l.leader(), "call")
						time.Sleep(time.Second)
					}
					return time.Since(start)
				}
				awaitSnapshot()
				const slack = 3 * time.Second
				if took := awaitSnapshot(); took < c.earliest-slack || took > c.latest+slack {
					t.Errorf("the next snapshot came after %v, want %v to %v", took, c.earliest, c.latest)
				}
			})
		})
	}
}

// An urgent snapshot speeds up a routine snapshot that is in progress, and does not wait for the rest that follows it.
func TestUrgentSnapshotIgnoresTheSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := emptyLab(t)
		defer l.close()
		n := l.add(1)
		hurried, hurry := context.WithCancel(t.Context())
		defer hurry()
		n.cfg.Timing = cluster.Timing{SnapshotEntries: 1}
		n.cfg.Hurry = func() func() {
			hurry()
			return func() {}
		}
		l.start(n)
		var begun atomic.Int32
		n.onVerify(func(*[16]byte) error {
			begun.Add(1)
			<-hurried.Done()
			return nil
		})
		l.propose(l.leader(), "before")
		if time.Sleep(time.Minute); begun.Load() != 1 || hurried.Err() != nil {
			t.Fatal("no routine snapshot is in progress")
		}
		l.propose(n, "during")
		n.c.WantSnapshot()
		if time.Sleep(time.Second); begun.Load() != 2 {
			t.Errorf("%d snapshots have begun, want the routine one and the urgent one", begun.Load())
		}
	})
}
