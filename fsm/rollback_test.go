package fsm_test

import (
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/members"
)

func (p *story) accepts(body core.Body) {
	p.t.Helper()
	if r := p.state.Apply(p.state.Index()+1, fsm.Entry{At: p.now, Commands: []core.Command{{Body: body}}}).Results[0]; r.Code != core.OK {
		p.t.Fatalf("%T: %s: %s", body, r.Code, r.Detail)
	}
}

// The cluster books two CDRs, restarts, and books two more before a sink shows the rollback.
func TestRollbackRenumbersFromTheRestart(t *testing.T) {
	for name, c := range map[string]struct {
		found fsm.Rollback
		kept  uint64
	}{
		"the sink does not know where the logs part": {fsm.Rollback{Most: core.MaxSequence}, 2},
		"it has another second CDR":                  {fsm.Rollback{Most: 1}, 1},
		"it has the same third CDR":                  {fsm.Rollback{Least: 3, Most: 3}, 3},
		"it was in step after the restart":           {fsm.Rollback{After: 1 << 62, Most: core.MaxSequence}, 4},
	} {
		p := storyAt(t, 1)
		p.accepts(&fsm.RaiseFeatureLevel{Level: 2})
		p.accepts(&fsm.Put{Record: &exports.Sink{ID: "hook", Type: exports.SinkWebhook, URL: "https://example.com"}})
		refused := &calls.Refused{Reason: core.EndBlocked, Count: 1}
		p.accepts(refused)
		p.accepts(refused)
		c.found.Sink, c.found.After = "offsite", max(c.found.After, p.now)
		p.must("+1s")
		m := p.state.Members.List()[0]
		p.accepts(&members.NodeUp{Node: m.Node, Incarnation: m.Incarnation + 1, Level: fsm.Level, Addresses: m.Addresses})
		p.accepts(refused)
		p.accepts(refused)
		hook, _ := p.state.Exports.Sink("hook")
		p.accepts(&exports.AdvanceSink{Sink: "hook", Epoch: hook.Progress.Epoch, To: 4})
		before := p.state.Serials()
		p.accepts(&fsm.BeginBranch{ID: 2, Parent: p.state.Branches().Current().ID, Cause: core.BranchRollback, Generation: 3, Found: c.found})

		for _, s := range []*fsm.State{p.state, copyOf(t, p.state)} {
			for _, n := range []core.Serials{s.Serials(), s.History.Catalogue().Serials} {
				if n.CDR(c.kept) != c.kept || n.CDR(c.kept+1) != 2<<40|(c.kept+1) || before.CDR(4) != 4 {
					t.Errorf("%s: the CDRs around %d have the numbers %d and %d", name, c.kept, n.CDR(c.kept), n.CDR(c.kept+1))
				}
			}
			if hook, _ = s.Exports.Sink("hook"); hook.Progress.Cursor != c.kept || s.Branches().Current().CDRs != c.kept || !s.Invoices.Paused() {
				t.Errorf("%s: the webhook continues after %d on %+v", name, hook.Progress.Cursor, s.Branches().Current())
			}
		}
		p.must("+3h")
		p.accepts(&alarms.ReportSymptoms{})
		open := p.state.Alarms.List()
		if len(open) != 1 || open[0].Cause.Severity != core.Critical || !strings.Contains(open[0].Cause.Meaning, "may be missing") || !p.state.Alarms.RolledBack() {
			t.Fatalf("%s: the alarms are %+v", name, open)
		}
		if p.accepts(&alarms.SetAlarm{ID: open[0].ID, State: alarms.AlarmClosed}); p.state.Alarms.RolledBack() {
			t.Errorf("%s: the alarm cannot be closed", name)
		}
	}
}

func TestDefectLowersTheRestorableMoment(t *testing.T) {
	for level, want := range map[uint16]exports.SinkProgress{1: {Restorable: 9}, 2: {Restorable: 5, Defects: 1}} {
		p := storyAt(t, level)
		p.accepts(&fsm.Put{Record: &exports.Sink{ID: "offsite", Type: exports.SinkBackup}})
		k, _ := p.state.Exports.Sink("offsite")
		for _, b := range []exports.AdvanceSink{{Restorable: 9}, {}, {Restorable: 5, Defect: "gap"}, {Restorable: 5, Defect: "gap", Error: "full"}} {
			b.Sink, b.Epoch, b.From, b.To = k.ID, k.Progress.Epoch, k.Progress.Cursor, k.Progress.Cursor
			p.accepts(&b)
		}
		if k, _ = p.state.Exports.Sink("offsite"); k.Progress.Restorable != want.Restorable || k.Progress.Defects != want.Defects {
			t.Errorf("level %d: %+v", level, k.Progress)
		}
	}
}
