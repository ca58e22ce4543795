package fsm_test

import (
	"slices"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/history"
)

func (p *story) applyBody(b core.Body) fsm.Result {
	p.now++
	return p.state.Apply(p.state.Index()+1, fsm.Entry{At: p.now, Commands: []core.Command{{Body: b}}}).Results[0]
}

// An erasure that was ordered at level 1 drops all older traces, as 0.1.0 does. A later erasure is recorded instead.
func TestErasureIsRecordedAtLevel2(t *testing.T) {
	for _, level := range []uint16{1, 2} {
		p := storyAt(t, level)
		h := p.state.History
		p.applyBody(&history.EraseCustomer{Account: "former"})
		if p.must("level to=2"); h.CopiesRecordings() != (level == 2) {
			t.Errorf("level %d: recordings are copied during the erasure: %v", level, h.CopiesRecordings())
		}
		p.applyBody(&history.FinishOrder{At: h.Orders()[0].At, LastCall: 5})
		erasures := copyOf(t, p.state).History.Erasures()
		recorded := len(erasures) == 1 && erasures[0].Account == "former" && erasures[0].Finished == p.state.At()
		if recorded != (level == 2) || (h.LastErasedCall() == 0) != (level == 2) || !h.CopiesRecordings() {
			t.Errorf("level %d: erasures %+v, traces dropped before %d", level, erasures, h.LastErasedCall())
		}
	}
}

func TestBackupIsListedBeforeItGetsRecordings(t *testing.T) {
	p := storyAt(t, 1)
	p.applyBody(&fsm.Put{Record: &exports.Sink{ID: "offsite", Type: exports.SinkBackup}})
	if !slices.ContainsFunc(p.state.LevelChanges(2), func(c core.LevelChange) bool { return c.Object == `sink "offsite"` }) {
		t.Errorf("%+v", p.state.LevelChanges(2))
	}
}

func TestNewParameterIsUnknownAtLevel1(t *testing.T) {
	for level, want := range map[uint16]string{1: `parameter "recording_backup": unknown parameter`, 2: ""} {
		p := storyAt(t, level)
		r := p.applyBody(&core.SetParameter{Name: "recording_backup", Value: "0"})
		if r.Detail != want || p.state.Params().BackUpAudio != (level == 1) {
			t.Errorf("level %d: %+v", level, r)
		}
	}
}
