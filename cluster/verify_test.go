package cluster_test

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"tandem/cluster"
)

// onVerify makes the node's machine call f for each snapshot that it verifies.
func (n *labNode) onVerify(f func(hash *[16]byte) error) {
	n.m.mu.Lock()
	defer n.m.mu.Unlock()
	n.m.verify = f
}

// stored describes the node's snapshots and the start of its log.
func (n *labNode) stored(t *testing.T) (all []string) {
	t.Helper()
	list, err := n.volume.Snapshots().List()
	first, logErr := n.volume.FirstIndex()
	if err := errors.Join(err, logErr); err != nil {
		t.Fatal(err)
	}
	for _, m := range list {
		all = append(all, "snapshot "+m.ID)
	}
	return append(all, fmt.Sprint("log from ", first))
}

// compacting starts three nodes that keep almost no log entries after taking a snapshot.
func compacting(t *testing.T) *lab {
	l := emptyLab(t)
	for range 3 {
		l.add(3).cfg.Timing = cluster.Timing{TrailingLogs: 2}
	}
	for _, n := range l.nodes {
		l.start(n)
	}
	return l
}

// snapshotAfter commits ten commands and then makes n take a snapshot.
func (l *lab) snapshotAfter(n *labNode) error {
	for range 10 {
		l.propose(n, "command")
	}
	_, err := n.cluster().Backup(l.t.Context(), io.Discard)
	return err
}

func TestBadSnapshotDisplacesNothing(t *testing.T) {
	for name, fault := range map[string]func(*[16]byte) error{
		"restore fails": func(*[16]byte) error { return errors.New("unreadable") },
		"hash differs":  func(hash *[16]byte) error { hash[0]++; return nil },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := compacting(t)
				defer l.close()
				n := l.leader()
				if err := errors.Join(l.snapshotAfter(n), l.snapshotAfter(n)); err != nil {
					t.Fatal(err)
				}
				good := n.stored(t)

				n.onVerify(fault)
				for range 3 {
					if l.snapshotAfter(n) == nil {
						t.Fatal("a backup was made from a bad snapshot")
					}
				}
				if diff := cmp.Diff(good, n.stored(t)); diff != "" {
					t.Errorf("bad snapshots changed the stores:\n%s", diff)
				}
				c := n.cluster()
				if err, count := c.Status().BadSnapshot, c.Counters().BadSnapshots; !errors.Is(err, cluster.ErrBadSnapshot) || count != 3 {
					t.Errorf("the node reports %d bad snapshots, the last with %v", count, err)
				}

				n.onVerify(nil)
				if err := errors.Join(l.snapshotAfter(n), c.Status().BadSnapshot); err != nil {
					t.Errorf("after the fault has ended: %v", err)
				}
				if now := n.stored(t); now[0] == good[0] || now[2] == good[2] {
					t.Errorf("a good snapshot changed the stores from %q only to %q", good, now)
				}
			})
		})
	}
}

func TestBadSnapshotFromLeaderIsNotKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := compacting(t)
		defer l.close()
		leader, n := l.leader(), l.follower()
		if err := l.snapshotAfter(n); err != nil {
			t.Fatal(err)
		}
		good := n.stored(t)
		n.onVerify(func(*[16]byte) error { return errors.New("unreadable") })
		l.isolate(n)
		if err := l.snapshotAfter(leader); err != nil {
			t.Fatal(err)
		}
		l.net.Heal()
		time.Sleep(time.Minute)
		if n.cluster().Status().BadSnapshot == nil {
			t.Error("the node has rejected no snapshot")
		}
		if diff := cmp.Diff(good, n.stored(t)); diff != "" {
			t.Errorf("bad snapshots changed the stores:\n%s", diff)
		}
		n.onVerify(nil)
		time.Sleep(time.Minute)
		l.equal(20)
	})
}

func TestCommandsApplyDuringVerification(t *testing.T) {
	bubble(t, 1, func(t *testing.T, l *lab) {
		n := l.leader()
		during := errors.New("the snapshot was not verified")
		n.onVerify(func(*[16]byte) error {
			_, during = n.cluster().Propose(t.Context(), cluster.Command{Body: []byte("meanwhile")})
			return nil
		})
		if err := l.snapshotAfter(n); err != nil || during != nil {
			t.Errorf("snapshot: %v; command during its verification: %v", err, during)
		}
	})
}

// Busy nodes put many commands into each entry, so the number of entries does not limit the replay after a restart.
func TestManyCommandsCauseASnapshot(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		leader := l.leader()
		for _, step := range []struct {
			thousands int
			snapshot  bool
		}{{98, false}, {2, true}, {2, false}} {
			before := leader.cluster().Applied()
			for range step.thousands {
				results := make(chan error, 1000)
				for range cap(results) {
					leader.cluster().Submit(cluster.Command{Body: []byte("x")}, func(_ cluster.Result, err error) { results <- err })
				}
				for range cap(results) {
					if err := <-results; err != nil {
						t.Fatal(err)
					}
				}
			}
			time.Sleep(21 * time.Second)
			for _, n := range l.nodes {
				if at := n.cluster().Status().Snapshot; at > before != step.snapshot {
					t.Errorf("%+v from entry %d: the newest snapshot is at %d", step, before, at)
				}
			}
		}
	})
}
