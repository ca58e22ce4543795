package store

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func openSnapshots(t testing.TB, dir string) raft.SnapshotStore {
	t.Helper()
	s, err := Snapshots(dir)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// take creates a snapshot whose content is unique to the given index.
func take(t testing.TB, s raft.SnapshotStore, index uint64) (id string, state []byte) {
	t.Helper()
	voters := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "10.0.0.1:7946"}, {ID: "n2", Address: "10.0.0.2:7946"}}}
	_, trans := raft.NewInmemTransport("")
	sink, err := s.Create(1, index, 7, voters, index-5, trans)
	if err != nil {
		t.Fatal(err)
	}
	state = make([]byte, 20_000)
	random := rand.New(rand.NewPCG(index, 0))
	for i := range state {
		state[i] = byte(random.Uint32())
	}
	if _, err := sink.Write(state); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	return sink.ID(), state
}

// restored opens the newest readable snapshot, as Raft does at startup. It also returns the number of snapshots that
// failed to open.
func restored(t testing.TB, s raft.SnapshotStore) (m *raft.SnapshotMeta, state []byte, refused int) {
	t.Helper()
	list, err := s.List()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list {
		_, in, err := s.Open(m.ID)
		if err != nil {
			if !errors.Is(err, ErrCorrupt) {
				t.Fatalf("open %s: %v", m.ID, err)
			}
			refused++
			continue
		}
		state, err := io.ReadAll(in)
		if err := errors.Join(err, in.Close()); err != nil {
			t.Fatal(err)
		}
		return m, state, refused
	}
	return nil, nil, refused
}

// flip inverts one bit of a file.
func flip(t testing.TB, name string, bit int) {
	t.Helper()
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 1)
	_, err = f.ReadAt(b, int64(bit/8))
	b[0] ^= 1 << (bit % 8)
	if err == nil {
		_, err = f.WriteAt(b, int64(bit/8))
	}
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// TestFlippedSnapshots checks that the previous snapshot is restored if any bit of the newest snapshot is wrong. If
// both are damaged, nothing is restored.
func TestFlippedSnapshots(t *testing.T) {
	dir := t.TempDir()
	s := openSnapshots(t, dir)
	old, want := take(t, s, 100)
	list, err := s.List()
	if err != nil {
		t.Fatal(err)
	}
	id, _ := take(t, s, 200)
	random := rand.New(rand.NewPCG(1, 2))
	flips := 0
	for _, name := range []string{fileMeta, fileState} {
		file := filepath.Join(dir, "snapshots", id, name)
		info, err := os.Stat(file)
		if err != nil {
			t.Fatal(err)
		}
		bits := int(info.Size()) * 8
		step := bits / 500
		for from := 0; from+step <= bits; from += step {
			bit := from + random.IntN(step)
			flip(t, file, bit)
			s := openSnapshots(t, dir)
			m, state, refused := restored(t, s)
			if refused != 1 || m == nil || !bytes.Equal(state, want) {
				t.Fatalf("%s, bit %d: %d refused, restored %+v", name, bit, refused, m)
			}
			if diff := cmp.Diff(list[0], m); diff != "" {
				t.Fatalf("%s, bit %d: %s", name, bit, diff)
			}
			if now, err := s.List(); err != nil || len(now) != 1 || now[0].ID != old {
				t.Fatalf("%s, bit %d: the damaged one is listed still: %v, %v", name, bit, now, err)
			}
			flip(t, file, bit)
			flips++
		}
	}
	if m, _, refused := restored(t, openSnapshots(t, dir)); flips < 1000 || refused != 0 || m.ID != id {
		t.Errorf("after %d flips, all taken back: %d refused, restored %+v", flips, refused, m)
	}
}

// TestAllSnapshotsDamaged checks that a store with only damaged snapshots is not mistaken for an empty store. The error
// lasts until a new snapshot is written.
func TestAllSnapshotsDamaged(t *testing.T) {
	dir := t.TempDir()
	s := openSnapshots(t, dir)
	first, _ := take(t, s, 100)
	second, _ := take(t, s, 200)
	flip(t, filepath.Join(dir, "snapshots", first, fileState), 1234)
	flip(t, filepath.Join(dir, "snapshots", second, fileMeta), 123)
	if m, _, refused := restored(t, s); refused != 2 || m != nil {
		t.Fatalf("%d refused, restored %+v", refused, m)
	}
	if list, err := s.List(); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("listed %v: %v", list, err)
	}
	third, want := take(t, s, 300)
	if m, state, refused := restored(t, s); refused != 0 || m.ID != third || !bytes.Equal(state, want) {
		t.Errorf("%d refused, restored %+v", refused, m)
	}
	left, err := os.ReadDir(filepath.Join(dir, "snapshots"))
	if err != nil || len(left) != 1 {
		t.Errorf("left are %v: %v", left, err)
	}
}

// TestSnapshotsOfRaft checks that this store and Raft's own file store, which older versions use, can read each other's
// snapshots.
func TestSnapshotsOfRaft(t *testing.T) {
	dir := t.TempDir()
	theirs, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshotsKept, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	for i, writer := range []raft.SnapshotStore{theirs, openSnapshots(t, dir), theirs} {
		id, want := take(t, writer, uint64(100+i))
		for _, reader := range []raft.SnapshotStore{theirs, openSnapshots(t, dir)} {
			m, state, refused := restored(t, reader)
			if refused != 0 || m.ID != id || !bytes.Equal(state, want) || len(m.Configuration.Servers) != 2 || m.ConfigurationIndex != m.Index-5 {
				t.Errorf("snapshot %d, %T: %d refused, restored %+v", i, reader, refused, m)
			}
		}
	}
}

// TestUnfinishedSnapshots checks that a cancelled or interrupted snapshot is not listed and uses no disk space.
func TestUnfinishedSnapshots(t *testing.T) {
	dir := t.TempDir()
	s := openSnapshots(t, dir)
	for _, end := range []func(raft.SnapshotSink) error{raft.SnapshotSink.Cancel, func(raft.SnapshotSink) error { return nil }} {
		sink, err := s.Create(1, 100, 7, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := sink.Write([]byte("half")); err != nil {
			t.Fatal(err)
		}
		if err := end(sink); err != nil {
			t.Fatal(err)
		}
		if list, err := s.List(); err != nil || len(list) != 0 {
			t.Errorf("listed %v: %v", list, err)
		}
	}
	openSnapshots(t, dir)
	if left, err := os.ReadDir(filepath.Join(dir, "snapshots")); err != nil || len(left) != 0 {
		t.Errorf("left are %v: %v", left, err)
	}
}

// A snapshot can be read before it is closed. If it is cancelled then, the older snapshots stay.
func TestReadBack(t *testing.T) {
	s := openSnapshots(t, t.TempDir())
	take(t, s, 10)
	newest, _ := take(t, s, 20)
	sink, err := s.Create(raft.SnapshotVersionMax, 30, 9, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(sink, "state"); err != nil {
		t.Fatal(err)
	}
	in, err := sink.(interface{ ReadBack() (io.ReadCloser, error) }).ReadBack()
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(in)
	if err := errors.Join(err, in.Close(), sink.Cancel()); err != nil || string(got) != "state" {
		t.Errorf("read back %q, %v", got, err)
	}
	if list, err := s.List(); err != nil || len(list) != 2 || list[0].ID != newest {
		t.Errorf("%d snapshots are left, %v", len(list), err)
	}
}
