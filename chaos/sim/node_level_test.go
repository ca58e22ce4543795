package sim_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node"
)

// TestRollingUpgradeRaisesTheLevel upgrades a cluster under traffic, node by node, to a program that exists only
// here. That program supports feature level 2, which introduces the command Compare.
func TestRollingUpgradeRaisesTheLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		later := fsm.Features{Level: 2, Since: map[core.Kind]uint16{core.KindCompare: 2}}
		var installed sync.Map // node name to fsm.Features
		d := newDay(t, 1, wires[0].link, func(o *node.Options) {
			features, _ := installed.LoadOrStore(o.Cluster.ID, fsm.Features{})
			o.Features = features.(fsm.Features)
		})
		d.features, d.crash = later, "feature level 2"
		d.provision(100 * billing.Unit)
		d.limits.Refusals = []int{503} // from a node that is stopping
		install := func(s *softswitch, features fsm.Features) {
			installed.Store(s.Host.Name(), features)
			d.restart(s)
		}
		d.errands = []backgroundTask{func(context.Context) {
			first, raise := d.nodes[0], &fsm.RaiseFeatureLevel{Level: 2}
			for _, s := range d.nodes {
				d.expect(first, raise, core.Conflict, "supports only feature level 1")
				install(s, later)
				d.awaitServing(s)
				d.expect(first, &fsm.Compare{}, core.Unsupported, "needs feature level 2")
			}
			d.expect(first, raise, core.OK, "")
			d.expect(first, &fsm.Compare{}, core.OK, "")
			d.expect(first, &fsm.RaiseFeatureLevel{Level: 1}, core.Conflict, "cannot be lowered")

			last := d.nodes[2]
			install(last, fsm.Features{})
			time.Sleep(10 * time.Second) // ample time to read the log
			if last.running() != nil {
				t.Error("the old program runs at level 2")
			}
			install(last, later)
			d.awaitServing(last)
		}}
		d.run(nil, usual(40*time.Second)...)
	})
}

// restart stops a node gracefully and starts it again. The checkers treat that as a fault.
func (d *day) restart(s *softswitch) {
	fault := chaos.Fault{Kind: chaos.Restart, Groups: [][]string{{s.Host.Name()}}, For: time.Second}
	d.injectSchedule(chaos.Schedule{fault})
}

func (d *day) awaitServing(s *softswitch) {
	for range 50 {
		if n := s.running(); n != nil && n.Serving() {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	d.t.Errorf("%s does not serve within 5 s", s.Host.Name())
}

// expect proposes a command through a node and verifies its result.
func (d *day) expect(s *softswitch, body core.Body, code core.Code, detail string) {
	d.t.Helper()
	r, err := s.running().Propose(context.Background(), cluster.PriorityStart, "", body)
	if err != nil || r.Code != code || !strings.Contains(r.Detail, detail) {
		d.t.Errorf("%s: %v, %s: %s; want %s: %s", body.Kind(), err, r.Code, r.Detail, code, detail)
	}
}
