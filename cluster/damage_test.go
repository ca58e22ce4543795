package cluster_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"tandem/chaos/sim"
	"tandem/cluster"
)

// damaged is a snapshot store in which some snapshots cannot be read.
type damaged struct {
	*sim.Snapshots
	ids []string
}

// Clear deletes all snapshots and forgets which were damaged, because new snapshots may reuse their names.
func (d *damaged) Clear() error {
	d.ids = nil
	return d.Snapshots.Clear()
}

func (d *damaged) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if slices.Contains(d.ids, id) {
		return nil, nil, cluster.ErrCorrupt
	}
	return d.Snapshots.Open(id)
}

// TestDamagedSnapshots checks that a node falls back to the previous snapshot if its log reaches back that far.
// Otherwise it fetches the state of the other nodes, and does not vote until it has that state. It does not start while
// no node can supply the state.
func TestDamagedSnapshots(t *testing.T) {
	for _, s := range []struct {
		name     string
		trailing uint64 // entries that stay in the log
		corrupt  int    // number of damaged snapshots
		votes    bool   // whether the node is a voter when it starts
	}{
		{"the newest", 1000, 1, true},
		{"the newest, and the log is short", 10, 1, false},
		{"all", 1000, 2, false},
	} {
		t.Run(s.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := emptyLab(t)
				defer l.close()
				for range 3 {
					l.add(3).cfg.Timing = cluster.Timing{SnapshotEntries: 50, TrailingLogs: s.trailing}
				}
				for _, n := range l.nodes {
					l.start(n)
				}
				for i := range 200 {
					if i == 100 {
						time.Sleep(2 * time.Minute) // Raft checks for a due snapshot about every 30 s
					}
					l.propose(l.leader(), fmt.Sprint(i))
				}
				time.Sleep(2 * time.Minute)
				n := l.follower()
				l.kill(n)
				list, err := n.volume.Snapshots().List()
				if err != nil || len(list) != 2 {
					t.Fatalf("%d snapshots: %v", len(list), err)
				}
				for _, m := range list[:s.corrupt] {
					n.corrupt = append(n.corrupt, m.ID)
				}
				if !s.votes {
					l.isolate(n)
					if err := refused(n.cfg, n.host, n.disk, n.corrupt...); !errors.Is(err, cluster.ErrLostStores) {
						t.Errorf("alone it starts: %v", err)
					}
					l.net.Heal()
				}
				l.restart(n)
				if p := l.peer(n.id); p == nil || p.Voter != s.votes {
					t.Errorf("it starts as %+v", p)
				}
				if err := n.cluster().Status().BadSnapshot; s.votes && !errors.Is(err, cluster.ErrBadSnapshot) {
					t.Errorf("the damaged snapshot is not reported: %v", err)
				}
				l.propose(l.leader(), "last")
				l.equal(201)
				time.Sleep(20 * time.Second)
				if p := l.peer(n.id); p == nil || !p.Voter || !p.Healthy {
					t.Errorf("it ends as %+v", p)
				}
			})
		})
	}
}

// TestEndedWhileTakingOver stops a node after it has stored the leader's snapshot, but before it has removed its old
// log. The node must restart from that snapshot.
func TestEndedWhileTakingOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := emptyLab(t)
		defer l.close()
		for range 3 {
			l.add(3).cfg.Timing = cluster.Timing{SnapshotEntries: 50, TrailingLogs: 10}
		}
		for _, n := range l.nodes {
			l.start(n)
		}
		l.propose(l.leader(), "first")
		n := l.follower()
		l.kill(n)
		for i := range 100 {
			l.propose(l.leader(), fmt.Sprint(i))
		}
		time.Sleep(2 * time.Minute) // Raft checks for a due snapshot about every 30 s
		take(t, l.leader().volume.Snapshots(), n.disk.Open().Snapshots())
		if err := l.leader().c.Transfer(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // the new leader does not know how far the node's log reached
		l.restart(n)
		l.propose(l.leader(), "last")
		l.equal(102)
		if err := n.getFatal(); err != nil {
			t.Error(err)
		}
	})
}

// take copies the newest snapshot.
func take(t *testing.T, from, to raft.SnapshotStore) {
	t.Helper()
	list, err := from.List()
	if err != nil || len(list) == 0 {
		t.Fatal("no snapshot", err)
	}
	m, in, err := from.Open(list[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	sink, err := to.Create(m.Version, m.Index, m.Term, m.Configuration, m.ConfigurationIndex, nil)
	if err == nil {
		_, err = io.Copy(sink, in)
	}
	if err = errors.Join(err, sink.Close()); err != nil {
		t.Fatal(err)
	}
}
