package sim_test

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/chaos/sim"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node"
	"tandem/node/open"
)

// place returns 1 for node n1, and so on.
func place(o *open.Options) int {
	n, _ := strconv.Atoi(o.Cluster.ID[1:]) // all simulated nodes have such names
	return n
}

// threeVote makes all nodes after n3 non-voters.
func threeVote(o *open.Options) { o.Cluster.Nonvoter = place(o) > 3 }

// threeZones puts the nodes into the zones a, b and c in turn.
func threeZones(o *open.Options) { o.Zone = string(rune('a' + (place(o)-1)%3)) }

// large reports whether the tests of this file run with 25 nodes, as they do in "make full".
func large() bool { return os.Getenv("TANDEM_E2E_FULL") != "" }

// TestNonVoterStories checks that the calls of non-voters get the same guarantees as the calls of voters. The checks
// also find any node that sends a SIP message for an address after another node has taken the address over.
func TestNonVoterStories(t *testing.T) {
	for _, story := range sweep([]struct{ name, schedule string }{
		{"three of five are a minority", `
			5s   kill n4 for 3s
			18s  partition n1,n4,n5|n2,n3 for 6s`},
		{"cut off", `
			10s  partition n4,n5|n1,n2,n3 for 6s
			28s  partition leader,n4|n1,n2,n3,n5 for 6s
			46s  cut n5>leader for 10s
			66s  partition n4|n5 for 6s`},
		{"frozen and killed", `
			10s  pause n4 for 500ms
			20s  pause n5 for 4s
			35s  kill leader for 5s
			35s  kill n4 for 5s
			55s  power all for 3s`},
		{"disks and members", `
			10s  hangdisk n4 for 8s
			30s  corrupt n5 for 4s
			50s  remove n4 for 6s`},
	}) {
		t.Run(story.name, func(t *testing.T) {
			plan := schedule(t, story.schedule)
			last := plan[len(plan)-1]
			oneSeed(t, func(t *testing.T, seed uint64) {
				d := dayAt(newExchangeOf(t, seed, 5, tracer(t), threeVote), seed, wires[0].link)
				d.provision(100 * billing.Unit)
				length := int((last.At + last.For).Seconds()) + 5
				d.run(plan, load.CallersConfig{CPS: 2, Calls: 2 * length, Talk: 12 * time.Second})
			})
		})
	}
}

// voters waits until the cluster has the given number of voters, with no change in progress and no majority in one
// zone. It returns their names.
func (x *exchange) voters(want int) (names []core.NodeID) {
	x.t.Helper()
	x.eventually(fmt.Sprint(want, " voters in three zones"), func(n *node.Node) (ok bool) {
		n.View(func(s *fsm.State) {
			v := s.Members.Voters()
			names, ok = v.Names, len(v.Names) == want && !v.Changing
			for _, z := range s.Members.Zones() {
				ok = ok && 2*z.Voters < want
			}
		})
		return ok
	})
	return names
}

// TestZoneIsLost switches off a whole zone during calls. Non-voters must take over its votes, so that the cluster also
// survives the loss of the leader. When the zone is back, it gets votes again.
func TestZoneIsLost(t *testing.T) {
	size, voters := 5, 3
	if large() {
		size, voters = 25, 5
	}
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := dayAt(newExchangeOf(t, seed, size, tracer(t), threeZones), seed, wires[0].link)
		d.provision(100 * billing.Unit)
		d.do(&core.SetParameter{Name: "CLUSTER_VOTERS", Value: fmt.Sprint(voters)})
		d.do(&core.SetParameter{Name: "CLUSTER_VOTER_TIMEOUT", Value: "5"})
		d.voters(voters)
		var zone []string
		for i := 3; i <= size; i += 3 {
			zone = append(zone, fmt.Sprint("n", i))
		}
		d.evening = func() { d.voters(voters) }
		cps := 0.4 * float64(size)
		d.run(schedule(t, "3s power "+strings.Join(zone, ",")+" for 32s\n26s kill leader for 4s"),
			load.CallersConfig{CPS: cps, Calls: int(36 * cps), Talk: 10 * time.Second})
	})
}

// TestTrafficGrowsLinearly counts the packets between the nodes of clusters of several sizes. An idle non-voter must not
// exchange more packets in a larger cluster, apart from the randomness of gossip. With -v, the test prints its counts.
func TestTrafficGrowsLinearly(t *testing.T) {
	sizes := []int{4, 7}
	if large() {
		sizes = []int{3, 5, 9, 15, 25}
	}
	var idle []float64
	for _, size := range sizes {
		synctest.Test(t, func(t *testing.T) { idle = append(idle, measureTraffic(t, size)) })
	}
	if n := len(idle); idle[n-1] > 1.1*idle[n-2] {
		t.Errorf("idle packets per second of the last node, for %v nodes: %.0f", sizes, idle)
	}
}

// measureTraffic logs the traffic of a cluster and the time of a failover. It returns the packets per second that the
// last node of the idle cluster sends and receives.
func measureTraffic(t *testing.T, size int) float64 {
	var packets, bytes [256]atomic.Int64 // sent and received, by the last byte of the host's address; 0 holds the total
	hosts := netip.PrefixFrom(addrA, 24)
	tune := threeVote
	if large() {
		tune = func(o *open.Options) {
			o.Cluster.Nonvoter = place(o) > 5
			o.Media.Last = 29999
		}
	}
	x := newExchangeOf(t, 1, size, func(e sim.Event) {
		if e.Len > 0 && hosts.Contains(e.Src.Addr()) && hosts.Contains(e.Dst.Addr()) {
			for _, i := range []byte{0, e.Src.Addr().As4()[3], e.Dst.Addr().As4()[3]} {
				packets[i].Add(1)
				bytes[i].Add(int64(e.Len))
			}
		}
	}, tune)
	x.provision(100 * billing.Unit)
	time.Sleep(5 * time.Second) // gossip about the new cluster has ended by then
	leader := 1 + slices.IndexFunc(x.nodes, func(s *softswitch) bool { return s.Host.Name() == x.Leader() })
	if leader == size { // only if all nodes vote
		size--
	}
	const span = 5
	all, led, last := packets[0].Load(), packets[leader].Load(), packets[size].Load()
	time.Sleep(span * time.Second)
	all, led, last = packets[0].Load()-all, packets[leader].Load()-led, packets[size].Load()-last
	t.Logf("%d nodes: idle packets per second: %d in all, %d at the leader, %d at the last node", len(x.nodes), all/span, led/span, last/span)
	if large() {
		const calls = 1000
		before := bytes[leader].Load()
		if r := x.traffic(load.CallersConfig{CPS: 200, Calls: calls, Talk: time.Second}, nil); r.Answered != calls {
			t.Errorf("%d of %d calls were answered", r.Answered, calls)
		}
		t.Logf("%d nodes: %d bytes per call at the leader", len(x.nodes), (bytes[leader].Load()-before)/calls)
		for _, victim := range []*softswitch{x.nodes[size-1], x.nodes[leader-1]} {
			t.Logf("%d nodes: failover of %s (the leader is n%d) after %v", len(x.nodes), victim.Host.Name(), leader, x.failover(victim))
		}
	}
	x.finish()
	return float64(last) / span
}

// failover switches a node's host off, and returns the time until its address has a new owner on all other nodes. It
// returns when the address is home again.
func (x *exchange) failover(victim *softswitch) time.Duration {
	done, began := make(chan error), time.Now()
	go func() { done <- x.Run(x.t.Context(), schedule(x.t, "0s power "+victim.Host.Name()+" for 4s")) }()
	for _, s := range x.nodes {
		for owner := core.NodeID(victim.Host.Name()); s != victim && string(owner) == victim.Host.Name(); time.Sleep(100 * time.Microsecond) {
			s.running().View(func(s *fsm.State) { owner = s.Members.FindAddress(victim.home.String()).Owner })
		}
	}
	took := time.Since(began).Round(10 * time.Millisecond)
	if err := <-done; err != nil {
		x.t.Error(err)
	}
	x.eventually("all addresses are home", atHome)
	return took
}
