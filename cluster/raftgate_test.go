package cluster_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"tandem/cluster"
)

// TestLongDeadFollowerIsFedAtOnce checks that a follower gets entries as soon as it returns from a long outage. Raft
// alone would wait up to 10 s between attempts.
func TestLongDeadFollowerIsFedAtOnce(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		leader, n := l.leader(), l.follower()
		for _, dead := range []time.Duration{9 * time.Second, 3 * time.Minute} {
			l.kill(n)
			end := time.Now().Add(dead)
			for time.Now().Before(end) {
				l.propose(leader, "x")
				time.Sleep(time.Second)
			}
			l.restart(n)
			start := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			if err := n.cluster().WaitApplied(ctx, leader.cluster().Applied()); err != nil {
				t.Fatal(err)
			}
			cancel()
			if d := time.Since(start); d > 700*time.Millisecond {
				t.Errorf("dead for %v: level with the others %v after its start", dead, d)
			}
		}
	})
}

// TestLongDeadFollowerGetsItsSnapshotAtOnce checks the same for followers that need a snapshot. The first follower returns
// while the second is still down.
func TestLongDeadFollowerGetsItsSnapshotAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := emptyLab(t)
		defer l.close()
		for range 5 {
			l.add(5).cfg.Timing = cluster.Timing{SnapshotEntries: 50, TrailingLogs: 10}
		}
		for _, n := range l.nodes {
			l.start(n)
		}
		var dead []*labNode
		for range 2 {
			n := l.follower()
			l.propose(n, "x")
			l.kill(n)
			dead = append(dead, n)
		}
		for range 100 {
			l.propose(l.leader(), "x")
		}
		for _, n := range dead {
			time.Sleep(2 * time.Minute)
			l.restart(n)
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			if err := n.cluster().WaitApplied(ctx, l.leader().cluster().Applied()); err != nil {
				t.Errorf("%s has not caught up: %v", n.id, err)
			}
			cancel()
		}
	})
}
