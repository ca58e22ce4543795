package sim_test

import (
	"context"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/chaos/workload"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/cdr"
	"tandem/node/open"
)

// TestHistorySwarm seals small segments across midnight, purges floods and damages files, all under random faults. The
// usual checkers then read every CDR and transfer from every node.
func TestHistorySwarm(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		time.Sleep(time.Until(workload.Start()))
		tune := []func(*open.Options){func(o *open.Options) { o.SegmentRows = 16 }}
		if seed%3 == 0 {
			tune = append(tune, thirdIsWitness)
		}
		d := newDay(t, seed, wires[0].link, tune...)
		d.provision(100 * billing.Unit)
		random := rand.New(rand.NewPCG(seed, 45))
		purge := &history.PurgeCDRs{From: 1, To: core.LatestTime}
		d.errands = []backgroundTask{func(ctx context.Context) {
			for i := 0; ctx.Err() == nil; i++ {
				d.propose(i, "", &calls.Refused{Reason: core.EndUnknownSource, Count: 9, Status: 403, Callee: "972595"}, 1)
				if i%8 == 7 {
					d.propose(i, "", purge, 1)
					d.damageSegment(random)
				}
				time.Sleep(time.Second)
			}
		}}
		d.evening = func() {
			d.settle()
			d.do(purge)
			d.awaitHistory()
		}
		d.runRandom(randomFaults(25*time.Second), load.CallersConfig{CPS: 3, Calls: 75, Talk: 3 * time.Second})
	})
}

// damageSegment overwrites a part of a file that all nodes have. It always takes the first node, because damage on several
// nodes together with the loss of a disk could destroy every copy.
func (d *day) damageSegment(random *rand.Rand) {
	names, _ := fs.Glob(os.DirFS(d.nodes[0].dir), "cdr/*/*.parquet")
	if len(names) == 0 {
		return
	}
	name := names[random.IntN(len(names))]
	for _, s := range d.nodes[:len(everyone)] {
		if _, err := os.Stat(filepath.Join(s.dir, name)); err != nil {
			return
		}
	}
	if f, err := os.OpenFile(filepath.Join(d.nodes[0].dir, name), os.O_WRONLY, 0); err == nil {
		_, _ = f.WriteAt([]byte("damage"), random.Int64N(1000))
		f.Close()
	}
}

// awaitHistory waits until all orders are finished, and each node has repaired its files and has no illegal call left.
func (d *day) awaitHistory() {
	deadline := time.Now().Add(release)
	for _, s := range d.nodes {
		for done := false; !done; time.Sleep(200 * time.Millisecond) {
			n := s.running()
			_, err := n.Cluster().ReadIndex(d.t.Context())
			n.View(func(st *fsm.State) { done = err == nil && len(st.History.Orders()) == 0 })
			for _, g := range n.CDRs().Catalogue().All() {
				done = done && n.CDRs().Scrub(g) == nil
			}
			if time.Now().After(deadline) {
				violated(d.t, "recovery", "the history of %s is not complete: %v", n.ID(), n.Alarms(d.t.Context()))
				return
			}
		}
		if page, err := s.running().CDRs().Search(d.t.Context(), cdr.Query{Mode: cdrs.ModeIllegal.String()}); len(page.CDRs) > 0 || err != nil {
			d.t.Errorf("%s has %d illegal calls after the purge: %v", s.Host.Name(), len(page.CDRs), err)
		}
	}
}

// abandonDay gives up a segment of the audit trail, which no checker reads. Calls must continue.
func abandonDay(t *testing.T, covered *workload.Coverage) {
	d := newDay(t, 1, wires[0].link)
	d.covered = covered
	d.provision(100 * billing.Unit)
	d.do(new(history.SealHistory))
	d.awaitHistory()
	d.do(&history.AbandonSegment{Segment: *d.nodes[0].running().CDRs().Catalogue().Find(history.Audit, 1)})
	d.run(nil, load.CallersConfig{CPS: 3, Calls: 3, Talk: time.Second})
}

func TestFullHistoryRejectsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExchange(t, 1, func(o *open.Options) {
			o.DiskSpace = func() (free, total uint64, _ error) { return 3 << 29, 1 << 40, nil }
		})
		x.provision(100 * billing.Unit)
		x.limits.Refusals = []int{503}
		calls := load.CallersConfig{CPS: 3, Calls: 3, Talk: time.Second}
		before := x.traffic(calls, nil)
		time.Sleep(11 * time.Minute)
		if after := x.traffic(calls, nil); before.Answered != 3 || after.Answered != 0 {
			t.Errorf("at first %+v, and then %+v", before, after)
		}
		x.finish()
	})
}
