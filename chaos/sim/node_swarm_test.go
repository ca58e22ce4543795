package sim_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"tandem/billing"
	"tandem/chaos"
	"tandem/chaos/sim"
	"tandem/cluster"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/fraud"
	"tandem/node/open"
)

// TestNodeSwarm runs bursts of overlapping faults and operator actions under traffic, some of it with RTP. The seeds take
// turns between a pair with a witness, three nodes, and three nodes to which a fourth is added, and between the
// kinds of move.
func TestNodeSwarm(t *testing.T) {
	swarm(t, 3, func(t *testing.T, seed uint64) {
		plan := randomFaults(40 * time.Second)
		var tune []func(*open.Options)
		if seed%3 == 1 {
			tune = append(tune, thirdIsWitness)
		}
		if kind := moveKinds[[]string{"", "ethernet", "routed", "", "cloud", "ethernet", ""}[seed%7]]; kind != nil {
			tune = append(tune, kind)
		}
		if seed%5 == 0 { // a maintenance window
			plan.Kinds = []chaos.Kind{chaos.Drain, chaos.Transfer, chaos.Kill, chaos.Vanish}
		}
		x := newExchange(t, seed, tune...)
		if seed%3 == 0 {
			x.addNode(threeVote).added, plan.Added = true, "n4"
		}
		d := dayAt(x, seed, wires[seed%uint64(len(wires))].link)
		d.provision(100 * billing.Unit)
		d.evening = d.nodes[len(d.nodes)-1].Start                                                 // the flag -without may have left out its addition
		plan.Longest = 10 * time.Second                                                           // long enough to show that commits resume during a fault
		d.carrier.Silent = func(callee string) bool { return !strings.HasPrefix(callee, "8612") } // only the third load has RTP
		d.runRandom(plan,
			load.CallersConfig{CPS: 2, Calls: 80, Talk: 3 * time.Second},
			load.CallersConfig{CPS: 0.5, Calls: 12, Talk: 16 * time.Second},
			load.CallersConfig{CPS: 1, Calls: 3, Talk: 38 * time.Second, RTP: true})
	})
}

// randomFaults returns the usual limits for the random faults of three nodes.
func randomFaults(length time.Duration) chaos.PlanConfig {
	return chaos.PlanConfig{Nodes: []string{"n1", "n2", "n3"}, Length: length, Quiet: 5 * time.Second, Longest: 4 * time.Second, Overlap: 4}
}

// runRandom is like run, with the random faults of the day's seed.
func (d *day) runRandom(plan chaos.PlanConfig, loads ...load.CallersConfig) {
	d.t.Helper()
	d.random, d.errands = true, append(d.errands, d.probe)
	faults := chaos.Plan(d.seed, plan)
	if startsOld(d.t, d.seed) {
		d.errands = append(d.errands, d.raiseLevelAmong(faults))
	}
	d.run(faults, loads...)
}

// probe proposes an empty command at every node twice a second, so that the checkers can tell when commits stop.
func (d *day) probe(ctx context.Context) {
	from := time.Since(d.start)
	var commands sync.WaitGroup
	defer commands.Wait()
	for ; ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
		for _, s := range d.nodes {
			commands.Go(func() {
				if n := s.running(); n != nil && order(n, &fsm.Tick{}) == nil && s.running() == n {
					d.recorder.Commit(chaos.Commit{At: time.Since(d.start), Node: s.Host.Name()})
				}
			})
		}
	}
	d.recorder.ExpectCommits(d.Struck(d.start), d.mayVote(), from, time.Since(d.start))
}

// logReader holds the highest log index that has been read from each incarnation.
type logReader map[*sim.Incarnation]uint64

// read records the entries that a node has applied since the previous call, unless a snapshot has replaced them.
func (done logReader) read(r *chaos.Recorder, inc *sim.Incarnation, c *cluster.Cluster) {
	if inc == nil {
		return
	}
	status := c.Status()
	for index := max(done[inc], status.Snapshot) + 1; index <= status.Applied; index++ {
		var l raft.Log
		if done[inc] = index; inc.Volume.GetLog(index, &l) == nil {
			r.Entry(chaos.Entry{Node: status.ID, Index: index, Term: l.Term, Sum: crc32.Update(uint32(l.Type), crc32.IEEETable, l.Data)})
		}
	}
}

// timeline lists faults with the times at which they really began and ended.
func timeline(struck []chaos.Struck) string {
	var b strings.Builder
	for _, s := range struck {
		fmt.Fprintf(&b, "%v  # from %v to %v\n", s.Fault, s.From.Round(time.Millisecond), s.To.Round(time.Millisecond))
	}
	return b.String()
}

// TestFailover kills the leader once, during calls with voice, price changes and calls from a blocked number. It is the
// shortest run that gives most checkers something to examine, so `make plants` uses it.
func TestFailover(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		d.limits.Refusals = []int{403}
		block := chaos.Term{BlockRequest: chaos.Blocked, Number: toggledCaller}
		block.Asked, block.Set = d.mustCommit(0, "block", &fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{Number: toggledCaller, List: fraud.Malicious}, Forever: true})
		d.recorder.Term(block)
		d.errands = []backgroundTask{d.changeRates, d.probe}
		d.run(schedule(t, "3s kill leader for 9s"),
			load.CallersConfig{CPS: 3, Calls: 3, Talk: 9 * time.Second, RTP: true},
			load.CallersConfig{CPS: 2, Calls: 20, Talk: 100 * time.Millisecond},
			load.CallersConfig{CPS: 1, Calls: 10, Talk: 100 * time.Millisecond, Caller: func(int) string { return toggledCaller }})
	})
}

// TestByeAtFormerOwner lets callers hang up while their node is paused. The node reads the BYEs when it has lost its
// lease, so it cannot forward them, but it commits them around the moment of the takeover. Every callee must get a BYE.
func TestByeAtFormerOwner(t *testing.T) {
	swarm(t, 2, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		// n2 has no calls, so it takes over. Its disk hangs briefly, so it applies the takeover and the BYEs together.
		faults := schedule(t, "4s pause n3 for 1200ms\n4.6s hangdisk n2 for 800ms")
		d.errands = []backgroundTask{d.probe}
		d.run(faults, load.CallersConfig{CPS: 10, Calls: 15, Talk: 3 * time.Second, Targets: []netip.AddrPort{at(d.home("n1"), 5060), at(d.home("n3"), 5060)}})
	})
}

// TestHandOverTimesOut drains a node whose disk is so slow that it applies its HandOver long after the new owner has.
// The node must not speak for the address meanwhile.
func TestHandOverTimesOut(t *testing.T) {
	swarm(t, 2, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		d.run(schedule(t, "2s slowdisk n3 900ms for 6s\n3s drain n3 for 6s"), load.CallersConfig{CPS: 10, Calls: 90, Talk: time.Second})
	})
}
