package sink

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/node/data/cdr"
	"tandem/node/data/cdr/cdrtest"
	"tandem/node/notify/alarm"
)

// world is one node with a file sink, running in virtual time.
type world struct {
	*Service
	t *testing.T

	mu         sync.Mutex // guards the fields below
	state      *fsm.State
	leaderless bool
}

func inWorld(t *testing.T, story func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		store, err := cdr.Open(t.TempDir(), nil)
		if err != nil {
			t.Fatal(err)
		}
		w := &world{t: t, state: fsm.New(fsm.Config{})}
		w.Service = New(Config{Limits: Limits{Dir: t.TempDir()}, ID: "n1", Node: w, CDRs: store, Alarms: alarm.New("n1", nil), Logger: slog.New(slog.DiscardHandler),
			UpToDate: func(context.Context) error { return nil }})
		var parts sync.WaitGroup
		t.Cleanup(parts.Wait)
		for _, run := range []func(context.Context) error{store.Run, w.Run} {
			parts.Go(func() { w.check(run(t.Context())) })
		}
		w.apply(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
		w.apply(&fsm.Put{Record: &exports.Sink{ID: "s", Type: exports.SinkFile, Node: "n1", Format: "jsonl"}})
		story(t, w)
	})
}

func (w *world) check(err error) {
	if err != nil {
		w.t.Error(err)
	}
}

func (w *world) Serving() bool      { return true }
func (w *world) LogTime() core.Time { return core.Time(time.Now().UnixMicro()) }

func (w *world) View(f func(*fsm.State)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(w.state)
}

func (w *world) Propose(_ context.Context, _ cluster.Priority, _ string, body core.Body) (fsm.Result, error) {
	var leaderless bool
	if w.View(func(*fsm.State) { leaderless = w.leaderless }); leaderless {
		return fsm.Result{}, cluster.ErrNoLeader
	}
	return w.apply(body).Results[0], nil
}

func (w *world) apply(body core.Body) (done fsm.Applied) {
	w.View(func(s *fsm.State) {
		done = s.Apply(s.Index()+1, fsm.Entry{At: w.LogTime(), Commands: []core.Command{{Body: body}}})
	})
	return done
}

// book makes a CDR of a call that ended some time ago. It is not stored yet.
func (w *world) book(ago time.Duration) []calls.CDR {
	return w.apply(&calls.Refused{Reason: core.EndBlocked, Count: 1, First: ago, Last: ago}).CDRs
}

func (w *world) store(cdrs []calls.CDR) { w.check(w.cfg.CDRs.Fill(cdrs, nil)) }

// expect lets the sink work for a while, and then checks its alarm and its files.
func (w *world) expect(alarm string, ids ...uint64) {
	w.t.Helper()
	time.Sleep(2 * alarmGrace)
	synctest.Wait()
	var got []uint64
	names, _ := filepath.Glob(filepath.Join(w.cfg.Dir, "s", "2*"))
	for _, name := range names {
		text, err := os.ReadFile(name)
		w.check(err)
		for line := range strings.Lines(string(text)) {
			var r struct{ ID uint64 }
			w.check(json.Unmarshal([]byte(line), &r))
			got = append(got, r.ID)
		}
	}
	raised := "none"
	for _, a := range w.cfg.Alarms.All() {
		raised = a.Text
	}
	if !slices.Equal(got, ids) || !strings.Contains(raised, alarm) {
		w.t.Errorf("delivered %v with alarm %q, want %v with %q", got, raised, ids, alarm)
	}
}

func TestWaitsAtAGap(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.store(w.book(0))
		missing := w.book(0)
		w.store(w.book(time.Hour)) // stored under yesterday, and so read first
		w.expect("does not have the next CDR", 1)
		w.store(missing)
		w.expect("none", 1, 2, 3)
	})
}

func TestPassesLostAndPurgedCDRs(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.book(0)
		w.book(0)
		w.store([]calls.CDR{{Seq: w.book(0)[0].Seq, Mode: cdrs.ModePurged}})
		w.store(w.book(0))
		w.expect("does not have the next CDR")
		cdrtest.Abandon(w.cfg.CDRs, history.CDRs, 1, 2)
		w.expect("has missed 2 CDRs", 4)
	})
}

func TestPassesLostChanges(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.apply(&fsm.Put{Record: &exports.Sink{ID: "a", Type: exports.SinkAudit, URL: "http://127.0.0.1:9", Password: "sealed"}})
		do, err := fsm.AppendBody(nil, "", &exports.SeekSink{Sink: "s"})
		w.check(err)
		w.apply(&fsm.Change{By: access.Author{Token: "t"}, Do: do})
		w.expect("is missing on this node")
		cdrtest.Abandon(w.cfg.CDRs, history.Audit, 1, 3)
		w.expect("has missed 2 changes")
	})
}

func TestIDsAfterARestore(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.store(w.book(0))
		w.View(func(s *fsm.State) { w.check(s.BeginGeneration(2)) })
		w.store(w.book(0))
		w.expect("none", 1, 1<<40|2)
	})
}

func TestSeekWhileTheCursorWaitsForALeader(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.View(func(*fsm.State) { w.leaderless = true })
		w.store(w.book(0))
		w.expect("none", 1)
		w.apply(&exports.SeekSink{Sink: "s"})
		w.View(func(*fsm.State) { w.leaderless = false })
		w.expect("none", 1, 1)
	})
}

func TestRetentionPassesTheCursor(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.book(0)
		w.expect("does not have the next CDR")
		tomorrow := w.LogTime().Add(24 * time.Hour)
		w.View(func(s *fsm.State) { s.Apply(s.Index()+1, fsm.Entry{At: tomorrow}) })
		w.store(w.book(0))
		w.apply(&ledger.ForgetDays{Before: core.DayOf(tomorrow)})
		w.expect("has missed 1 CDRs", 2)
	})
}

func TestSelection(t *testing.T) {
	const second = 1_000_000
	traces := exports.Sink{Type: exports.SinkOTLP}
	for name, c := range map[string]struct {
		sink exports.Sink
		cdr  calls.CDR
		want bool
	}{
		"another account":    {exports.Sink{Accounts: []string{"a"}}, calls.CDR{Account: "b"}, false},
		"its carrier":        {exports.Sink{Accounts: []string{"a"}}, calls.CDR{Carrier: "a"}, true},
		"not answered":       {exports.Sink{Answered: true}, calls.CDR{}, false},
		"no route":           {traces, calls.CDR{Reason: core.EndNoRoute}, true},
		"rang for long":      {traces, calls.CDR{Reason: core.EndNoAnswer, Ringing: second, Ended: 60 * second}, false},
		"gave up in silence": {traces, calls.CDR{Reason: core.EndCanceled, Ended: 5 * second}, true},
	} {
		if selects(&c.sink, &c.cdr) != c.want {
			t.Errorf("%s: selected is not %v", name, c.want)
		}
	}
}
