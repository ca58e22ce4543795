package sink

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/history"
	"tandem/fsm/members"
	"tandem/node/data/archive"
	"tandem/node/data/bucket/buckettest"
	"tandem/node/office/sink/target"
)

const gen2 = 1 << 40 // the serial numbers of the second generation begin after it

// named gives the world its first branch.
func (w *world) named() {
	w.View(func(*fsm.State) { w.state = fsm.New(fsm.Config{Level: 1}) })
	w.apply(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	w.apply(&fsm.RaiseFeatureLevel{Level: fsm.Level})
}

func (w *world) restart() {
	time.Sleep(time.Minute)
	w.apply(&members.NodeUp{Node: "n1", Incarnation: uint64(time.Now().Unix()), Level: fsm.Level})
}

func (w *world) pause(paused bool) {
	w.apply(&fsm.Put{Record: &exports.Sink{ID: "s", Type: exports.SinkFile, Node: "n1", Format: "jsonl", Paused: paused}})
}

// lostRecords returns the records of a future that the cluster has lost, after some that it shares.
func (w *world) lostRecords(shared []calls.CDR, last uint64) (records []target.Record) {
	for i := range shared {
		records = append(records, target.Record{CDR: &shared[i]})
	}
	for seq := uint64(len(shared)) + 1; seq <= last; seq++ {
		records = append(records, target.Record{CDR: &calls.CDR{Seq: seq, At: w.LogTime()}})
	}
	return records
}

func (w *world) writeFiles(records []target.Record) {
	c := target.Config{Type: exports.SinkFile, Dir: filepath.Join(w.cfg.Dir, "s"), Format: "jsonl"}
	w.View(func(s *fsm.State) {
		k, _ := s.Exports.Sink("s")
		c.Epoch, c.Branches = int64(k.Progress.Epoch), s.Branches()
	})
	to, err := target.Open(w.t.Context(), c)
	w.check(err)
	w.check(errors.Join(to.Write(w.t.Context(), target.Batch{Records: records}), to.Close()))
}

func (w *world) rolledBackAfter(want bool, cdrs uint64) {
	w.t.Helper()
	w.View(func(s *fsm.State) {
		if b := s.Branches().Current(); s.Alarms.RolledBack() != want || want && (b.CDRs != cdrs || len(s.Branches()) != 2) {
			w.t.Errorf("the branches are %+v", s.Branches())
		}
	})
}

func TestFileSinkAfterARollback(t *testing.T) {
	for name, c := range map[string]struct {
		lost, booked uint64 // the last CDR in the files, and in the cluster
		collected    bool
		want         []uint64
	}{
		"ahead of the cursor only": {lost: 1, booked: 2, want: []uint64{1, 2}},
		"ahead of the cluster":     {lost: 3, booked: 2, want: []uint64{1, 2, 3, gen2 | 2}},
		"the cluster has passed":   {lost: 2, booked: 3, want: []uint64{1, 2, gen2 | 2, gen2 | 3}},
		"the files are collected":  {lost: 2, booked: 2, collected: true, want: []uint64{1, gen2 | 2}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.named()
				w.pause(true)
				shared := w.book(0)
				w.store(shared)
				if w.writeFiles(w.lostRecords(shared, c.lost)); c.collected {
					names, _ := filepath.Glob(filepath.Join(w.cfg.Dir, "s", "2*"))
					checkpoint := filepath.Join(w.cfg.Dir, "s", ".checkpoint")
					text, err := os.ReadFile(checkpoint)
					w.check(errors.Join(err, os.Remove(names[0]), os.WriteFile(checkpoint, bytes.Replace(text, []byte(`"Full":false`), []byte(`"Full":true`), 1), 0o600)))
				}
				w.restart()
				for range c.booked - 1 {
					w.store(w.book(0))
				}
				w.pause(false)
				w.expect("none", c.want...)
				w.rolledBackAfter(c.lost > 1, 1)
			})
		})
	}
}

// Without branches, the sink stops instead of dropping new CDRs as duplicates.
func TestRollbackAtLevelOne(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.View(func(*fsm.State) { w.state = fsm.New(fsm.Config{Level: 1}) })
		w.restart()
		w.pause(true)
		w.writeFiles(w.lostRecords(nil, 2))
		w.restart()
		w.store(w.book(0))
		w.pause(false)
		w.expect("upgrade finish", 1, 2)
		if a := w.cfg.Alarms.All()[0]; !a.Degrades() {
			t.Errorf("the first alarm is %+v", a)
		}
		w.apply(&fsm.RaiseFeatureLevel{Level: fsm.Level})
		time.Sleep(time.Minute)
		w.expect("none", 1, 2, gen2|1)
	})
}

func TestCopyWritesToNoSink(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.apply(&fsm.BeginBranch{ID: 2, Cause: core.BranchCopy})
		w.apply(&fsm.Put{Record: &exports.Sink{ID: "offsite", Type: exports.SinkBackup}})
		w.store(w.book(0))
		w.expect("none")
		w.apply(&fsm.ResumeDuties{Duties: core.DutySinks})
		w.expect("none", 1)
	})
}

// table is a database that holds some records.
type table struct {
	target.Target
	marks []target.Mark // sorted
}

func (t table) Newest(_ context.Context, from, to uint64) (newest target.Mark, _ error) {
	for _, m := range t.marks {
		if from <= m.ID && m.ID <= to {
			newest = m
		}
	}
	return newest, nil
}

// The cluster has delivered two of its five CDRs. In a row of the table, o is its own CDR, and x is another one.
func TestDatabaseAfterARollback(t *testing.T) {
	for rows, c := range map[string]struct {
		shared     uint64 // 0: no rollback
		generation uint32 // the highest in the table
	}{
		"oo": {}, "ooooo": {}, "oo o": {}, "xxxxxx": {},
		"oox": {shared: 2}, "ooooxx": {shared: 4}, "ooooox": {shared: 5}, "o oxxxxxx": {shared: 3}, "  x": {shared: 2}, "ooox": {shared: 3, generation: 4},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			w.named()
			w.apply(&fsm.Put{Record: &exports.Sink{ID: "db", Type: exports.SinkPostgres, URL: "postgres://db", Username: "u", Paused: true}})
			for range 5 {
				w.store(w.book(0))
			}
			var db table
			for i, row := range rows {
				if m := (target.Mark{ID: uint64(i + 1), Booked: w.LogTime()}); row == 'o' {
					db.marks = append(db.marks, m)
				} else if m.Booked = m.Booked.Add(time.Minute); row == 'x' {
					db.marks = append(db.marks, m)
				}
			}
			if c.generation != 0 {
				db.marks = append(db.marks, target.Mark{ID: uint64(c.generation-1)*gen2 | 9})
			}
			var k exports.Sink
			w.View(func(s *fsm.State) { k, _ = s.Exports.Sink("db") })
			k.Progress.Cursor = 2
			stream := &cdrStream{Service: w.Service, target: db}
			if err := stream.checkTarget(t.Context(), &k); (err != nil) != (c.shared != 0) || stream.checkTarget(t.Context(), &k) != nil {
				t.Errorf("%q: %v, and then %v", rows, err, stream.checkTarget(t.Context(), &k))
			}
			w.rolledBackAfter(c.shared != 0, c.shared)
			w.View(func(s *fsm.State) {
				if c.shared != 0 && s.Generation() != max(c.generation, 1)+1 {
					t.Errorf("%q: generation %d", rows, s.Generation())
				}
			})
		})
	}
}

func TestHistoryBucketAfterARollback(t *testing.T) {
	for name, c := range map[string]struct {
		first   uint64
		content string
	}{"its own file": {1, ""}, "another file with that name": {1, "x"}, "a later file": {2, "x"}} {
		inWorld(t, func(t *testing.T, w *world) {
			w.named()
			w.apply(&fsm.Put{Record: &exports.Sink{ID: "h", Type: exports.SinkHistory, URL: "https://s3.example.com/b", Username: "u", Password: "p"}})
			b := &archive.Bucket{Bucket: new(buckettest.Server).Bucket(), Sink: "h", Folder: w.LogTime()}
			w.book(0)
			g := history.Segment{First: 1, Last: 1, Booked: w.LogTime(), Sum: sha256.Sum256(nil)}
			w.apply(&history.PutSegment{Segment: g})
			g.First = c.first
			w.check(b.Put(t.Context(), b.Folder.Std().Format("history-20060102-150405.000000/")+g.Name(), strings.NewReader(c.content), int64(len(c.content))))
			for range 2 { // the old folder stays closed
				if err := w.checkFolder(t.Context(), b); (err != nil) != (c.content != "") {
					t.Errorf("%s: %v", name, err)
				}
			}
			w.rolledBackAfter(c.content != "", 1)
		})
	}
}
