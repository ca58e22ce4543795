package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"tandem/chaos/sim"
	"tandem/cluster"
	"tandem/cluster/store"
)

// recovery returns the Recovery configuration for a test node.
func recovery(n *labNode, v *sim.Volume, generation uint32) cluster.Recovery {
	return cluster.Recovery{ID: n.id, ClusterID: "test", Advertise: n.cfg.Advertise, Generation: generation,
		Log: v, Stable: v, Snapshots: v.Snapshots(), Machine: &ledger{}}
}

// follow starts the recovered node, and lets the other nodes join it with empty disks.
func (l *lab) follow(first *labNode, generation uint32) {
	for _, n := range l.nodes {
		n.cfg.Generation = generation
		if n != first {
			n.disk = sim.NewDisk()
		}
	}
	l.restart(first)
	if lead := l.leader(); lead != first {
		l.t.Fatalf("%s leads", lead.id)
	}
	l.propose(first, "alone")
	for _, n := range l.nodes {
		if n != first {
			l.restart(n)
		}
	}
	time.Sleep(20 * time.Second)
	for _, n := range l.nodes {
		if p := l.peer(n.id); p == nil || !p.Voter {
			l.t.Errorf("%s: %+v, want a voter", n.id, p)
		}
	}
	l.propose(l.nodes[2], "together")
}

// TestLostQuorum loses two of three disks. The third node continues in a new generation, with all its data.
func TestLostQuorum(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		l.leader()
		for i := range 20 {
			l.propose(l.nodes[i%3], fmt.Sprint(i))
		}
		before := l.nodes[1].c.Incarnation()
		time.Sleep(time.Second)
		for _, n := range l.nodes {
			l.kill(n)
		}
		first := l.nodes[1]
		for _, wrong := range []uint32{0, 1} {
			_, err := cluster.Recover(recovery(first, first.disk.Open(), wrong))
			if !errors.Is(err, cluster.ErrWrongCluster) {
				t.Errorf("generation %d: %v", wrong, err)
			}
		}
		torn := recovery(first, first.disk.Open(), 2)
		torn.Machine.(*ledger).broken = []byte("7")
		if _, err := cluster.Recover(torn); err == nil {
			t.Error("recovered from what cannot be read")
		}
		first.cfg.Generation = 2
		if err := refused(first.cfg, first.host, first.disk); !errors.Is(err, cluster.ErrWrongCluster) {
			t.Errorf("a node starts in the midst of a recovery: %v", err)
		}
		first.cfg.Generation = 1
		index, err := cluster.Recover(recovery(first, first.disk.Open(), 2))
		if err != nil || index < 20 {
			t.Fatalf("recovered at %d: %v", index, err)
		}
		if err := refused(first.cfg, first.host, first.disk); !errors.Is(err, cluster.ErrWrongCluster) {
			t.Errorf("the old generation starts on the stores: %v", err)
		}
		l.follow(first, 2)
		l.equal(22)
		if now := first.c.Incarnation(); now>>44 != 2 || now <= before {
			t.Errorf("incarnation %x after %x", now, before)
		}
	})
}

// TestRestore checks that a backup of a cluster can start a new generation.
func TestRestore(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		l.leader()
		for i := range 20 {
			l.propose(l.nodes[i%3], fmt.Sprint(i))
		}
		var file bytes.Buffer
		n := l.nodes[2]
		if _, err := n.c.ReadIndex(context.Background()); err != nil {
			t.Fatal(err)
		}
		head, err := n.c.Backup(context.Background(), &file)
		if err != nil || head.Index < 20 || head.At == 0 {
			t.Fatalf("backup %+v: %v", head, err)
		}
		again, err := n.c.Backup(context.Background(), new(bytes.Buffer)) // no new entries since the first backup
		if err != nil || again != head {
			t.Errorf("second backup %+v: %v", again, err)
		}
		l.propose(n, "lost")
		for _, n := range l.nodes {
			l.kill(n)
		}
		left := l.nodes[1].disk.Open()
		remains := cluster.Remains{ClusterID: "test", Log: left, Stable: left, Snapshots: left.Snapshots()}
		all := &ledger{}
		if err := cluster.Replay(remains, all); err != nil || len(all.bodies()) != 21 || string(all.bodies()[20]) != "lost" {
			t.Errorf("replayed %d commands: %v", len(all.bodies()), err)
		}
		remains.ClusterID = "tes"
		if err := cluster.Replay(remains, &ledger{}); !errors.Is(err, cluster.ErrWrongCluster) {
			t.Errorf("replayed another cluster: %v", err)
		}
		first := l.nodes[0]
		used := recovery(first, first.disk.Open(), 2)
		used.Backup = bytes.NewReader(file.Bytes())
		if _, err := cluster.Recover(used); err == nil {
			t.Error("a backup went into stores that are in use")
		}
		first.disk = sim.NewDisk()
		fresh := recovery(first, first.disk.Open(), 2)
		fresh.Backup = bytes.NewReader(file.Bytes())
		if index, err := cluster.Recover(fresh); err != nil || index != head.Index {
			t.Fatalf("recovered at %d: %v", index, err)
		}
		l.follow(first, 2)
		l.equal(22)
	})
}

// TestRestoreIntoFiles is like TestRestore, but uses the production stores.
func TestRestoreIntoFiles(t *testing.T) {
	var file bytes.Buffer
	bubble(t, 1, func(t *testing.T, l *lab) {
		l.leader()
		for i := range 20 {
			l.propose(l.nodes[0], fmt.Sprint(i))
		}
		if _, err := l.nodes[0].c.Backup(context.Background(), &file); err != nil {
			t.Fatal(err)
		}
	})
	dir := t.TempDir()
	log, err := store.OpenLog(filepath.Join(dir, "raft"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	snapshots, err := store.Snapshots(dir)
	if err != nil {
		t.Fatal(err)
	}
	m := &ledger{}
	index, err := cluster.Recover(cluster.Recovery{ID: "n1", ClusterID: "test", Advertise: "10.0.0.1:7946", Generation: 2,
		Log: log, Stable: log, Snapshots: snapshots, Machine: m, Backup: &file})
	if err != nil || index < 20 || len(m.bodies()) != 20 {
		t.Fatalf("recovered %d commands at %d: %v", len(m.bodies()), index, err)
	}
	list, err := snapshots.List()
	if err != nil || len(list) == 0 || list[0].Index != index || len(list[0].Configuration.Servers) != 1 {
		t.Fatalf("snapshots %+v: %v", list, err)
	}
	if err := snapshots.(interface{ Clear() error }).Clear(); err != nil {
		t.Fatal(err)
	}
	if list, err = snapshots.List(); err != nil || len(list) != 0 {
		t.Errorf("after clearing: %+v: %v", list, err)
	}
}

func TestBackupHurriesItsSnapshot(t *testing.T) {
	bubble(t, 1, func(t *testing.T, l *lab) {
		n, hurried := l.nodes[0], 0
		l.leader()
		l.kill(n)
		n.cfg.Hurry = func() func() { return func() { hurried++ } }
		l.start(n)
		l.leader()
		l.propose(n, "a")
		if _, err := n.c.Backup(t.Context(), new(bytes.Buffer)); err != nil || hurried != 1 {
			t.Errorf("hurried %d times: %v", hurried, err)
		}
	})
}
