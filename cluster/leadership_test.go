package cluster_test

import (
	"errors"
	"testing"
	"time"

	"tandem/chaos/sim"
	"tandem/cluster"
	"tandem/cluster/voting"
)

// TestKillDuringMaintenance kills the only fit successor of a leader that should give up the leadership. Commits must
// continue, and the leadership must settle.
func TestKillDuringMaintenance(t *testing.T) {
	for name, maintain := range map[string]func(*testing.T, *leaseLab, *labNode){
		"drain": func(_ *testing.T, l *leaseLab, n *labNode) {
			l.tell(n.c, notice{Drain: &voting.Member{ID: n.id, Incarnation: n.c.Incarnation(), Up: true, Draining: true}})
		},
		"transfers": func(t *testing.T, l *leaseLab, n *labNode) {
			for range 3 {
				l.propose(n, "between")
				if err := n.c.Transfer(t.Context()); !errors.Is(err, cluster.ErrNoSuccessor) {
					t.Errorf("transfer to a dead node: %v", err)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			leasesWith(t, 3, func(c *cluster.Config) { c.Witness = true }, func(t *testing.T, l *leaseLab) {
				leader := l.leader()
				term := leader.c.Status().Term
				l.kill(l.except(leader)[1])
				time.Sleep(200 * time.Millisecond)
				maintain(t, l, leader)
				for range 30 {
					l.propose(leader, "x")
					time.Sleep(time.Second)
				}
				if now := leader.c.Status().Term; now != term {
					t.Errorf("%d elections", now-term)
				}
			})
		})
	}
}

// TestLeaderReturnsAfterFailedTransfers is the scenario of hashicorp/raft issue 696: a leader loses the leadership
// during transfers to a lagging follower, and is elected again.
func TestLeaderReturnsAfterFailedTransfers(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		leader, lagging := l.leader(), l.follower()
		lagging.hang(true)
		for range 3 {
			l.propose(leader, "x")
			if leader.c.TransferTo(lagging.id) == nil {
				t.Fatal("a follower that lacks entries has become the leader")
			}
		}
		l.wg.Go(func() { _ = leader.c.TransferTo(lagging.id) })
		l.isolate(leader)
		lagging.hang(false)
		time.Sleep(5 * time.Second)
		l.net.Heal()
		time.Sleep(5 * time.Second)
		if err := l.leader().c.TransferTo(leader.id); err != nil {
			t.Fatal(err)
		}
		l.propose(leader, "last")
		l.equal(4)
	})
}

func TestLeaderThatCannotCommitStepsDown(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		leader := l.leader()
		for _, n := range l.except(leader) {
			n.hang(true)
		}
		leader.c.Submit(cluster.Command{Body: []byte("x")}, func(cluster.Result, error) {})
		time.Sleep(3 * time.Second)
		if s := leader.c.Status(); s.Leader != "" || s.CommitStalled == 0 {
			t.Errorf("the leader is %q, and commits have stalled for %v", s.Leader, s.CommitStalled)
		}
		for _, n := range l.nodes {
			n.hang(false)
		}
		l.propose(leader, "y")
		time.Sleep(time.Second)
		if d := leader.c.CommitStalled(); d != 0 {
			t.Errorf("still stalled for %v", d)
		}
	})
}

// TestSlowDisksKeepTheLeader checks that heartbeats are on time although each write takes longer than the leader's
// lease.
func TestSlowDisksKeepTheLeader(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		leader := l.leader()
		term := leader.c.Status().Term
		for _, n := range l.except(leader) {
			n.disk.Set(sim.DiskFaults{StoreDelay: 700 * time.Millisecond})
		}
		for range 20 {
			submit(leader, "x")
			if time.Sleep(time.Second); leader.c.Status().Term != term {
				t.Fatal("the leader was deposed")
			}
		}
	})
}
