package sim_test

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/chaos/sim"
	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/node"
	"tandem/node/data/backup"
	restoring "tandem/node/data/recovery"
	"tandem/node/notify/alarm"
)

// snapshotDisks copies the disks of all nodes at one instant. The result kills the nodes, and starts them from the copies.
func (x *exchange) snapshotDisks() (rollBack func()) {
	synctest.Wait()
	var disks []*sim.Disk
	var dirs []string
	for i, s := range x.nodes {
		disks, dirs = append(disks, s.Disk.Copy()), append(dirs, x.t.TempDir())
		if err := os.CopyFS(dirs[i], os.DirFS(s.dir)); err != nil {
			x.t.Fatal(err)
		}
	}
	return func() {
		for _, s := range x.nodes {
			s.Kill()
		}
		time.Sleep(10 * time.Second)
		for i, s := range x.nodes {
			s.Disk, s.dir = disks[i], dirs[i]
			s.Start()
		}
		x.eventually("all nodes serve", (*node.Node).Serving)
	}
}

// book books a payment and some CDRs, and gives the sinks time to deliver them.
func (b backedUp) book(amount billing.Amount, cdrs int) {
	b.do(&ledger.TopUp{Account: "acme", Amount: amount})
	for range cdrs {
		b.do(&calls.Refused{Reason: core.EndBlocked, Count: 1})
	}
	time.Sleep(3 * backup.ShipEvery)
}

// rehearse returns the balance and the number of CDRs that a restore would yield.
func (b backedUp) rehearse(from restoring.Source) (billing.Amount, uint64, error) {
	from.Storage = backup.Directory(b.dir)
	s, _, err := restoring.Rehearse(b.t.Context(), b.standby, from, slog.New(slog.DiscardHandler))
	if err != nil {
		return 0, 0, err
	}
	return s.Ledger.FindAccount("acme").Balance.Available(), s.Counts().CDRs, nil
}

// filed returns the IDs in the files of the sink "files", sorted.
func (b backedUp) filed() (ids []uint64) {
	names, _ := filepath.Glob(filepath.Join(b.dir, "..", "files", "2*"))
	for _, name := range names {
		text, err := os.ReadFile(name)
		for line := range strings.Lines(string(text)) {
			var r struct{ ID uint64 }
			err = errors.Join(err, json.Unmarshal([]byte(line), &r))
			ids = append(ids, r.ID)
		}
		if err != nil {
			b.t.Error(err)
		}
	}
	slices.Sort(ids)
	return ids
}

func TestReturnToDiskSnapshots(t *testing.T) {
	for name, late := range map[string]bool{"noticed at once": false, "the new log is longer, and has been cut": true} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { returnToDiskSnapshots(t, late) }) })
	}
}

func returnToDiskSnapshots(t *testing.T, late bool) {
	b := newBackedUp(t)
	defer b.end()
	files := func(paused bool) {
		b.do(&fsm.Put{Record: &exports.Sink{ID: "files", Type: exports.SinkFile, Node: "n1", Format: "jsonl", Paused: paused}})
	}
	files(false)
	b.book(1, 2)
	files(late)
	rollBack := b.snapshotDisks()
	files(false)
	b.do(&invoices.SetNumbers{Next: []string{"INV-2000-000008"}})
	b.book(500, 12)
	if late {
		if err := os.Rename(b.dir, b.dir+".away"); err != nil {
			t.Fatal(err)
		}
	}
	rollBack()
	if b.book(20, 24); late {
		b.book(1, 200)
		b.compact()
		if err := os.Rename(b.dir+".away", b.dir); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		files(false)
	}
	time.Sleep(3 * time.Minute)

	var balance billing.Amount
	var cdrs uint64
	var open []alarms.Alarm
	b.survivor().View(func(s *fsm.State) {
		balance, cdrs = s.Ledger.FindAccount("acme").Balance.Available(), s.Counts().CDRs
		open = slices.DeleteFunc(s.Alarms.List(), func(a alarms.Alarm) bool { return a.Cause.Kind != alarms.RollbackAlarm })
		if len(s.Branches()) != 2 || !s.Invoices.Paused() || !slices.Equal(s.Invoices.NextNumbers(), []string{"INV-2000-000008"}) {
			t.Errorf("the branches are %+v, and the next invoices %v", s.Branches(), s.Invoices.NextNumbers())
		}
	})
	if ids := b.filed(); len(ids) != int(cdrs)+12 || len(slices.Compact(ids)) != len(ids) {
		t.Errorf("the files lack some of %d CDRs and the 12 lost ones: %v", cdrs, ids)
	}
	if got, n, err := b.rehearse(restoring.Source{}); err != nil || got != balance || n != cdrs || got > 100 {
		t.Errorf("a restore has the balance %d and %d CDRs, want %d and %d: %v", got, n, balance, cdrs, err)
	}
	periods, _ := b.periods()
	if got, n, err := b.rehearse(restoring.Source{Timeline: periods[0].Timeline.String()}); err != nil || got != 502 || n != 14 {
		t.Errorf("the lost timeline has the balance %d and %d CDRs: %v", got, n, err)
	}
	if len(open) != 1 || open[0].Cause.Severity != core.Critical {
		t.Fatalf("the alarms are %+v", open)
	}
	b.do(&alarms.SetAlarm{ID: open[0].ID, State: alarms.AlarmClosed})
	time.Sleep(time.Minute)
	b.survivor().View(func(s *fsm.State) {
		if s.Alarms.RolledBack() {
			t.Error("the alarm has returned")
		}
	})
}

// compact makes all nodes discard their logs.
func (b backedUp) compact() {
	for _, s := range b.nodes {
		c := s.running().Cluster()
		err := c.SetCompaction(1000, 1)
		if _, failed := c.Backup(b.t.Context(), io.Discard); errors.Join(err, failed, c.SetCompaction(1000, 1000)) != nil {
			b.t.Error(err, failed)
		}
	}
}

// Two returns to the same snapshots leave two branches, of which neither has succeeded the other.
func TestRestoreChoosesNoBranch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBackedUp(t)
		defer b.end()
		rollBacks := []func(){b.snapshotDisks(), b.snapshotDisks()}
		b.book(500, 1)
		for i, rollBack := range rollBacks {
			rollBack()
			time.Sleep(time.Minute)
			b.book(billing.Amount(10*(i+1)), 1)
		}
		_, _, err := b.rehearse(restoring.Source{})
		ambiguous, ok := errors.AsType[*restoring.Ambiguity](err)
		if !ok || len(ambiguous.Tracks) != 2 || ambiguous.Tracks[1].Generation != 3 {
			t.Fatalf("got %v", err)
		}
		for i, track := range ambiguous.Tracks {
			if got, _, err := b.rehearse(restoring.Source{Timeline: track.String()}); err != nil || got != billing.Amount(10*(i+1)+1) {
				t.Errorf("%s has the balance %d: %v", track, got, err)
			}
		}
	})
}

func TestMissingPieceOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBackedUp(t)
		defer b.end()
		for range 3 {
			b.book(1, 0)
		}
		pieces, _ := filepath.Glob(filepath.Join(b.dir, "*-log-*"))
		if err := os.Remove(pieces[len(pieces)-5]); err != nil {
			t.Fatal(err)
		}
		_, errList := restoring.Survey(t.Context(), b.standby, backup.Directory(b.dir), slog.New(slog.DiscardHandler))
		_, errRestore := restoring.Restore(t.Context(), b.standby, restoring.Source{Storage: backup.Directory(b.dir)}, nil, slog.New(slog.DiscardHandler))
		_, _, err := b.rehearse(restoring.Source{})
		gap, ok := errors.AsType[*backup.Break](err)
		if !ok || !errors.Is(err, backup.ErrGap) || !errors.Is(errList, backup.ErrGap) || !errors.Is(errRestore, backup.ErrGap) {
			t.Fatalf("rehearse: %v; list: %v; restore: %v", err, errList, errRestore)
		}
		if got, _, err := b.rehearse(restoring.Source{At: gap.Reached.Std()}); err != nil || got >= 4 {
			t.Errorf("the moment before the gap has the balance %d: %v", got, err)
		}

		time.Sleep(2 * time.Minute)
		bases, _ := filepath.Glob(filepath.Join(b.dir, "*-base-*"))
		alarmed := slices.ContainsFunc(b.survivor().Alarms(t.Context()), func(a alarm.Alarm) bool { return strings.Contains(a.Text, "has a gap") })
		if got, _, err := b.rehearse(restoring.Source{}); err != nil || got != 4 || len(bases) != 2 || !alarmed {
			t.Errorf("after the repair: the balance %d, %d bases, alarm %t: %v", got, len(bases), alarmed, err)
		}
		b.pay("after the repair")()
	})
}
