package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"tandem/cluster"
)

// monotonic checks that log time never goes back on any node.
func (l *lab) monotonic() {
	l.t.Helper()
	for _, n := range l.live() {
		at := n.m.times()
		for i := 1; i < len(at); i++ {
			if at[i] < at[i-1] {
				l.t.Errorf("%s: log time goes back by %d µs at entry %d", n.id, at[i-1]-at[i], i)
			}
		}
	}
}

// advanced proposes a command before and after a script, and returns how far log time and true time have advanced.
func (l *lab) advanced(script func()) (log, real time.Duration) {
	l.t.Helper()
	mark := func() (int64, time.Time) {
		lead := l.leader()
		l.propose(lead, "mark")
		at := lead.m.times()
		return at[len(at)-1], time.Now()
	}
	at, begin := mark()
	script()
	until, end := mark()
	return time.Duration(until-at) * time.Microsecond, end.Sub(begin)
}

// TestLogTimeSurvivesLeaders checks that two changes of leader set log time back by no more than the transit time of an
// entry.
func TestLogTimeSurvivesLeaders(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		log, real := l.advanced(func() {
			for i := range 2 {
				time.Sleep(time.Duration(i+1) * 10 * time.Second)
				dead := l.leader()
				l.kill(dead)
				l.leader()
				l.restart(dead)
			}
		})
		if off := (log - real).Abs(); off > 100*time.Millisecond {
			t.Errorf("log time moved %v in %v", log, real)
		}
		l.monotonic()
	})
}

// TestWallClockOfTheLeaderJumps checks that log time does not follow a jump of the leader's wall clock. The node raises
// an alarm and steps down, and the next leader continues the log time.
func TestWallClockOfTheLeaderJumps(t *testing.T) {
	for _, jump := range []time.Duration{time.Hour, -time.Hour} {
		t.Run(jump.String(), func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, l *lab) {
				time.Sleep(5 * time.Second)
				old := l.leader()
				log, real := l.advanced(func() {
					old.host.SetClock(jump, 1)
					time.Sleep(time.Minute)
				})
				if off := (log - real).Abs(); off > real/cluster.SlewDivisor+10*time.Millisecond {
					t.Errorf("log time moved %v in %v", log, real)
				}
				if old.happened(cluster.EventClock) != 1 {
					t.Errorf("%d alarms, want 1", old.happened(cluster.EventClock))
				}
				if l.leader() == old {
					t.Error("a node with a wrong clock still leads")
				}
				l.monotonic()
			})
		})
	}
}

// TestSlew checks that log time moves towards the median wall clock by one millisecond per second.
func TestSlew(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		time.Sleep(5 * time.Second)
		log, real := l.advanced(func() {
			for _, n := range l.nodes {
				n.host.SetClock(time.Second, 1) // set all clocks, so that the median moves
			}
			for i := range 100 {
				time.Sleep(time.Second)
				l.propose(l.nodes[i%3], fmt.Sprint(i))
			}
		})
		if gain := log - real; gain < 80*time.Millisecond || gain > 101*time.Millisecond {
			t.Errorf("log time gained %v in %v, want 100ms", gain, real)
		}
		l.monotonic()
	})
}

// TestRestartOfOneNodeKeepsLogTime checks that a node that restarts and becomes the leader continues the other nodes'
// log time.
func TestRestartOfOneNodeKeepsLogTime(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		time.Sleep(5 * time.Second)
		for _, n := range l.nodes {
			n.host.SetClock(30*time.Minute, 1) // wall clock and log time have drifted apart
		}
		log, real := l.advanced(func() {
			n := l.follower()
			l.kill(n)
			time.Sleep(5 * time.Second)
			l.restart(n)
			time.Sleep(time.Second)
			if err := l.leader().c.TransferTo(n.id); err != nil {
				t.Fatal(err)
			}
			if l.leader() != n {
				t.Fatal("leadership was not handed over")
			}
		})
		if off := (log - real).Abs(); off > 100*time.Millisecond {
			t.Errorf("log time moved %v in %v", log, real)
		}
		l.monotonic()
	})
}

func TestTicks(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		lead := l.leader()
		time.Sleep(10 * time.Second)
		idle := len(lead.m.times())
		for _, n := range l.nodes {
			n.m.mu.Lock()
			n.m.tick = true
			n.m.mu.Unlock()
		}
		time.Sleep(10 * time.Second)
		if n := len(lead.m.times()) - idle; n < 19 || n > 21 {
			t.Errorf("%d ticks in 10s, want 20", n)
		}
		if idle > 2 {
			t.Errorf("%d entries without a deadline in the state", idle)
		}
	})
}

// After a short stop of all nodes, log time jumps to the hosts' time. It does not jump after a long stop, which could
// be a wrong clock.
func TestRestartOfAllNodes(t *testing.T) {
	restartAllNodes(t, 10*time.Minute, 10*time.Minute)
	restartAllNodes(t, time.Hour, 0)
}

func restartAllNodes(t *testing.T, stop, leap time.Duration) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		l.leader()
		for i := range 50 {
			l.propose(l.nodes[i%3], fmt.Sprint(i))
		}
		before := l.nodes[0].c.Incarnation()
		for _, n := range l.nodes {
			l.kill(n)
		}
		time.Sleep(stop)
		for _, n := range l.nodes {
			l.restart(n)
		}
		l.propose(l.nodes[1], "again")
		l.equal(51)
		if now := l.nodes[0].c.Incarnation(); now <= before {
			t.Errorf("incarnation %d after %d", now, before)
		}
		at := l.nodes[0].m.times()
		if gap := time.Duration(at[len(at)-1]-at[len(at)-4]) * time.Microsecond; gap.Round(time.Minute) != leap {
			t.Errorf("log time moved by %v over a stop of %v, want %v", gap, stop, leap)
		}
	})
}
