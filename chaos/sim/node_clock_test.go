package sim_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node"
	"tandem/node/notify/alarm"
)

// restartAll stops all nodes for a while, and starts them with wall clocks that are off by the given amounts.
func (x *exchange) restartAll(down time.Duration, off ...time.Duration) {
	for _, s := range x.nodes {
		s.Stop()
	}
	time.Sleep(down)
	for i, s := range x.nodes {
		s.Host.SetClock(off[i], 1)
		s.Start()
		time.Sleep(2 * time.Second)
	}
	x.eventually("all nodes serve", func(n *node.Node) bool { return n.Serving() })
}

// wantBehind checks how far log time is behind the true time on every node.
func (x *exchange) wantBehind(least, most time.Duration) {
	x.t.Helper()
	for _, s := range x.nodes {
		if behind := time.Since(s.running().LogTime().Std()); behind < least || behind > most {
			x.t.Errorf("log time on %s is %v behind, want %v to %v", s.Host.Name(), behind, least, most)
		}
	}
}

func hasTimeAlarm(n *node.Node) bool {
	return slices.ContainsFunc(n.Alarms(context.Background()), func(a alarm.Alarm) bool { return a.Kind == alarm.Time })
}

func TestWrongClocksDoNotMoveLogTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const far = 500 * 24 * time.Hour
		x := newExchange(t, 1)
		x.restartAll(time.Second, 8*time.Hour, 8*time.Hour, 8*time.Hour)
		x.eventually("the alarm is raised", hasTimeAlarm)
		x.wantBehind(0, 2*time.Minute)
		x.restartAll(time.Second, far, 0, 0)
		x.wantBehind(-time.Second, time.Second)
		x.finish()
	})
}

// TestLogTimeIsAdvancedDuringCalls restarts a cluster after an hour, and advances its time while calls are set up,
// extended and ended. The final checks compare every CDR with what the callers saw.
func TestLogTimeIsAdvancedDuringCalls(t *testing.T) {
	swarm(t, 1, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		d.restartAll(time.Hour, 0, 0, 0)
		d.wantBehind(time.Hour, time.Hour+2*time.Minute)
		d.eventually("the alarm is raised", hasTimeAlarm)
		d.errands = []errand{func(context.Context) {
			time.Sleep(5 * time.Second)
			d.do(&fsm.AdvanceTime{To: core.Time(time.Now().UnixMicro())})
		}}
		d.evening = func() {
			d.wantBehind(-time.Second, time.Second)
			d.eventually("the alarm is gone", func(n *node.Node) bool { return !hasTimeAlarm(n) })
		}
		d.run(schedule(t, "8s kill leader for 3s"), load.CallersConfig{CPS: 10, Calls: 70, Talk: 6 * time.Second})
	})
}
