package sim_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/lab/load"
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
	oneSeed(t, func(t *testing.T, seed uint64) {
		d := newDay(t, seed, wires[0].link)
		d.provision(100 * billing.Unit)
		d.restartAll(time.Hour, 0, 0, 0)
		d.wantBehind(time.Hour, time.Hour+2*time.Minute)
		d.eventually("the alarm is raised", hasTimeAlarm)
		d.eventually("the nodes stop waiting", isReady)
		d.errands = []backgroundTask{func(context.Context) {
			time.Sleep(5 * time.Second)
			for _, s := range d.nodes {
				s.synchronised.Store(true)
			}
		}}
		d.evening = func() {
			d.wantBehind(-time.Second, time.Second)
			d.eventually("the alarm is gone", func(n *node.Node) bool { return !hasTimeAlarm(n) })
		}
		d.run(schedule(t, "8s kill leader for 3s"), load.CallersConfig{CPS: 10, Calls: 70, Talk: 6 * time.Second})
	})
}

func isReady(n *node.Node) bool { return n.Ready() == nil }

// After a power cut, the nodes take calls either with the right time, or after 30 s with an alarm.
func TestTimeAfterPowerCut(t *testing.T) {
	const night, fortnight = 8 * time.Hour, 14 * 24 * time.Hour
	for name, c := range map[string]struct {
		synchronised int
		ahead        []time.Duration // how far the clocks have advanced during the power cut
		leap         time.Duration
	}{
		"a majority is synchronised":   {2, []time.Duration{night, night, fortnight}, night},
		"a minority is synchronised":   {1, []time.Duration{night, night, night}, 0},
		"synchronised clocks disagree": {2, []time.Duration{2 * night, night, night}, 0},
		"more than seven days":         {3, []time.Duration{fortnight, fortnight, fortnight}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newExchange(t, 1)
				for _, s := range x.nodes[:c.synchronised] {
					s.synchronised.Store(true)
				}
				x.restartAll(time.Second, c.ahead...)
				began := time.Now()
				x.eventually("the nodes take calls", isReady)
				x.wantBehind(-c.leap-time.Second, -c.leap+time.Minute)
				waited, alarmed := time.Since(began), hasTimeAlarm(x.nodes[1].running())
				if waited > 30*time.Second || (waited > 15*time.Second) != (c.leap == 0) || alarmed != (c.leap == 0) {
					t.Errorf("waited %v; alarm: %t", waited, alarmed)
				}
				x.finish()
			})
		})
	}
}
