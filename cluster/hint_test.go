package cluster_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"tandem/cluster"
)

// TestFollowerHearsOfItsCommitAtOnce checks the commit hint. Without the hint, a follower would learn of its command's
// commit only after CommitTimeout.
func TestFollowerHearsOfItsCommitAtOnce(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		n := l.follower()
		time.Sleep(time.Second)
		for range 20 {
			start := time.Now()
			l.propose(n, "x")
			if d := time.Since(start); d > 3*time.Millisecond {
				t.Errorf("took %v", d)
			}
			time.Sleep(77 * time.Millisecond)
		}
	})
}

// TestAllHearWhenTheLogIsQuiet checks that all followers learn of a commit promptly, even if they proposed nothing and
// no further entry follows. A failover target that learned of it late would prolong the silence in calls.
func TestAllHearWhenTheLogIsQuiet(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		time.Sleep(time.Second)
		for round := range 100 {
			var all sync.WaitGroup
			for i := range 1 + round%6 {
				all.Go(func() {
					time.Sleep(time.Duration(i) * 100 * time.Microsecond)
					if _, err := l.nodes[i%3].cluster().Propose(context.Background(), cluster.Command{Body: []byte("x")}); err != nil {
						t.Error(err)
					}
				})
			}
			all.Wait()
			time.Sleep(5 * time.Millisecond)
			for _, n := range l.nodes {
				if have, want := n.cluster().Applied(), l.leader().cluster().Applied(); have != want {
					t.Errorf("round %d: %s has applied %d of %d", round, n.id, have, want)
				}
			}
			time.Sleep(33 * time.Millisecond)
		}
	})
}
