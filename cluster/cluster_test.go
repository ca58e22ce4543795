package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/chaos/sim"
	"tandem/cluster"
)

// bubble runs a scenario on a new cluster in virtual time.
func bubble(t *testing.T, size int, script func(*testing.T, *lab)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, size)
		defer l.close()
		script(t, l)
	})
}

func TestEveryNodeProposes(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		l.leader()
		for i := range 30 {
			if place := l.propose(l.nodes[i%3], fmt.Sprint(i)); place != uint64(i+1) {
				t.Fatalf("command %d has place %d", i, place)
			}
		}
		l.equal(30)
	})
}

// worker proposes commands through the live nodes, one command at a time, and records which were acknowledged.
type worker struct {
	acked   []string
	slowest time.Duration
}

func (w *worker) run(l *lab, id int, until time.Time, rng *rand.Rand) {
	for i := 0; time.Now().Before(until); i++ {
		live := l.alive()
		n := live[rng.IntN(len(live))]
		body := fmt.Sprintf("w%d-%d", id, i)
		start := time.Now()
		r, err := n.cluster().Propose(context.Background(), cluster.Command{Priority: cluster.Priority(rng.IntN(cluster.Classes)), Flow: fmt.Sprint(id % 3), Body: []byte(body)})
		if err == nil && len(r.Data) == 0 {
			l.t.Errorf("%s came late and was waited for", body)
		}
		if err == nil && n.stillAlive() {
			w.acked = append(w.acked, body)
			w.slowest = max(w.slowest, time.Since(start))
		}
		time.Sleep(time.Duration(rng.IntN(60)) * time.Millisecond)
	}
}

// TestLeaderDies checks that killing the leader neither loses nor duplicates an acknowledged command, and that no
// command on a live node waits longer than allowed.
func TestLeaderDies(t *testing.T) {
	for seed := range uint64(2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, l *lab) {
				l.leader()
				until := time.Now().Add(24 * time.Second)
				workers := make([]worker, 5)
				var all sync.WaitGroup
				for i := range workers {
					all.Go(func() { workers[i].run(l, i, until, rand.New(rand.NewPCG(seed, uint64(i)))) })
				}
				for range 3 {
					time.Sleep(4 * time.Second)
					dead := l.leader()
					l.kill(dead)
					time.Sleep(4 * time.Second)
					l.restart(dead)
				}
				all.Wait()
				l.check(workers)
			})
		})
	}
}

// check compares the commands that were acknowledged to the workers with the state of every node.
func (l *lab) check(workers []worker) {
	l.t.Helper()
	l.settle()
	count := map[string]int{}
	for _, b := range l.live()[0].m.bodies() {
		count[string(b)]++
	}
	acked := 0
	for _, w := range workers {
		acked += len(w.acked)
		for _, b := range w.acked {
			if count[b] != 1 {
				l.t.Errorf("acknowledged command %s is there %d times", b, count[b])
			}
		}
		if w.slowest > cluster.DefaultCommitWait {
			l.t.Errorf("a command took %v", w.slowest)
		}
	}
	for b, n := range count {
		if n > 1 {
			l.t.Errorf("command %s is there %d times", b, n)
		}
	}
	if acked < 100 {
		l.t.Errorf("only %d commands were acknowledged", acked)
	}
}

// settle waits until all live nodes have the same state.
func (l *lab) settle() {
	l.t.Helper()
	l.leader()
	l.propose(l.live()[0], "last")
	l.equal(len(l.leader().m.bodies()))
}

// TestTransferAsTheTermBegins makes a newly elected leader try to transfer the leadership at once, as a draining node
// does. If the transfer fails, the node must still begin its term and commit commands.
func TestTransferAsTheTermBegins(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		dead := l.leader()
		l.kill(dead)
		elected := func(n *labNode) bool { return n.c.Status().State == "Leader" }
		for !slices.ContainsFunc(l.live(), elected) {
			time.Sleep(10 * time.Microsecond)
		}
		next := l.live()[slices.IndexFunc(l.live(), elected)]
		if err := next.c.TransferTo(dead.id); err == nil {
			t.Error("a dead node leads")
		}
		l.propose(next, "last")
	})
}

func TestPartitionedLeaderCommitsNothing(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		old := l.leader()
		l.propose(old, "before")
		l.isolate(old)
		_, err := old.c.Propose(context.Background(), cluster.Command{Body: []byte("minority")})
		if !errors.Is(err, cluster.ErrTimeout) {
			t.Errorf("a minority answered %v", err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		if _, err := old.c.ReadIndex(ctx); err == nil {
			t.Error("a minority gave a read index")
		}
		var lead *labNode
		for _, n := range l.nodes {
			if n != old && n.c.Leads() {
				lead = n
			}
		}
		if lead == nil {
			t.Fatal("no leader on the majority's side")
		}
		l.propose(lead, "majority")
		time.Sleep(time.Minute) // long enough for gossip to stop contacting the node
		l.net.Heal()
		time.Sleep(10 * time.Second)
		l.propose(old, "after")
		l.equal(3)
		for _, n := range l.nodes {
			for _, m := range n.c.Status().Members {
				if !m.Alive {
					t.Errorf("%s still thinks that %s is dead", n.id, m.ID)
				}
			}
		}
	})
}

func TestNewNodeBecomesAVoter(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		l.leader()
		l.propose(l.nodes[0], "first")
		n := l.add(0)
		l.start(n)
		time.Sleep(5 * time.Second)
		if p := l.peer("n4"); p == nil || p.Voter {
			t.Fatalf("after 5s: %+v, want a nonvoter", p)
		}
		time.Sleep(10 * time.Second)
		if p := l.peer("n4"); p == nil || !p.Voter {
			t.Fatalf("after 15s: %+v, want a voter", p)
		}
		l.propose(n, "second")
		l.equal(2)
		// The node can be removed again, and does not rejoin automatically.
		if err := l.leader().c.Remove(context.Background(), "n4", false); err != nil {
			t.Fatal(err)
		}
		time.Sleep(30 * time.Second)
		if p := l.peer("n4"); p != nil {
			t.Errorf("a removed node came back: %+v", p)
		}
	})
}

// peer returns the leader's view of a node.
func (l *lab) peer(id string) *cluster.Peer {
	for _, p := range l.leader().c.Status().Peers {
		if p.ID == id {
			return &p
		}
	}
	return nil
}

func TestRemovalKeepsTheQuorum(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		lead, f := l.leader(), l.follower()
		ctx := context.Background()
		if err := lead.c.Remove(ctx, f.id, false); !errors.Is(err, cluster.ErrQuorum) {
			t.Errorf("2 voters left: %v", err)
		}
		if err := f.c.Remove(ctx, lead.id, true); !errors.Is(err, cluster.ErrNoLeader) {
			t.Errorf("removal by a follower: %v", err)
		}
		l.kill(f)
		time.Sleep(5 * time.Second)
		for _, n := range l.live() {
			if n == lead {
				continue
			}
			if err := lead.c.Remove(ctx, n.id, true); !errors.Is(err, cluster.ErrQuorum) {
				t.Errorf("one healthy of two: %v", err)
			}
		}
		if err := lead.c.Remove(ctx, f.id, true); err != nil {
			t.Errorf("forced removal of a dead node: %v", err)
		}
	})
}

// TestFollowerCatchesUpBySnapshot checks that a follower catches up after the log entries that it needs were deleted.
func TestFollowerCatchesUpBySnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := emptyLab(t)
		defer l.close()
		for range 3 {
			n := l.add(3)
			n.cfg.Timing = cluster.Timing{SnapshotEntries: 50, TrailingLogs: 10}
		}
		for _, n := range l.nodes {
			l.start(n)
		}
		n := l.follower()
		l.propose(n, "0")
		l.kill(n)
		for i := 1; i < 200; i++ {
			l.propose(l.leader(), fmt.Sprint(i))
		}
		time.Sleep(2 * time.Minute) // a node checks for a due snapshot about every 30 s
		if l.leader().c.Status().Snapshot == 0 {
			t.Fatal("no snapshot")
		}
		first, err := l.leader().volume.FirstIndex()
		if err != nil || first < 100 {
			t.Fatalf("log still starts at %d (%v)", first, err)
		}
		l.restart(n)
		l.propose(n, "last")
		l.equal(201)
	})
}

func TestReadIndexSeesEveryAcknowledgedCommand(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		l.leader()
		for i := range 20 {
			r, err := l.nodes[i%3].c.Propose(context.Background(), cluster.Command{Body: fmt.Append(nil, i)})
			if err != nil {
				t.Fatal(err)
			}
			reader := l.nodes[(i+1)%3]
			index, err := reader.c.ReadIndex(context.Background())
			if err != nil || index < r.Index || reader.c.Applied() < index {
				t.Fatalf("read index %d (%v) with %d applied after a commit at %d", index, err, reader.c.Applied(), r.Index)
			}
		}
		// Many readers share rounds and wait through a change of leadership.
		l.kill(l.leader())
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() {
				if _, err := l.live()[i%2].c.ReadIndex(context.Background()); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
	})
}

// TestUndecodableEntryStopsTheReplica checks that a replica stops at an entry that it cannot decode. It must report the
// index and the reason, and must apply no further entry.
func TestUndecodableEntryStopsTheReplica(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		n := l.follower()
		n.m.mu.Lock()
		n.m.broken = []byte("poison")
		n.m.mu.Unlock()
		lead := l.leader()
		l.propose(lead, "good")
		l.propose(lead, "poison")
		l.propose(lead, "more")
		time.Sleep(time.Second)
		err := <-n.ended
		if err == nil || n.fatal == nil || len(n.m.bodies()) != 1 {
			t.Errorf("ended with %v after %d commands", err, len(n.m.bodies()))
		}
		t.Log(err)
		l.leader() // the other nodes still have a leader
	})
}

// TestHangingDisk checks that a leader whose disk hangs is replaced, keeps running, and rejoins.
func TestHangingDisk(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		old := l.leader()
		old.hang(true)
		old.c.Submit(cluster.Command{Body: []byte("stuck")}, func(cluster.Result, error) {})
		start := time.Now()
		time.Sleep(500 * time.Millisecond)
		var other *labNode
		for _, n := range l.nodes {
			if n != old {
				other = n
			}
		}
		l.propose(other, "through")
		if d := time.Since(start); d > 4*time.Second {
			t.Errorf("service was back after %v", d)
		}
		time.Sleep(5 * time.Second)
		if other.happened(cluster.EventLeader) == 0 || old.happened(cluster.EventDisk) != 1 {
			t.Errorf("events: %d alarms of the disk", old.happened(cluster.EventDisk))
		}
		old.hang(false)
		time.Sleep(5 * time.Second)
		l.propose(old, "back")
		l.settle()
		if old.fatal != nil {
			t.Errorf("the process ended: %v", old.fatal)
		}
	})
}

// TestFullDisk checks that a leader with a full disk is replaced but stays alive, however long the disk is full. Its
// commands go to the new leader, and it recovers automatically when there is space.
func TestFullDisk(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		old := l.leader()
		full := func(on bool) { old.disk.Edit(func(f *sim.DiskFaults) { f.Full = on }) }
		full(true)
		old.c.Submit(cluster.Command{Body: []byte("stuck")}, func(cluster.Result, error) {})
		time.Sleep(3 * time.Second)
		other := l.nodes[0]
		if other == old {
			other = l.nodes[1]
		}
		l.propose(other, "through")
		stuck := make(chan error, 1)
		old.c.Submit(cluster.Command{Body: []byte("passed on")}, func(_ cluster.Result, err error) { stuck <- err })
		time.Sleep(time.Second)
		if left := old.c.Unanswered(); left != 0 || len(stuck) != 0 {
			t.Errorf("%d commands have not been committed, %d were answered before they were applied here", left, len(stuck))
		}
		time.Sleep(2 * time.Minute)
		if old.happened(cluster.EventDisk) != 1 {
			t.Errorf("%d alarms of the disk", old.happened(cluster.EventDisk))
		}
		full(false)
		time.Sleep(20 * time.Second) // Raft backs off from a follower that has been unreachable for long
		l.propose(old, "back")
		l.settle()
		if old.fatal != nil {
			t.Errorf("the process ended: %v", old.fatal)
		}
	})
}

func TestDiskThatHangsAloneEndsTheProcess(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		old := l.leader()
		old.hang(true)
		old.c.Submit(cluster.Command{Body: []byte("stuck")}, func(cluster.Result, error) {})
		time.Sleep(70 * time.Second)
		if old.getFatal() == nil {
			t.Error("still running")
		}
		old.hang(false)
	})
}

func TestFailedWriteEndsTheProcess(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		old := l.leader()
		old.disk.Edit(func(f *sim.DiskFaults) { f.FailStore = -1 })
		n := l.nodes[0]
		if n == old {
			n = l.nodes[1]
		}
		l.propose(n, "x")
		if err := <-old.ended; err == nil {
			t.Error("ended without an error")
		}
		old.c = nil
		l.settle()
	})
}

// TestHashAlarm checks that replicas that differ raise an alarm and keep running.
func TestHashAlarm(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		n := l.follower()
		n.m.mu.Lock()
		n.m.state.Hash[0] ^= 1
		n.m.mu.Unlock()
		for i := range 40 {
			l.propose(l.nodes[i%3], fmt.Sprint(i))
		}
		time.Sleep(5 * time.Second)
		if l.leader().c.Counters().HashAlarms == 0 || n.happened(cluster.EventHash) == 0 {
			t.Error("no alarm")
		}
		l.propose(n, "on")
		l.equal(41)
	})
}

// TestCopiedDataDirectory checks that a second live node with the same name does not start, but that a node can restart
// at a new address.
func TestCopiedDataDirectory(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		n := l.follower()
		time.Sleep(time.Second)
		copied := &labNode{cfg: n.cfg}
		l.move(copied, "10.0.0.9")
		if err := refused(copied.cfg, copied.host, n.disk.Copy()); !errors.Is(err, cluster.ErrDuplicate) {
			t.Fatalf("a copy started: %v", err)
		}
		l.kill(n)
		l.move(n, "10.0.0.9")
		l.restart(n) // the other nodes may still know its old address
		// Gossip exchanges its full state after 10 to 20 s.
		time.Sleep(25 * time.Second)
		if p := l.peer(n.id); p == nil || p.Addr != n.cfg.Advertise {
			t.Errorf("peer %+v, want it at %s", p, n.cfg.Advertise)
		}
		l.propose(n, "moved")
		l.settle()
	})
}
