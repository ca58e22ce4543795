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

// damaged are snapshots of which some cannot be read.
type damaged struct {
	*sim.Snapshots
	ids []string
}

// Clear makes room for others, which may have the same names.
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

// TestDamagedSnapshots: a node goes on with the snapshot before a damaged one if its
// log reaches that far back, and else with the state of the others, without a vote
// until it has it. While nobody can give it one it does not start.
func TestDamagedSnapshots(t *testing.T) {
	for _, s := range []struct {
		name     string
		trailing uint64 // entries that stay in the log
		spoiled  int    // snapshots
		votes    bool   // when it starts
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
						time.Sleep(2 * time.Minute) // snapshots are looked for every 30 s and a bit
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
				for _, m := range list[:s.spoiled] {
					n.spoiled = append(n.spoiled, m.ID)
				}
				if !s.votes {
					l.isolate(n)
					if err := refused(n.cfg, n.host, n.disk, n.spoiled...); !errors.Is(err, cluster.ErrLostStores) {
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

// TestEndedWhileTakingOver: a node that ended when it had stored the others' snapshot, and
// not yet removed its own log, goes on behind that snapshot.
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
		time.Sleep(2 * time.Minute) // snapshots are looked for every 30 s and a bit
		take(t, l.leader().volume.Snapshots(), n.disk.Open().Snapshots())
		if err := l.leader().c.Transfer(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // now nobody knows any more how far the node was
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
