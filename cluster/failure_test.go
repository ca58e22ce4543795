package cluster_test

import (
	"errors"
	"io"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/s2"

	"tandem/chaos/sim"
	"tandem/cluster"
	"tandem/cluster/wire"
)

// poison is the command that fails on a buggy node.
const poison = "poison"

// buggyCluster runs a scenario on a cluster that has one command, and in which poison fails on every node.
func buggyCluster(t *testing.T, size int, script func(*testing.T, *lab)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := emptyLab(t)
		defer l.close()
		for range size {
			n := l.add(size)
			n.buggy = true
			l.start(n)
		}
		l.propose(l.leader(), "first")
		time.Sleep(2 * time.Second)
		script(t, l)
	})
}

func (l *ledger) Rebuild(snapshot io.Reader, entries iter.Seq2[cluster.Entry, error]) error {
	l.mu.Lock()
	fresh := ledger{buggy: l.buggy}
	l.mu.Unlock()
	if snapshot != nil {
		if err := fresh.Restore(snapshot); err != nil {
			return err
		}
	}
	for e, err := range entries {
		if err == nil {
			_, err = fresh.Apply(e)
		}
		if err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state = fresh.state
	return nil
}

// repair removes the bug from a node.
func (n *labNode) repair() {
	n.m.mu.Lock()
	defer n.m.mu.Unlock()
	n.buggy, n.m.buggy = false, false
}

// awaitPoison returns within a microsecond after the node has stored the failing command in its log.
func (n *labNode) awaitPoison(t *testing.T) {
	t.Helper()
	var entry raft.Log
	index, _ := n.volume.LastIndex()
	for range 1_000_000 {
		for ; n.volume.GetLog(index, &entry) == nil; index++ {
			if plain, _ := s2.Decode(nil, entry.Data); strings.Contains(string(plain), poison) {
				return
			}
		}
		time.Sleep(time.Microsecond)
	}
	t.Fatal("the node has not received the command")
}

func TestCommandThatFailsEverywhereIsSkipped(t *testing.T) {
	for _, size := range []int{1, 3, 7} {
		buggyCluster(t, size, func(t *testing.T, l *lab) {
			for _, n := range l.nodes {
				submit(n, "before")
				submit(n, poison)
				submit(n, "after")
				if l.propose(n, poison) != 0 {
					t.Error("the proposer was not told that the command was skipped")
				}
			}
			l.equal(1 + 2*size)
			for _, n := range l.nodes {
				l.kill(n)
			}
			for _, n := range l.nodes {
				n.repair()
				l.restart(n)
			}
			l.propose(l.leader(), "last")
			l.equal(2 + 2*size)
		})
	}
}

// TestSkipWithoutADeadNode checks that a node that has never received an entry does not delay the decision, and follows
// the decision even if it returns with a version that has no bug.
func TestSkipWithoutADeadNode(t *testing.T) {
	buggyCluster(t, 3, func(t *testing.T, l *lab) {
		dead := l.follower()
		l.kill(dead)
		time.Sleep(5 * time.Second)
		l.propose(l.leader(), poison)
		time.Sleep(2 * time.Second)
		dead.repair()
		l.restart(dead)
		for range 3000 {
			if time.Sleep(time.Millisecond); len(dead.m.bodies()) > 1 {
				t.Fatal("the node has applied the skipped command")
			}
		}
		l.propose(dead, "last")
		l.equal(2)
	})
}

func TestFailedNodesTakeTheStateOfAnother(t *testing.T) {
	for name, healthy := range map[string]func(*lab) []*labNode{
		"leader fails":        func(l *lab) []*labNode { return l.except(l.leader()) },
		"follower fails":      func(l *lab) []*labNode { return l.except(l.follower()) },
		"only leader works":   func(l *lab) []*labNode { return []*labNode{l.leader()} },
		"only follower works": func(l *lab) []*labNode { return []*labNode{l.follower()} },
	} {
		t.Run(name, func(t *testing.T) {
			buggyCluster(t, 3, func(t *testing.T, l *lab) {
				for range 10 { // the state needs more than one message
					l.propose(l.nodes[0], strings.Repeat("x", 500_000))
				}
				for _, n := range healthy(l) {
					n.repair()
				}
				if l.propose(l.follower(), poison) != 12 {
					t.Error("a command that one node has applied was skipped")
				}
				for i, n := range l.nodes {
					l.propose(n, "next")
					l.equal(13 + i)
					l.kill(n)
					l.restart(n)
				}
				l.equal(15)
			})
		})
	}
}

// TestClusterWaitsForANodeThatMayHaveApplied kills a node that has received the failing entry before it can report.
func TestClusterWaitsForANodeThatMayHaveApplied(t *testing.T) {
	for _, applies := range []bool{true, false} {
		buggyCluster(t, 3, func(t *testing.T, l *lab) {
			leader, n := l.leader(), l.follower()
			want := 2
			if applies {
				n.repair()
				want++
			}
			// An earlier cut could swallow the response to a running RPC, and the leader would never send the entry.
			submit(leader, poison)
			n.awaitPoison(t)
			for _, other := range l.except(n) {
				l.net.EditLink(n.host, other.host, func(k *sim.Link) { k.Cut = true })
			}
			time.Sleep(10 * time.Millisecond)
			l.kill(n)
			time.Sleep(time.Minute)
			l.net.Heal() // not earlier, or the dead node's host would retransmit its report
			if err := leader.c.Paused(); err == nil || !strings.Contains(err.Error(), n.id+" may have applied") {
				t.Fatalf("the cluster has not waited: %v", err)
			}
			l.equal(1)
			l.kill(leader)
			l.restart(leader)
			l.restart(n)
			time.Sleep(10 * time.Second)
			l.propose(leader, "last")
			l.equal(want)
		})
	}
}

// TestAcknowledgedCommandIsNeverSkipped restarts all nodes with a version that cannot replay the log, and then goes back.
func TestAcknowledgedCommandIsNeverSkipped(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		l.propose(l.leader(), poison)
		l.equal(1)
		for _, buggy := range []bool{true, false} {
			for _, n := range l.nodes {
				l.kill(n)
			}
			for _, n := range l.nodes {
				n.buggy = buggy
				l.restart(n)
			}
			time.Sleep(30 * time.Second)
			if err := l.leader().c.Paused(); (err != nil) != buggy {
				t.Fatalf("buggy: %v, paused: %v", buggy, err)
			}
		}
		l.equal(1)
	})
}

// TestFailureRightAfterTakingAState lets a node fail again before it has a snapshot of the state that it has taken. It
// cannot undo that failure by replaying its log, which contains the first failing entry.
func TestFailureRightAfterTakingAState(t *testing.T) {
	buggyCluster(t, 3, func(t *testing.T, l *lab) {
		leader := l.leader()
		leader.repair()
		for _, n := range l.except(leader) {
			n.m.mu.Lock()
			n.m.verify = func(*[16]byte) error { return errors.New("no snapshot yet") }
			n.m.mu.Unlock()
		}
		for i := range 3 {
			l.propose(leader, poison)
			time.Sleep(10 * time.Second)
			l.equal(2 + i)
		}
	})
}

type unwritableView struct {
	*ledgerView
	err error
}

func (v unwritableView) WriteTo(io.Writer) (int64, error) { return 0, v.err }

// A record that exceeds a limit prevents all snapshots, so the log grows until the operator acts.
func TestUnencodableStateIsReported(t *testing.T) {
	bubble(t, 1, func(t *testing.T, l *lab) {
		n := l.leader()
		n.m.mu.Lock()
		n.m.unwritable = wire.ErrTooLong
		n.m.mu.Unlock()
		if l.snapshotAfter(n) == nil || !errors.Is(n.c.Status().BadSnapshot, cluster.ErrBadSnapshot) {
			t.Error("the failed snapshot is not reported")
		}
	})
}
