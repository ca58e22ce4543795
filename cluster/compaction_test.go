package cluster_test

import (
	"strings"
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
