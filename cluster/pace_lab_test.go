package cluster_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/chaos/sim"
	"tandem/cluster"
	"tandem/cluster/pace"
)

// TestBusyClusterSharesEntries offers the commands of 200 calls per second.
func TestBusyClusterSharesEntries(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		leader := l.leader()
		time.Sleep(time.Second)
		var all sync.WaitGroup
		var before uint64
		const warm, perSecond = 200, 800
		for i := range warm + perSecond {
			if i == warm {
				before = leader.cluster().Applied()
			}
			cmd, began := cluster.Command{Body: []byte("x")}, time.Now()
			const limit = pace.Period + 4*time.Millisecond
			all.Add(1)
			l.nodes[i%3].cluster().Submit(cmd, func(_ cluster.Result, err error) {
				defer all.Done()
				if d := time.Since(began); err != nil || d > limit {
					t.Errorf("command %d took %v: %v", i, d, err)
				}
			})
			time.Sleep(time.Second / perSecond)
		}
		if n := leader.cluster().Applied() - before; n > 51 {
			t.Errorf("%d entries in one second", n)
		}
		all.Wait()
		l.equal(warm + perSecond)
	})
}

// TestDistantNodesDoNotQueue checks the mean commit delay between sites. A commit needs one round trip on the leader and
// two on a follower. Raft sends one request at a time, which adds half a round trip on average.
func TestDistantNodesDoNotQueue(t *testing.T) {
	const roundTrip = 80 * time.Millisecond
	for _, perSecond := range []int{80, 800} {
		bubble(t, 3, func(t *testing.T, l *lab) {
			leader := l.leader()
			for _, a := range l.nodes {
				for _, b := range l.nodes {
					l.net.EditLink(a.host, b.host, func(k *sim.Link) { k.Delay = roundTrip / 2 })
				}
			}
			for i := range 4 * perSecond {
				l.nodes[i%3].cluster().Submit(cluster.Command{Body: []byte("x")}, func(cluster.Result, error) {})
				time.Sleep(time.Second / time.Duration(perSecond))
			}
			for _, n := range l.nodes {
				limit := 3*roundTrip/2 + 3*pace.Period/2
				if n != leader {
					limit += roundTrip
				}
				mean, ok := n.cluster().CommitDelay()
				if t.Logf("%d commands per second, leader %v: %v", perSecond, n == leader, mean); !ok || mean > limit {
					t.Errorf("want at most %v", limit)
				}
			}
			l.equal(4 * perSecond)
		})
	}
}

// TestReadCoversWhatAFollowerHasApplied checks reads while a follower knows of a commit that the leader does not know
// of yet. A client may have seen that entry on the follower, so a later read on the leader must include it.
func TestReadCoversWhatAFollowerHasApplied(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		leader, n := l.leader(), l.follower()
		l.propose(leader, "first")
		for _, other := range l.nodes {
			if other != leader {
				l.net.EditLink(other.host, leader.host, func(k *sim.Link) { k.Delay = 30 * time.Millisecond })
			}
		}
		time.Sleep(time.Second)
		leader.cluster().Submit(cluster.Command{Body: []byte("second")}, func(cluster.Result, error) {})
		seen := n.cluster().Applied()
		for tries := 0; tries < 100 && seen <= leader.cluster().Applied(); tries++ { // an earlier RPC can hold the entry back
			time.Sleep(time.Millisecond)
			for _, n := range l.nodes {
				seen = max(seen, n.cluster().Applied())
			}
		}
		if seen <= leader.cluster().Applied() {
			t.Fatalf("the follower has applied only entry %d", seen)
		}
		if index, err := leader.cluster().ReadIndex(t.Context()); err != nil || index < seen {
			t.Errorf("read at index %d after a follower has applied %d: %v", index, seen, err)
		}
	})
}

// TestTwoOfFiveVotersCommitNothing checks that a follower does not apply an entry that only the leader has stored too.
func TestTwoOfFiveVotersCommitNothing(t *testing.T) {
	bubble(t, 5, func(t *testing.T, l *lab) {
		leader, n := l.leader(), l.follower()
		l.propose(n, "first")
		l.equal(1)
		hang := func(on bool) {
			for _, other := range l.nodes {
				other.hang(on && other != leader && other != n)
			}
		}
		hang(true)
		n.cluster().Submit(cluster.Command{Body: []byte("second")}, func(cluster.Result, error) {})
		time.Sleep(500 * time.Millisecond)
		l.equal(1)
		hang(false)
		l.equal(2)
	})
}

// An import sends its chunks one after another, so it would pay for each wait. Calls must not wait because of it either.
func TestBulkCommandsAreNotPaced(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		for _, n := range []*labNode{l.leader(), l.follower()} {
			for _, callsPerChunk := range []int{0, 5} {
				l.propose(n, "first")
				time.Sleep(time.Second)
				send := func(body string) {
					began := time.Now()
					if l.propose(n, body); time.Since(began) >= pace.Period/4 {
						t.Fatalf("with %d commands per chunk, %d bytes took %v", callsPerChunk, len(body), time.Since(began))
					}
				}
				for range 100 {
					for range callsPerChunk {
						n.cluster().Submit(cluster.Command{Body: []byte("x")}, func(cluster.Result, error) {})
					}
					send(strings.Repeat("x", 8<<10))
					time.Sleep(2 * time.Millisecond)
				}
				for i := 0; callsPerChunk == 0 && i < 2; i++ {
					send("x")
				}
			}
		}
	})
}
