package recording

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/data/bucket/buckettest"
)

// record records two seconds of the world's call on n1.
func (w *world) record() {
	w.cdr.Owners = []calls.Owner{{Node: "n1"}}
	tap := w.n1.start()
	w.talk(tap, 2*time.Second)
	tap.Close()
	time.Sleep(2 * writeEvery)
	synctest.Wait()
}

// run runs the jobs of the living nodes one after another.
func (w *world) run(d time.Duration) {
	for range d / CopyEvery {
		time.Sleep(CopyEvery)
		for _, n := range w.nodes() {
			if !n.dead.Load() {
				n.Maintain(w.t.Context())
				n.Copy(w.t.Context())
				n.BackUp(w.t.Context())
			}
		}
	}
}

// expectHolders compares the nodes and the sinks that have a part.
func (w *world) expectHolders(want string) {
	w.t.Helper()
	var got []string
	note := func(name string, in Storage) {
		if names, _ := in.List(w.t.Context(), "", ""); len(names) > 0 && partName.MatchString(names[0]) {
			got = append(got, name)
		}
	}
	for _, n := range w.nodes() {
		note(string(n.cfg.Node), n.own)
		note(string(n.cfg.Node), n.copies)
	}
	for _, a := range w.archives {
		note(a.Sink, a.Storage)
	}
	if strings.Join(got, " ") != want {
		w.t.Errorf("the part is in %v, want %s; reports: %+v", got, want, w.n1.Reports())
	}
}

func (n *node) loseDisk() {
	if err := os.RemoveAll(n.cfg.Dir); err != nil {
		n.w.t.Fatal(err)
	}
}

func (n *node) fail() {
	n.dead.Store(true)
	n.downSince = n.w.now()
}

// expectAlarm checks that the node has one alarm with the text, or no alarm if the text is empty.
func (n *node) expectAlarm(text string) {
	n.w.t.Helper()
	if all := n.cfg.Alarms.All(); len(all) != min(len(text), 1) || text != "" && !strings.Contains(all[0].Text, text) {
		n.w.t.Errorf("%s has the alarms %+v, want %q", n.cfg.Node, all, text)
	}
}

func TestCopiedAgainAfterALoss(t *testing.T) {
	for name, c := range map[string]struct {
		lose func(*world)
		want string
	}{
		"removed": {func(w *world) { w.n1.fail(); w.n1.removed = true }, "n2 n3"},
		"down for long": {func(w *world) {
			w.n1.fail()
			w.run(LostAfter - time.Minute)
			w.expectHolders("n2")
			w.n2.expectAlarm("has the only copy of 1 recording files: node n1 is down")
			w.run(time.Minute)
		}, "n2 n3"},
		"back with an empty disk": {func(w *world) { w.n1.incarnation++ }, "n2 n3"},
		"unnoticed":               {func(w *world) { time.Sleep(checkEvery) }, "n2 n3"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(w *world) {
				for _, n := range w.nodes() { // the first check finds nothing
					n.Copy(w.t.Context())
				}
				w.record()
				w.run(CopyEvery)
				w.expectHolders("n1 n2")
				if found := w.n3.Find(w.t.Context(), &w.cdr); found.Parts() != 1 {
					w.t.Errorf("%d parts are played", found.Parts())
				}
				w.n1.loseDisk()
				c.lose(w)
				w.run(2 * CopyEvery)
				w.expectHolders(c.want)
				w.n2.expectAlarm("")
				w.n2.loseDisk()
				w.n3.expect("## [] " + map[bool]string{true: "[node n1]", false: "[]"}[name == "down for long"])
			})
		})
	}
}

func TestStoppingNodeCopiesItsLastPart(t *testing.T) {
	bubble(t, func(w *world) {
		tap := w.n1.start()
		w.talk(tap, 1500*time.Millisecond)
		tap.Close()
		w.n1.Leave(w.t.Context())
		w.expectHolders("n1 n2")
	})
}

func TestNoCopiesAtLevel1(t *testing.T) {
	bubble(t, func(w *world) {
		w.level1 = true
		w.useBackup("")
		w.record()
		w.run(2 * alarmGrace)
		w.expectHolders("n1")
		if w.n1.expectAlarm(""); w.n1.Stats().Single != 1 || len(w.n2.Reports()) != 1 {
			w.t.Errorf("%+v, %+v", w.n1.Stats(), w.n2.Reports())
		}
		w.level1 = false
		w.run(CopyEvery)
		w.expectHolders("n1 n2 backup")
	})
}

func TestCopiesGiveWay(t *testing.T) {
	bubble(t, func(w *world) {
		w.copiesMB = 0
		w.record()
		w.run(2 * alarmGrace)
		w.n1.expectAlarm("RECORDING_COPIES_DISK_LIMIT")
		if w.n1.expect("## [] []"); w.n3.Reports()["n1"].Single != 1 {
			w.t.Errorf("reports: %+v", w.n3.Reports())
		}
		w.copiesMB = 1
		w.run(2 * retryEvery)
		w.expectHolders("n1 n2")
		if w.n1.expectAlarm(""); w.n2.Stats().Bytes != 0 || w.n2.Stats().Copies != w.n1.Stats().Bytes {
			w.t.Errorf("the copy counts against the wrong limit: %+v", w.n2.Stats())
		}
		w.n2.free.Store(evictFloor - 1)
		w.run(2 * CopyEvery)
		w.expectHolders("n1 n3")
		w.n1.loseDisk()
		w.n3.free.Store(evictFloor - 1)
		w.run(2 * CopyEvery)
		w.expectHolders("n3") // the last copy stays
	})
}

func TestDamagedTransferIsRejected(t *testing.T) {
	bubble(t, func(w *world) {
		w.record()
		serve := w.n1.handlers[rpcChunk]
		w.n1.handlers[rpcChunk] = func(ctx context.Context, from string, req []byte) ([]byte, error) {
			b, err := serve(ctx, from, req)
			if from == "n2" {
				b[len(b)/2] ^= 1
			}
			return b, err
		}
		w.run(CopyEvery)
		w.expectHolders("n1 n3")
	})
}

func TestDamagedCopyIsNotPlayed(t *testing.T) {
	bubble(t, func(w *world) {
		tap := w.n1.start()
		w.talk(tap, 5*time.Second)
		tap.Close()
		w.run(2 * CopyEvery)
		names, err := w.n1.own.List(w.t.Context(), "", "")
		if err := errors.Join(err, os.Truncate(w.n1.own.path(names[0]), w.n1.own.size(names[0])/2)); err != nil {
			w.t.Fatal(err)
		}
		w.n3.expect("##### [] []")
	})
}

// useBackup adds a backup in a directory, which only the given node may use unless it is empty.
func (w *world) useBackup(only core.NodeID) (dir string) {
	dir = w.t.TempDir()
	storage := Mounted{Folder(filepath.Join(dir, "recordings"))}
	w.archives = append(w.archives, Archive{Sink: "backup", ID: "backup", Backup: true, Node: only, Storage: storage})
	return dir
}

func TestBackupPlaysAfterAllDisksAreLost(t *testing.T) {
	for _, only := range []core.NodeID{"", "n3"} {
		bubble(t, func(w *world) {
			dir := w.useBackup(only)
			w.record()
			for why, obstruct := range map[string]func(bool){
				"overdue": func(on bool) { w.archives[0].Busy = on },
				"mount": func(on bool) {
					_ = map[bool]func(string) error{true: os.Remove, false: func(d string) error { return os.Mkdir(d, 0o700) }}[on](dir)
				},
			} {
				obstruct(true)
				w.run(2 * alarmGrace)
				w.n1.expectAlarm(why)
				obstruct(false)
			}
			w.noBackup = true
			w.run(2 * retryEvery)
			w.expectHolders("n1 n2")
			w.n1.expectAlarm("")
			w.noBackup = false
			w.run(CopyEvery)
			for _, n := range w.nodes() {
				n.loseDisk()
			}
			w.expectHolders("backup")
			w.n1.expect("## [] []")
		})
	}
}

func TestRetentionReachesAllCopies(t *testing.T) {
	bubble(t, func(w *world) {
		w.useBackup("")
		w.record()
		w.run(CopyEvery)
		w.expectHolders("n1 n2 backup")
		w.n1.fail()
		time.Sleep(31 * 24 * time.Hour)
		w.run(CopyEvery)
		w.n1.dead.Store(false)
		w.n1.Copy(w.t.Context()) // before its own sweep
		w.n1.BackUp(w.t.Context())
		w.expectHolders("n1")
		w.run(CopyEvery)
		w.expectHolders("")
	})
}

// While the s3 sink is down, a part gets a copy on a node. A part that has moved to the sink still reaches the backup.
func TestSinkOutage(t *testing.T) {
	bubble(t, func(w *world) {
		down := &interrupted{Storage: Folder(w.t.TempDir()), during: func() error { return errors.New("down") }}
		w.archives = []Archive{{Sink: "s3", ID: "s3", Storage: down}}
		w.useBackup("n3")
		w.archives[1].Busy = true
		w.record()
		w.run(uploadWait + CopyEvery)
		w.expectHolders("n1 n2")
		down.during = func() error { return nil }
		w.run(CopyEvery)
		w.expectHolders("s3")
		w.archives[1].Busy = false
		w.run(2 * retryEvery)
		w.expectHolders("s3 backup")
	})
}

// interrupted is a storage that calls a function at the start of each upload.
type interrupted struct {
	Storage
	during func() error
}

func (i *interrupted) Put(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	if err := i.during(); err != nil {
		return err
	}
	return i.Storage.Put(ctx, name, content, size)
}

// A node that has not carried out an erasure hands nothing on, even if it does not know of the erasure yet.
func TestErasedPartDoesNotReturn(t *testing.T) {
	bubble(t, func(w *world) {
		w.record()
		w.n2.erased, w.n3.erased = 1, 1
		w.run(CopyEvery)
		w.expectHolders("n1")

		w.useBackup("")
		w.archives[0].Storage = &interrupted{w.archives[0].Storage, func() error { w.n1.erased = 1; return nil }}
		w.n1.BackUp(w.t.Context())
		w.expectHolders("n1")

		w.run(2 * retryEvery)
		w.expectHolders("n1 n2 backup")
		erased, other := Calls{}, Calls{}
		erased.Add(w.cdr.Call, w.cdr.Answered)
		other.Add(core.CallID{7, 1}, w.cdr.Answered)
		for i, set := range []Calls{other, erased} {
			if err := errors.Join(w.n1.EraseHere(w.t.Context(), set), w.n2.EraseHere(w.t.Context(), set), w.archives[0].Erase(w.t.Context(), set)); err != nil {
				w.t.Fatal(err)
			}
			w.expectHolders([]string{"n1 n2 backup", ""}[i])
		}
	})
}

// A check covers more parts than fit into one page, and finds exactly the missing ones in a bucket.
func TestStorageOfManyParts(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	b := buckettest.Start(t)
	var names []string
	for i := range pageSize + 2 {
		name := prefixOf(core.CallID{byte(i / 400), byte(i), byte(i >> 8)}, w.now().Add(-time.Duration(i%2)*24*time.Hour)) + "AAAAAAAA.rec"
		if err := errors.Join(os.MkdirAll(filepath.Dir(w.n1.own.path(name)), 0o700), os.WriteFile(w.n1.own.path(name), []byte("x"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := eachPage(ctx, w.n1.own, "", "", func(page []string) error { names = append(names, page...); return nil }); err != nil || len(names) != pageSize+2 {
		t.Fatalf("%d names, %v", len(names), err)
	}
	some := []string{names[1], names[450], names[900], names[1001]}
	for _, name := range []string{names[0], some[0], some[2]} {
		if err := w.n1.putLocal(ctx, b, name, 0); err != nil {
			t.Fatal(err)
		}
	}
	if lacking, err := w.n1.lacks(ctx, b, request{Names: some}); err != nil || fmt.Sprint(lacking) != fmt.Sprint([]string{some[1], some[3]}) {
		t.Errorf("the bucket lacks %v, %v", lacking, err)
	}
}
