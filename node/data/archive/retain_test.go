package archive

import (
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/members"
)

func TestRetentionWaitsForSinks(t *testing.T) {
	s := fsm.New(fsm.Config{})
	on := func(day int, body core.Body) int32 {
		at := core.Time(0).Add(time.Duration(day) * 24 * time.Hour)
		if r := s.Apply(s.Index()+1, fsm.Entry{At: at, Commands: []core.Command{{Body: body}}}).Results[0]; r.Code != core.OK {
			t.Fatal(r.Detail)
		}
		return firstKept(s, int32(day), s.Params().CDRDays)
	}
	on(100, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	on(100, &fsm.Put{Record: &exports.Sink{ID: "s", Type: exports.SinkFile, Node: "n1"}})
	on(100, &calls.Refused{Reason: core.EndBlocked, Count: 1})
	waiting, overdue, caughtUp := on(520, &fsm.Tick{}), on(531, &fsm.Tick{}), on(531, &exports.SeekSink{Sink: "s", Next: 2})
	if waiting != 100 || overdue != 101 || caughtUp != 131 {
		t.Errorf("kept from days %d, %d and %d on", waiting, overdue, caughtUp)
	}
}
