package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"tandem/chaos/sim"
	"tandem/cluster"
	"tandem/cluster/format"
	"tandem/cluster/pki"
	"tandem/cluster/store"
	"tandem/cluster/transport"
	"tandem/cluster/voting"
)

// counter is a state machine that counts commands. It ignores duplicates, because a command that is retried during an
// election may reach the log twice.
type counter struct {
	n    atomic.Int64
	seen map[string]map[uint64]bool // by node; assumes one incarnation per node
}

func (c *counter) Apply(entry cluster.Entry) ([][]byte, error) {
	commands := entry.Commands
	if c.seen == nil {
		c.seen = map[string]map[uint64]bool{}
	}
	for _, e := range commands {
		seen := c.seen[e.Node]
		if seen == nil {
			seen = map[uint64]bool{}
			c.seen[e.Node] = seen
		}
		if seen[e.Seq] {
			continue
		}
		seen[e.Seq] = true
		c.n.Add(1)
	}
	return make([][]byte, len(commands)), nil
}
func (c *counter) Snapshot() (cluster.SnapshotWriter, error) { return nothing{}, nil }
func (c *counter) Restore(io.Reader) error                   { return nil }
func (c *counter) Verify(io.Reader) ([16]byte, error)        { return [16]byte{}, nil }
func (c *counter) WantsTick() bool                           { return false }

func (c *counter) Rebuild(io.Reader, iter.Seq2[cluster.Entry, error]) error {
	return errors.ErrUnsupported
}

type nothing struct{}

func (nothing) WriteTo(io.Writer) (int64, error) { return 0, nil }
func (nothing) Hash() [16]byte                   { return [16]byte{} }
func (nothing) Release()                         {}

// startReal runs nodes over real TLS, UDP and files on loopback.
func startReal(tb testing.TB, size int, edit func(*cluster.Config)) ([]*cluster.Cluster, []*counter) {
	tb.Helper()
	ca, err := pki.CreateCA(pki.NewClusterID(), time.Now())
	if err != nil {
		tb.Fatal(err)
	}
	key := pki.NewGossipKey()
	var nodes []*cluster.Cluster
	var counters []*counter
	var join []string
	for i := range size {
		stream, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			tb.Fatal(err)
		}
		addr := stream.Addr().String()
		datagram, err := net.ListenPacket("udp", addr)
		if err != nil {
			tb.Fatal(err)
		}
		id := fmt.Sprintf("n%d", i+1)
		cred, err := ca.IssueNode(id, []string{"127.0.0.1"}, time.Now())
		if err != nil {
			tb.Fatal(err)
		}
		network, err := transport.New(transport.Config{Credentials: cred, Generation: 1, Levels: func() format.Levels { return format.Levels{Oldest: 1, Newest: 1} }, Stream: stream, Datagram: datagram})
		if err != nil {
			tb.Fatal(err)
		}
		log, err := store.OpenLog(filepath.Join(tb.TempDir(), "raft"))
		if err != nil {
			tb.Fatal(err)
		}
		m := &counter{}
		cfg := cluster.Config{
			ID: id, ClusterID: ca.ClusterID, Generation: 1, Network: network, Advertise: addr, Join: join, Expect: size,
			Log: log, Stable: log, Snapshots: sim.NewDisk().Open().Snapshots(), Machine: m, Keyring: [][]byte{key},
		}
		edit(&cfg)
		c, err := cluster.Open(cfg)
		if err != nil {
			tb.Fatal(err)
		}
		join = append(join, addr)
		ctx, stop := context.WithCancel(context.Background())
		ended := make(chan error, 1)
		go func() { ended <- c.Run(ctx) }()
		tb.Cleanup(func() {
			stop()
			if err := <-ended; err != nil {
				tb.Errorf("run %s: %v", id, err)
			}
			if err := network.Close(); err != nil {
				tb.Errorf("close network of %s: %v", id, err)
			}
			if err := log.Close(); err != nil {
				tb.Errorf("close log of %s: %v", id, err)
			}
		})
		nodes, counters = append(nodes, c), append(counters, m)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	for _, c := range nodes {
		if _, err := c.ReadIndex(ctx); err != nil {
			tb.Fatalf("no cluster: %v", err)
		}
	}
	return nodes, counters
}

// TestRealCluster runs a cluster on loopback with real TLS, encrypted UDP gossip and files.
func TestRealCluster(t *testing.T) {
	nodes, counters := startReal(t, 3, func(*cluster.Config) {})
	ctx := context.Background()
	for i := range 30 {
		if _, err := nodes[i%3].Propose(ctx, cluster.Command{Priority: cluster.PriorityStart, Body: []byte("call")}); err != nil {
			t.Fatal(err)
		}
	}
	for i, c := range nodes {
		if _, err := c.ReadIndex(ctx); err != nil {
			t.Fatal(err)
		}
		if n := counters[i].n.Load(); n != 30 {
			t.Errorf("node %d has applied %d commands, want 30", i+1, n)
		}
	}
}

// TestRealCampaign checks over real connections that the survivors elect a leader as soon as they are notified of the
// leader's exit. The old leader actually stays alive, so its heartbeats prevent an election by timeout.
func TestRealCampaign(t *testing.T) {
	incarnations := make([]atomic.Uint64, 3)
	nodes, _ := startReal(t, 3, func(c *cluster.Config) {
		c.Peers = func() voting.Roster { return fixedMembers(incarnations) }
	})
	for i, c := range nodes {
		incarnations[i].Store(c.Incarnation())
		c.Announced()
	}
	// agreed waits until all nodes know the same leader of a term after the given term.
	agreed := func(after uint64) cluster.Status {
		for begin := time.Now(); time.Since(begin) < 30*time.Second; time.Sleep(time.Millisecond) {
			first := nodes[0].Status()
			differs := func(c *cluster.Cluster) bool {
				s := c.Status()
				return s.Leader != first.Leader || s.Term != first.Term
			}
			if first.Leader != "" && first.Term > after && !slices.ContainsFunc(nodes, differs) {
				return first
			}
		}
		t.Fatalf("no leader after term %d", after)
		return cluster.Status{}
	}
	old := agreed(0)
	dead := slices.IndexFunc(nodes, func(c *cluster.Cluster) bool { return c.Status().ID == old.Leader })
	start := time.Now()
	for i, c := range nodes {
		if i != dead {
			c.Exited(old.Leader, incarnations[dead].Load())
		}
	}
	t.Log("leader", agreed(old.Term).Leader, "followed", old.Leader, "after", time.Since(start))
	if _, err := nodes[(dead+1)%3].Propose(t.Context(), cluster.Command{Body: []byte("x")}); err != nil {
		t.Error(err)
	}
}

// fixedMembers is a fixed set of members for nodes n1, n2 and so on.
func fixedMembers(incarnations []atomic.Uint64) (r voting.Roster) {
	for i := range incarnations {
		id := fmt.Sprintf("n%d", i+1)
		r.Members, r.Voters = append(r.Members, voting.Member{ID: id, Incarnation: incarnations[i].Load(), Up: true}), append(r.Voters, id)
	}
	return r
}

// BenchmarkLease measures the CPU time per second of five idle nodes, with and without leases. The nodes run in one
// process and use real TLS.
func BenchmarkLease(b *testing.B) {
	for _, leases := range []bool{false, true} {
		b.Run(fmt.Sprint(leases), func(b *testing.B) {
			incarnations := make([]atomic.Uint64, 5)
			nodes, _ := startReal(b, 5, func(c *cluster.Config) {
				if leases {
					c.Peers = func() voting.Roster { return fixedMembers(incarnations) }
				}
			})
			for i, c := range nodes {
				incarnations[i].Store(c.Incarnation())
				c.Announced()
			}
			time.Sleep(time.Second)
			before := cpu()
			for b.Loop() {
				time.Sleep(time.Second)
			}
			b.ReportMetric(float64((cpu()-before).Microseconds())/b.Elapsed().Seconds(), "cpu-µs/s")
			for _, c := range nodes {
				if c.Lease() != leases {
					b.Errorf("lease is %v", c.Lease())
				}
			}
		})
	}
	b.Run("asking", func(b *testing.B) {
		incarnations := make([]atomic.Uint64, 1)
		nodes, _ := startReal(b, 1, func(c *cluster.Config) {
			c.Peers = func() voting.Roster { return fixedMembers(incarnations) }
		})
		incarnations[0].Store(nodes[0].Incarnation())
		time.Sleep(time.Second)
		for b.Loop() {
			if !nodes[0].Lease() {
				b.Fatal("a single node has no lease")
			}
		}
	})
}

func cpu() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkCommit measures commits on three nodes in one process, with real TLS and files. It runs with a single
// proposer, and with many proposers spread over all nodes.
func BenchmarkCommit(b *testing.B) {
	nodes, _ := startReal(b, 3, func(*cluster.Config) {})
	body := make([]byte, 300)
	for _, proposers := range []int{1, 16, 256, 1024} {
		b.Run(fmt.Sprintf("proposers=%d", proposers), func(b *testing.B) {
			before := cpu()
			var next atomic.Int64
			var all sync.WaitGroup
			b.ResetTimer()
			for p := range proposers {
				all.Go(func() {
					for next.Add(1) <= int64(b.N) {
						_, err := nodes[p%3].Propose(context.Background(), cluster.Command{Priority: cluster.PriorityExtend, Body: body})
						if err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			all.Wait()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "commits/s")
			b.ReportMetric(float64((cpu()-before).Microseconds())/float64(b.N), "cpu-µs/commit")
		})
	}
}

// BenchmarkStream measures latency and CPU use while b.N commands are submitted at a steady rate to all nodes. No
// command waits for the previous one.
func BenchmarkStream(b *testing.B) {
	nodes, _ := startReal(b, 3, func(*cluster.Config) {})
	body := make([]byte, 300)
	for _, rate := range []int{300, 1000, 3000, 10000} {
		b.Run(fmt.Sprintf("rate=%d", rate), func(b *testing.B) {
			before := cpu()
			took := make([]time.Duration, b.N)
			var all sync.WaitGroup
			all.Add(b.N)
			begin := time.Now()
			for i := range b.N {
				due := begin.Add(time.Duration(i) * time.Second / time.Duration(rate))
				if d := time.Until(due); d > 0 {
					time.Sleep(d)
				}
				start := time.Now()
				nodes[i%3].Submit(cluster.Command{Priority: cluster.PriorityExtend, Body: body}, func(_ cluster.Result, err error) {
					took[i] = time.Since(start)
					if err != nil {
						b.Error(err)
					}
					all.Done()
				})
			}
			all.Wait()
			slices.Sort(took)
			b.ReportMetric(float64(took[b.N/2].Microseconds()), "p50-µs")
			b.ReportMetric(float64(took[b.N*99/100].Microseconds()), "p99-µs")
			b.ReportMetric(float64((cpu()-before).Microseconds())/float64(b.N), "cpu-µs/commit")
		})
	}
}
