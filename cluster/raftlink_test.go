package cluster_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster"
)

// overlap delays messages so that a leader keeps its lease while the other nodes elect a successor. It changes and
// invents no message.
type overlap struct {
	old         *labNode
	from, until time.Time
	heartbeats  bool          // the successor's heartbeats reach the old leader
	forward     chan struct{} // closed when the command lateCommand may reach the old leader
	responses   atomic.Int64
}

const lateCommand = "late command"

// labNetwork adds node names, as certificates provide them, and the delays of an overlap to a simulated network.
type labNetwork struct {
	cluster.Network
	lab  *lab
	node *labNode
}

func (n labNetwork) Dial(ctx context.Context, addr string, p cluster.Proto) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, addr, p)
	if err != nil {
		return nil, err
	}
	peer, _ := n.lab.names.Load(addr)
	return labConn{conn, n, fmt.Sprint(peer), p}, nil
}

type labConn struct {
	net.Conn
	from  labNetwork
	peer  string
	proto cluster.Proto
}

func (c labConn) Peer() string { return c.peer }

func (c labConn) Write(b []byte) (int, error) {
	switch o := c.from.lab.overlap.Load(); {
	case o == nil:
	case c.proto == cluster.ProtoRPC && c.peer == o.old.id && bytes.Contains(b, []byte(lateCommand)):
		<-o.forward
	case c.proto != cluster.ProtoRaft:
	case c.from.node == o.old && time.Since(o.from) > 100*time.Millisecond,
		c.peer == o.old.id && !(o.heartbeats && b[0] == 0 && bytes.Contains(b, []byte("PrevLogEntry\x00"))):
		time.Sleep(time.Until(o.until))
	}
	return c.Conn.Write(b)
}

func (c labConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if o := c.from.lab.overlap.Load(); o != nil && time.Now().Before(o.until) && c.proto == cluster.ProtoRaft && c.from.node == o.old {
		// One response arrives just before each end of the lease.
		time.Sleep(time.Until(o.from.Add(time.Duration(o.responses.Add(1))*240*time.Millisecond - 100*time.Millisecond)))
	}
	return n, err
}

// overlapLeaders repeats a scenario with two leaders, because only some elections fall into the old leader's lease. It
// calls step every millisecond until step returns true, and finally compares the nodes' commands.
func overlapLeaders(t *testing.T, heartbeats bool, step func(t *testing.T, l *lab, old *labNode, term uint64) bool) {
	for i := 0; i < 40 && !t.Failed(); i++ {
		bubble(t, 3, func(t *testing.T, l *lab) {
			old, follower := l.leader(), l.follower()
			l.propose(follower, "first")
			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second - time.Millisecond)))
			o := &overlap{old: old, from: time.Now(), until: time.Now().Add(1300 * time.Millisecond), heartbeats: heartbeats, forward: make(chan struct{})}
			l.overlap.Store(o)
			submit(old, "second")
			if heartbeats {
				submit(follower, lateCommand)
			}
			for term := old.c.Status().Term; time.Since(o.from) < 1050*time.Millisecond && !step(t, l, old, term); {
				time.Sleep(time.Millisecond)
			}
			close(o.forward)
			time.Sleep(3 * time.Second)
			l.propose(follower, "last")
			time.Sleep(time.Second)
			if !slices.Equal(old.m.times(), follower.m.times()) {
				t.Error("the replicas have applied different entries")
			}
		})
	}
}

func submit(n *labNode, body string) {
	n.c.Submit(cluster.Command{Body: []byte(body)}, func(cluster.Result, error) {})
}

// TestDeposedLeaderAppendsNothing is the scenario of hashicorp/raft issue 695.
func TestDeposedLeaderAppendsNothing(t *testing.T) {
	overlapLeaders(t, true, func(_ *testing.T, _ *lab, old *labNode, term uint64) bool { return old.c.Status().Term > term })
}

func TestDeposedLeaderConfirmsNoRead(t *testing.T) {
	overlapLeaders(t, false, func(t *testing.T, l *lab, old *labNode, _ uint64) bool {
		i := slices.IndexFunc(l.nodes, func(n *labNode) bool { return n != old && n.c.Leads() })
		if i < 0 {
			return false
		}
		place := l.propose(l.nodes[i], "paid")
		if _, err := old.c.ReadIndex(t.Context()); err == nil && uint64(len(old.m.bodies())) < place {
			t.Error("a read has missed an acknowledged command")
		}
		return true
	})
}

// TestHeldEntriesCommitNothing checks that a dead follower counts toward no majority, although Raft sees no error for it.
func TestHeldEntriesCommitNothing(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		leader := l.leader()
		others := l.except(leader)
		l.kill(others[0])
		time.Sleep(5 * time.Second)
		others[1].hang(true)
		if _, err := leader.c.Propose(t.Context(), cluster.Command{Body: []byte("x")}); err == nil {
			t.Error("an entry was committed without a majority")
		}
	})
}

// isolateLeader isolates the leader with an entry that no other node has, and returns the former leader.
func (l *lab) isolateLeader() *labNode {
	old := l.leader()
	l.propose(old, "first")
	l.isolate(old)
	for range 2 {
		old.c.Submit(cluster.Command{Body: []byte("stranded"), Until: time.Now().Add(time.Second)}, func(cluster.Result, error) {})
		time.Sleep(10 * time.Millisecond)
	}
	time.Sleep(3 * time.Second)
	return old
}

// TestHintCommitsOnlyTheLeadersEntries lets a commit hint overtake the entries that replace a follower's own.
func TestHintCommitsOnlyTheLeadersEntries(t *testing.T) {
	bubble(t, 5, func(t *testing.T, l *lab) {
		old := l.isolateLeader()
		l.net.Heal()
		l.leader().c.SendHint(old.id)
		time.Sleep(3 * time.Second)
		if len(old.m.bodies()) > 1 {
			t.Errorf("an uncommitted entry was applied: %s", old.m.bodies())
		}
	})
}

// compact makes a node take a snapshot and delete its log.
func (l *lab) compact(n *labNode) {
	l.t.Helper()
	if err := n.c.SetCompaction(1000, 0); err != nil {
		l.t.Fatal(err)
	}
	if _, err := n.c.Backup(context.Background(), io.Discard); err != nil {
		l.t.Fatal(err)
	}
}

// TestSnapshotReplacesUncommittedEntries is the scenario of hashicorp/raft issue 697.
func TestSnapshotReplacesUncommittedEntries(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		old := l.isolateLeader()
		last := old.c.Status().LastLog
		var entry raft.Log
		if err := old.volume.GetLog(last, &entry); err != nil {
			t.Fatal(err)
		}
		for entry.Index < l.leader().c.Applied() {
			entry.Index++
			if err := old.volume.StoreLog(new(entry)); err != nil {
				t.Fatal(err)
			}
		}
		l.kill(old)
		l.compact(l.leader())
		time.Sleep(3 * time.Second) // the requests that still carry the entries time out
		l.net.Heal()
		l.restart(old)
		l.propose(l.leader(), "second")
		time.Sleep(15 * time.Second)
		if err := old.getFatal(); err == nil || !strings.Contains(err.Error(), "start the node again") {
			t.Fatalf("the follower has %d commands, and has stopped with %v", len(old.m.bodies()), err)
		}
		l.kill(old)
		l.restart(old)
		l.equal(2)
	})
}

// TestLateSnapshotDeletesNoEntries repeats a request to install a snapshot after the follower has stored more entries.
func TestLateSnapshotDeletesNoEntries(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		leader, n := l.leader(), l.follower()
		l.propose(n, "first")
		l.compact(leader)
		l.propose(n, "second")
		if err := leader.c.SendSnapshot(n.id); err != nil {
			t.Fatal(err)
		}
		if last, _ := n.volume.LastIndex(); last != leader.c.Applied() {
			t.Errorf("the follower's log ends at %d, want %d", last, leader.c.Applied())
		}
	})
}

func TestLeaderReplacesItsDamagedSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1)
		defer l.close()
		leader := l.leader()
		l.propose(leader, "first")
		l.compact(leader)
		list, _ := leader.snapshots.List()
		leader.snapshots.ids = []string{list[0].ID}
		l.start(l.add(0))
		l.equal(1)
		if err := leader.c.Status().BadSnapshot; err != nil {
			t.Error(err)
		}
	})
}

func TestAllNodesMove(t *testing.T) {
	for name, addrs := range map[string][]string{
		"new addresses":       {"10.0.1.1", "10.0.1.2", "10.0.1.3"},
		"exchanged addresses": {"10.0.0.2", "10.0.0.3", "10.0.0.1"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, l *lab) {
				l.propose(l.leader(), "first")
				var join []string
				for i, n := range l.nodes {
					l.kill(n)
					l.move(n, addrs[i])
					join = append(join, n.cfg.Advertise)
				}
				for _, n := range l.nodes {
					n.cfg.Join = join
					l.restart(n)
				}
				l.propose(l.follower(), "second")
				l.equal(2)
				time.Sleep(5 * time.Second)
				for i, p := range l.leader().c.Status().Peers {
					if p.Addr != join[i] || !p.Voter {
						t.Errorf("%s is listed at %s, voter: %v", p.ID, p.Addr, p.Voter)
					}
				}
			})
		})
	}
}

// Followers send each other nothing between elections, so their pooled connections may have died long ago.
func TestRequestsReachARestartedPeer(t *testing.T) {
	requests := map[string]func(raft.Transport, raft.RPCHeader, raft.ServerID) error{
		"heartbeat": func(link raft.Transport, h raft.RPCHeader, to raft.ServerID) error {
			return link.AppendEntries(to, "", &raft.AppendEntriesRequest{RPCHeader: h, Term: 1}, new(raft.AppendEntriesResponse))
		},
		"pre-vote": func(link raft.Transport, h raft.RPCHeader, to raft.ServerID) error {
			return link.(raft.WithPreVote).RequestPreVote(to, "", &raft.RequestPreVoteRequest{RPCHeader: h}, new(raft.RequestPreVoteResponse))
		},
		"vote": func(link raft.Transport, h raft.RPCHeader, to raft.ServerID) error {
			return link.RequestVote(to, "", &raft.RequestVoteRequest{RPCHeader: h}, new(raft.RequestVoteResponse))
		},
		"transfer": func(link raft.Transport, h raft.RPCHeader, to raft.ServerID) error {
			return link.TimeoutNow(to, "", &raft.TimeoutNowRequest{RPCHeader: h}, new(raft.TimeoutNowResponse))
		},
	}
	for name, request := range requests {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, l *lab) {
				followers := l.except(l.leader())
				link, header := followers[0].c.Transport()
				peer := followers[1]
				var fill sync.WaitGroup
				for range 10 {
					fill.Go(func() {
						if err := requests["pre-vote"](link, header, raft.ServerID(peer.id)); err != nil {
							t.Error(err)
						}
					})
				}
				fill.Wait()
				l.kill(peer)
				l.restart(peer)
				l.propose(peer, "first")
				if err := request(link, header, raft.ServerID(peer.id)); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
