package fsm_test

import (
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/members"
)

func TestPersistentDrainSurvivesRestarts(t *testing.T) {
	p := funded(t)
	want := func(drained bool) {
		t.Helper()
		if m, _ := copyOf(t, p.state).Members.Member("n2"); m.Draining != drained || m.Unverified != drained {
			t.Errorf("%+v", m)
		}
	}
	p.order("ok", &members.SetDrain{Node: "n2", On: true, Persistent: true})
	p.must("drain n2\nnode n2 inc=2\nnode n2 inc=3") // a node drains itself when it stops
	want(true)
	p.must("undrain n2")
	want(false)
	p.must("drain n2\nnode n2 inc=4")
	want(false)
}

func TestAutomaticLeap(t *testing.T) {
	for leap, taken := range map[time.Duration]bool{time.Second: false, fsm.LongestAutomaticLeap: true, fsm.LongestAutomaticLeap + time.Second: false} {
		p := funded(t)
		p.must("start c1\nanswer c1\n+5s")
		p.byNode(&fsm.AdvanceTime{To: p.now.Add(leap), Automatic: true})
		if p.must("end c1"); (p.state.At() > p.now) != taken || p.cdrs[0].Duration != 5*time.Second {
			t.Errorf("a leap of %v has moved the time by %v, and the call lasted %v", leap, p.state.At().Sub(p.now), p.cdrs[0].Duration)
		}
	}
}

func TestUnverifiedNodeIsTheLastFailoverTarget(t *testing.T) {
	p := funded(t)
	p.order("ok", &members.SetDrain{Node: "n2", On: true, Persistent: true})
	p.must("node n2 inc=2\nnode n3 inc=2\ndrain n3")
	if targets := p.state.Members.Targets("n1"); len(targets) != 2 || targets[1] != "n2" {
		t.Error(targets)
	}
}
