package cluster_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"tandem/chaos/sim"
	"tandem/cluster"
)

// wipe kills a node and erases its disk.
func (l *lab) wipe(n *labNode) {
	l.kill(n)
	n.disk = sim.NewDisk()
}

// TestVoterThatLostItsDisk checks that a voter with an empty disk is a nonvoter until it has caught up.
func TestVoterThatLostItsDisk(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		n := l.follower()
		for i := range 20 {
			l.propose(n, fmt.Sprint(i))
		}
		l.wipe(n)
		l.restart(n)
		if p := l.peer(n.id); p == nil || p.Voter {
			t.Fatalf("an empty voter still votes: %+v", p)
		}
		l.propose(n, "again")
		l.equal(21)
		time.Sleep(15 * time.Second)
		if p := l.peer(n.id); p == nil || !p.Voter {
			t.Errorf("not promoted: %+v", p)
		}
	})
}

// TestEmptyVoterDoesNotElect stops the only node that holds the acknowledged entries. The two remaining voters, one
// empty and one outdated, must not elect a leader.
func TestEmptyVoterDoesNotElect(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		lead, wiped := l.leader(), l.follower()
		var stale *labNode
		for _, n := range l.nodes {
			if n != lead && n != wiped {
				stale = n
			}
		}
		l.kill(stale)
		l.propose(lead, "acknowledged") // stored on the leader and on the node that will be wiped
		l.wipe(wiped)
		l.kill(lead)
		l.restart(stale)
		if err := refused(wiped.cfg, wiped.host, wiped.disk); !errors.Is(err, cluster.ErrLostStores) {
			t.Fatalf("an empty voter started: %v", err)
		}
		l.restart(lead)
		l.restart(wiped)
		l.propose(wiped, "more")
		l.equal(2)
	})
}

// TestEmptyVoterStartsFirst starts a voter with a new disk before all other nodes, so that no peer can tell it that it
// has lost data. It must still not elect an outdated node.
func TestEmptyVoterStartsFirst(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		lead, wiped := l.leader(), l.follower()
		stale := l.nodes[slices.IndexFunc(l.nodes, func(n *labNode) bool { return n != lead && n != wiped })]
		l.kill(stale)
		l.propose(lead, "acknowledged") // stored on the leader and on the node that will be wiped
		l.kill(lead)
		l.wipe(wiped)
		l.restart(wiped)
		l.restart(stale)
		time.Sleep(20 * time.Second)
		l.restart(lead)
		l.propose(wiped, "more")
		l.equal(2)
	})
}

// TestGracefulStop checks that a stopping leader transfers the leadership, so that commands are hardly delayed.
func TestGracefulStop(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		old, other := l.leader(), l.follower()
		time.Sleep(2 * time.Second)
		start := time.Now()
		old.stop()
		time.Sleep(20 * time.Millisecond)
		l.propose(other, "next")
		if d := time.Since(start); d > 200*time.Millisecond {
			t.Errorf("service was back after %v", d)
		}
		if err := <-old.ended; err != nil {
			t.Errorf("ended with %v", err)
		}
	})
}
