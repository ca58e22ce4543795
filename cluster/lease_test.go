package cluster_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"tandem/chaos/sim"
	"tandem/cluster"
)

// TestExitIsKnownAtOnce checks that a watchdog's report makes the nodes declare a death at once, even the leader's.
func TestExitIsKnownAtOnce(t *testing.T) {
	both(t, func(t *testing.T, l *leaseLab, n *labNode, led bool) {
		start := time.Now()
		l.exit(n)
		took := l.dead(n, start)
		t.Log("declared dead after", took)
		if took > 60*time.Millisecond {
			t.Errorf("took %v", took)
		}
		campaigns := uint64(0)
		for _, o := range l.live() {
			campaigns += o.c.Counters().Campaigns
		}
		if want := map[bool]uint64{true: 1}[led]; campaigns != want {
			t.Errorf("%d campaigns, want %d", campaigns, want)
		}
		l.propose(l.live()[0], "goes on")
		if l.holders() != 2 {
			t.Errorf("%d leases left", l.holders())
		}
	})
}

// TestSilenceIsDeathByFencingVotes checks that a vanished machine is declared dead once its lease must have expired,
// and not before.
func TestSilenceIsDeathByFencingVotes(t *testing.T) {
	both(t, func(t *testing.T, l *leaseLab, n *labNode, led bool) {
		start := time.Now()
		n.disk.Kill()
		n.host.Vanish()
		n.stop()
		n.mu.Lock()
		n.c = nil
		n.mu.Unlock()
		took := l.dead(n, start)
		t.Log("declared dead after", took)
		most := 1200 * time.Millisecond
		if led {
			most = 2500 * time.Millisecond
		}
		if took > most || took < 850*time.Millisecond {
			t.Errorf("took %v", took)
		}
	})
}

// TestPartitionedNodeFallsSilentFirst checks that an isolated node loses its lease before the other nodes replace it.
// It returns with a new incarnation when the partition ends.
func TestPartitionedNodeFallsSilentFirst(t *testing.T) {
	both(t, func(t *testing.T, l *leaseLab, n *labNode, led bool) {
		before := n.c.Incarnation()
		start := time.Now()
		l.isolate(n)
		l.await("its lease is lost", time.Second, func() bool { return !n.c.Lease() })
		if lost := time.Since(start); lost < 700*time.Millisecond {
			t.Errorf("lease was lost after %v", lost)
		}
		l.dead(n, start)
		if l.holders() != 2 {
			t.Errorf("%d leases on the other side", l.holders())
		}
		time.Sleep(8 * time.Second)
		healed := time.Now()
		l.net.Heal()
		l.await("it is back", 10*time.Second, func() bool { return n.c.Lease() })
		t.Log("back after", time.Since(healed))
		if n.c.Incarnation() == before {
			t.Error("it is back in its old incarnation")
		}
		if n.happened(cluster.EventLeaseLost) == 0 || n.c.Counters().LeaseLost == 0 {
			t.Error("nobody was told")
		}
	})
}

// TestPauseOfHalfASecondIsNoDeath checks that a node survives a pause of half a second. After a pause of two seconds,
// the node is declared dead and has no lease when it resumes.
func TestPause(t *testing.T) {
	for _, pause := range []time.Duration{500 * time.Millisecond, 2 * time.Second, 10 * time.Second} {
		t.Run(pause.String(), func(t *testing.T) {
			both(t, func(t *testing.T, l *leaseLab, n *labNode, led bool) {
				before := n.c.Incarnation()
				n.hang(true)
				n.incarnationID.FreezeFor(pause)
				time.Sleep(pause)
				n.hang(false)
				if woke := n.c.Lease(); woke != (pause < time.Second) {
					t.Errorf("on waking its lease is %v", woke)
				}
				time.Sleep(10 * time.Second)
				if pause < time.Second && (l.deaths() > 0 || n.c.Incarnation() != before) {
					t.Errorf("%d deaths", l.deaths())
				}
				if pause > time.Second && l.deaths() != 1 {
					t.Errorf("%d deaths, want 1", l.deaths())
				}
				l.await("all have leases again", 10*time.Second, func() bool { return l.holders() == 3 })
			})
		})
	}
}

// TestOneWayCut checks that a node that can only send, or only receive, loses its lease and is replaced.
func TestOneWayCut(t *testing.T) {
	for _, deaf := range []bool{true, false} {
		t.Run(fmt.Sprintf("deaf %v", deaf), func(t *testing.T) {
			both(t, func(t *testing.T, l *leaseLab, n *labNode, led bool) {
				for _, o := range l.nodes {
					if o == n {
						continue
					}
					from, to := n.host, o.host
					if deaf {
						from, to = to, from
					}
					l.net.EditLink(from, to, func(k *sim.Link) { k.Cut = true })
				}
				start := time.Now()
				l.await("its lease is lost", time.Second, func() bool { return !n.c.Lease() })
				l.dead(n, start)
				l.net.Heal()
				l.await("all have leases again", 20*time.Second, func() bool { return l.holders() == 3 })
			})
		})
	}
}

// TestOneLinkIsNoDeath checks that two nodes that cannot reach each other stay alive if both reach the third node.
func TestOneLinkIsNoDeath(t *testing.T) {
	leases(t, 3, func(t *testing.T, l *leaseLab) {
		a, b := l.nodes[0].host, l.nodes[1].host
		l.net.EditLink(a, b, func(k *sim.Link) { k.Cut = true })
		l.net.EditLink(b, a, func(k *sim.Link) { k.Cut = true })
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			if l.holders() != 3 {
				t.Fatalf("%d leases", l.holders())
			}
		}
		l.net.Heal()
		time.Sleep(3 * time.Second)
		if l.deaths() > 0 {
			t.Errorf("%d deaths", l.deaths())
		}
		for _, n := range l.nodes {
			if c := n.c.Counters(); c.FencingVotesGiven > 0 {
				t.Errorf("%s voted", n.id)
			}
		}
	})
}

// TestFlapping checks that a node keeps its lease if its links fail for 600 ms every 1.5 s. This works because the node
// opens new connections rather than wait for TCP retransmissions.
func TestFlapping(t *testing.T) {
	leases(t, 3, func(t *testing.T, l *leaseLab) {
		n := l.follower()
		for range 20 {
			l.isolate(n)
			time.Sleep(600 * time.Millisecond)
			l.net.Heal()
			time.Sleep(900 * time.Millisecond)
		}
		if lost := n.c.Counters().LeaseLost; lost > 0 {
			t.Errorf("lease lost %d times", lost)
		}
		if l.deaths() > 0 {
			t.Errorf("%d deaths", l.deaths())
		}
	})
}

// TestSlowNodeIsNotDead checks that a node with a delay of 200 ms to all other nodes is not declared dead.
func TestSlowNodeIsNotDead(t *testing.T) {
	leases(t, 3, func(t *testing.T, l *leaseLab) {
		n := l.follower()
		for _, o := range l.nodes {
			if o != n {
				l.net.EditLink(n.host, o.host, func(k *sim.Link) { k.Delay = 100 * time.Millisecond })
				l.net.EditLink(o.host, n.host, func(k *sim.Link) { k.Delay = 100 * time.Millisecond })
			}
		}
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			if l.holders() != 3 {
				t.Fatalf("%d leases", l.holders())
			}
		}
		if l.deaths() > 0 {
			t.Errorf("%d deaths", l.deaths())
		}
	})
}

// TestMajorityIsGone checks that the last remaining node loses its lease within a second, and regains it when another
// node returns.
func TestMajorityIsGone(t *testing.T) {
	leases(t, 3, func(t *testing.T, l *leaseLab) {
		n := l.nodes[0]
		l.exit(l.nodes[1])
		l.dead(l.nodes[1], time.Now().Add(-time.Second))
		if !n.c.Lease() {
			t.Error("two of three have no lease")
		}
		l.kill(l.nodes[2])
		l.await("the last one has no lease", time.Second, func() bool { return !n.c.Lease() })
		time.Sleep(5 * time.Second)
		if n.c.Lease() {
			t.Error("it has a lease again")
		}
		l.begin(l.nodes[1])
		l.await("two have leases", 10*time.Second, func() bool { return l.holders() == 2 })
	})
}

// TestStopSaysGoodbye checks that a node that stops gracefully is replaced at once.
func TestStopSaysGoodbye(t *testing.T) {
	both(t, func(t *testing.T, l *leaseLab, n *labNode, led bool) {
		start := time.Now()
		n.stop()
		took := l.dead(n, start)
		t.Log("declared dead after", took)
		if took > 200*time.Millisecond {
			t.Errorf("took %v", took)
		}
		n.mu.Lock()
		n.c = nil
		n.mu.Unlock()
		time.Sleep(time.Second)
		l.begin(n)
		l.await("all have leases again", 10*time.Second, func() bool { return l.holders() == 3 })
	})
}

// TestProbe checks that, for nodes that share a kernel, a lost connection and a free socket prove an exit.
func TestProbe(t *testing.T) {
	both(t, func(t *testing.T, l *leaseLab, n *labNode, led bool) {
		start := time.Now()
		l.kill(n)
		took := l.dead(n, start)
		t.Log("declared dead after", took)
		if took < 800*time.Millisecond {
			t.Errorf("a lost connection alone was proof: %v", took)
		}
		l.begin(n)
		l.await("all have leases again", 10*time.Second, func() bool { return l.holders() == 3 })
		gone := make(chan struct{})
		for _, o := range l.nodes {
			o.probe = func(id string) bool {
				select {
				case <-gone:
					return id == n.id
				default:
					return false
				}
			}
		}
		for _, o := range l.nodes { // the nodes use the probe from their next incarnation on
			if o != n {
				l.kill(o)
				time.Sleep(time.Second)
				l.begin(o)
				l.await("all have leases again", 20*time.Second, func() bool { return l.holders() == 3 })
			}
		}
		time.Sleep(10 * time.Second)
		start = time.Now()
		close(gone)
		l.kill(n)
		if took := l.dead(n, start); took > 60*time.Millisecond {
			t.Errorf("declared dead after %v", took)
		}
	})
}

// TestClocksThatDrift checks that leases still work if clock rates differ by 200 parts per million or more.
func TestClocksThatDrift(t *testing.T) {
	leases(t, 3, func(t *testing.T, l *leaseLab) {
		l.nodes[0].host.SetBootRate(1 - 0.0002)
		l.nodes[1].host.SetBootRate(1 + 0.0002)
		for range 3 {
			n := l.nodes[0] // the node with the slow clock keeps its lease longest
			start := time.Now()
			l.isolate(n)
			l.dead(n, start)
			l.net.Heal()
			l.await("all have leases again", 20*time.Second, func() bool { return l.holders() == 3 })
		}
	})
}

// TestGrowth adds two nodes to a cluster of three, while one node is cut off and still has the old member list.
func TestGrowth(t *testing.T) {
	leases(t, 3, func(t *testing.T, l *leaseLab) {
		old := l.follower()
		l.isolate(old)
		for range 2 {
			n := l.join(0)
			l.begin(n)
			n.cutFrom(l, old)
		}
		l.dead(old, time.Now().Add(-10*time.Second))
		l.await("the others have leases", 40*time.Second, func() bool { return l.holders() == 4 })
		l.net.Heal()
		l.await("all have leases", 40*time.Second, func() bool { return l.holders() == 5 })
		time.Sleep(15 * time.Second) // wait until the new nodes are voters
		for range 2 {                // the cluster survives the loss of two of five nodes
			n := l.follower()
			start := time.Now()
			l.kill(n)
			l.dead(n, start)
		}
		if l.holders() != 3 {
			t.Errorf("%d of the three left have leases", l.holders())
		}
	})
}

// A node that the state has not admitted must not become a voter. It would raise the majority that a lease needs
// without answering any pings.
func TestUnadmittedNodeCostsNoLease(t *testing.T) {
	leases(t, 3, func(t *testing.T, l *leaseLab) {
		down, start := l.follower(), time.Now()
		l.kill(down)
		l.dead(down, start)
		l.start(l.join(0))
		time.Sleep(30 * time.Second)
		if l.holders() != 2 {
			t.Errorf("%d of the two surviving members have leases", l.holders())
		}
	})
}

// cutFrom cuts a node off from another one.
func (n *labNode) cutFrom(l *leaseLab, o *labNode) {
	l.net.EditLink(n.host, o.host, func(k *sim.Link) { k.Cut = true })
	l.net.EditLink(o.host, n.host, func(k *sim.Link) { k.Cut = true })
}

// TestBrokenLink cuts the link between a follower and the leader, while the other nodes reach both. The follower must
// soon be able to commit again, for as long as the link is down. A witness becomes the leader if it is the only node
// that reaches all others, and gives up the leadership afterwards.
func TestBrokenLink(t *testing.T) {
	for _, witness := range []bool{false, true} {
		t.Run(fmt.Sprintf("witness %v", witness), func(t *testing.T) {
			leasesWith(t, 3, func(c *cluster.Config) { c.Witness = witness }, func(t *testing.T, l *leaseLab) {
				between := l.nodes[0]
				lead := l.nodes[1]
				l.await("n2 leads", time.Minute, func() bool {
					if l.leader() != lead {
						_ = l.leader().c.Transfer(context.Background()) // a failure is retried
						time.Sleep(time.Second)
					}
					return l.leader() == lead
				})
				cut := l.nodes[2]
				cut.cutFrom(l, lead)
				start := time.Now()
				l.await("the cut one commits", 3*time.Second, func() bool {
					ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
					defer cancel()
					_, err := cut.c.Propose(ctx, cluster.Command{Priority: cluster.PriorityStart, Body: []byte("cut")})
					return err == nil
				})
				t.Log("commits again after", time.Since(start))
				for range 200 {
					l.propose(cut, "on")
					l.propose(lead, "on")
					time.Sleep(100 * time.Millisecond)
				}
				if got := l.leader(); got != between || l.deaths() > 0 {
					t.Errorf("%s leads, %d deaths", got.id, l.deaths())
				}
				l.net.Heal()
				time.Sleep(10 * time.Second)
				if got := l.leader(); (got == between) == witness {
					t.Errorf("%s leads after the cut", got.id)
				}
			})
		})
	}
}

// TestTwoAndAWitness checks that a witness votes in elections and casts fencing votes, but does not lead.
func TestTwoAndAWitness(t *testing.T) {
	for _, known := range []bool{true, false} {
		t.Run(fmt.Sprintf("exit known %v", known), func(t *testing.T) {
			leasesWith(t, 3, func(c *cluster.Config) { c.Witness = true }, func(t *testing.T, l *leaseLab) {
				witness := l.nodes[0]
				l.await("a full node leads", 10*time.Second, func() bool { return l.leader() != witness })
				dead := l.leader()
				start := time.Now()
				if known {
					l.exit(dead)
				} else {
					l.kill(dead)
				}
				t.Log("declared dead after", l.dead(dead, start))
				time.Sleep(2 * time.Second)
				if l.leader() == witness {
					t.Error("the witness leads")
				}
				if l.holders() != 2 {
					t.Errorf("%d leases", l.holders())
				}
			})
		})
	}
}
