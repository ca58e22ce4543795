package cluster_test

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster"
)

// A leader must stop even though Raft drops entries that are committed but not yet applied. Raft drops them only
// sometimes, so the test is repeated.
func TestLeaderStopsWithEntriesUnderWay(t *testing.T) {
	for range 20 {
		bubble(t, 1, func(t *testing.T, l *lab) {
			n := l.leader()
			n.m.slow.Store(int64(10 * time.Second))
			for range 3 {
				n.cluster().Submit(cluster.Command{Body: []byte("x")}, func(cluster.Result, error) {})
				time.Sleep(100 * time.Millisecond)
			}
			n.stop()
			select {
			case <-n.ended:
			case <-time.After(time.Minute):
				t.Fatal("it has not stopped after a minute")
			}
		})
	}
}

// Open must detect a version of Raft whose futures cannot be cancelled.
func TestFutureWithoutShutdownField(t *testing.T) {
	type (
		removed struct{ raft.Future }
		changed struct {
			raft.Future
			ShutdownCh chan bool
		}
	)
	for _, f := range []raft.Future{&removed{}, &changed{}} {
		if cluster.CheckFuture(f) == nil {
			t.Errorf("%T was accepted", f)
		}
	}
}
