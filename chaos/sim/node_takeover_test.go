package sim_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/node"
	"tandem/node/data/cdr"
	"tandem/node/failover"
	"tandem/node/open"
)

// TestTakeover kills the owner of established calls. The calls continue on another node, are hung up from both sides
// and are charged exactly. The address then returns to its home node.
func TestTakeover(t *testing.T) {
	for _, victim := range sweep([]string{"leader", "follower"}) {
		t.Run(victim, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newExchange(t, 3)
				x.provision(100 * billing.Unit)
				report := x.traffic(load.CallersConfig{CPS: 5, Calls: 150, Talk: 15 * time.Second, RTP: true},
					schedule(t, "12s kill "+victim+" for 10s"))
				if report.Answered < 149 || report.Cut > 0 || report.ByesLost > 0 {
					t.Errorf("of 150 calls %d were answered, %d cut, %d had no answer to their BYE: %+v",
						report.Answered, report.Cut, report.ByesLost, report)
				}
				x.limits.Gap = 2500 * time.Millisecond // time for fencing votes and an election
				x.eventually("all addresses are home", atHome)
				x.exact()
				x.finish()
			})
		})
	}
}

// TestTakeoverIsNoOverload kills the leader at a call rate at which the throttle acts. The calls that queue up during
// the election and the takeover get no 503.
func TestTakeoverIsNoOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExchange(t, 3, func(o *open.Options) { o.Media.Last = 29999 })
		x.provision(1000 * billing.Unit)
		x.do(&fsm.Put{Record: &directory.MappingGateway{
			ID: "in", Account: "acme", Addrs: []core.Prefix{{IP: customer.As16(), Bits: 128}}, MaxCPS: 1000,
		}})
		report := x.traffic(load.CallersConfig{CPS: 330, Calls: 1300, Talk: time.Second}, schedule(t, "1s kill leader for 5s"))
		if report.Refused[503] > 0 || report.Answered < 1290 || report.SetupMax < 1500*time.Millisecond {
			t.Errorf("want no 503, and calls that have waited for the election: %+v", report)
		}
		x.finish()
	})
}

// TestTranscodedTakeover kills the owner of calls that are transcoded from A-law to µ-law. Their audio continues in
// order, and they are charged exactly.
func TestTranscodedTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := &media.Budget{Limit: time.Second}
		x := newExchange(t, 3, func(o *open.Options) { o.Transcoding = budget })
		x.provision(100 * billing.Unit)
		var out directory.RoutingGateway
		x.nodes[0].running().View(func(s *fsm.State) { out, _ = s.Directory.RoutingGateway("out") })
		out.Profile.Codecs = "PCMU"
		x.do(&fsm.Put{Record: &out})
		var transcoded atomic.Int64
		time.AfterFunc(7*time.Second, func() { transcoded.Store(int64(budget.Calls())) })
		report := x.traffic(load.CallersConfig{CPS: 3, Calls: 9, Talk: 10 * time.Second, RTP: true}, schedule(t, "4s kill leader for 10s"))
		if report.Answered != 9 || report.Cut > 0 || report.ByesLost > 0 || transcoded.Load() < 9 {
			t.Errorf("%d of 9 calls were transcoded after the takeover: %+v", transcoded.Load(), report)
		}
		x.limits.Gap = 2600 * time.Millisecond
		x.eventually("all addresses are home", atHome)
		x.exact()
		x.finish()
	})
}

// TestDrain drains one node after another under traffic, and restarts the first node. No party may need more than one
// retransmission or lose as many as two RTP packets.
func TestDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExchange(t, 4)
		x.provision(100 * billing.Unit)
		var planned sync.WaitGroup
		planned.Go(func() {
			for i, s := range x.nodes {
				time.Sleep(8 * time.Second)
				n := s.running()
				var last failover.DrainStep
				if err := n.Failover().Drain(t.Context(), func(step failover.DrainStep) { last = step }); err != nil || !last.Done || last.At > 3*time.Second {
					t.Errorf("%s: %v, last %v", n.ID(), err, last)
				}
				if i == 0 { // as after SIGTERM; the failover target must not depend on this node
					s.Stop()
					s.Start()
					continue
				}
				if err := n.Failover().Undrain(t.Context()); err != nil {
					t.Errorf("%s: %v", n.ID(), err)
				}
			}
		})
		report := x.traffic(load.CallersConfig{CPS: 5, Calls: 150, Talk: 10 * time.Second, RTP: true}, nil)
		planned.Wait()
		x.limits.Gap = 40 * time.Millisecond
		if report.Answered != 150 || report.Cut > 0 || report.ByesLost > 0 {
			t.Errorf("of 150 calls %d were answered, %d cut, %d had no answer to their BYE: %+v",
				report.Answered, report.Cut, report.ByesLost, report)
		}
		if report.SetupMax > 3*time.Second { // the carrier rings for one second
			t.Errorf("a call took %v: more than one retransmission", report.SetupMax)
		}
		x.eventually("all addresses are home", atHome)
		x.exact()
		x.finish()
	})
}

// atHome checks that every service address is on the node where it is configured.
func atHome(n *node.Node) bool {
	home := true
	n.View(func(s *fsm.State) {
		for _, a := range s.Members.Addresses() {
			home = home && a.Owner == a.Home
		}
	})
	return home
}

// exact checks that no call was charged by estimate, which means that no BYE was lost.
func (x *exchange) exact() {
	x.t.Helper()
	n := x.nodes[0].running()
	var counts fsm.Counts
	n.View(func(s *fsm.State) { counts = s.Counts() })
	all, _, err := n.CDRs().Range(context.Background(), cdr.Span{First: 1, Last: counts.CDRs}, cdr.Span{}, 1<<20)
	if err != nil {
		x.t.Error(err)
	}
	for _, c := range all {
		if c.Estimated {
			x.t.Errorf("call %x is charged by estimate: %v", c.Call[:4], c.Reason)
		}
	}
}
