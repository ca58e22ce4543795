package store

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
)

// writeBoltLog writes a snapshot and a log in the format of earlier versions. The log has a gap after entry 40.
func writeBoltLog(t *testing.T, data string, term uint64) {
	t.Helper()
	db, err := open(filepath.Join(data, oldLog), []byte("log"), []byte("stable"))
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for i := uint64(1); i <= 2500; i++ {
			if 40 < i && i <= 100 {
				continue
			}
			if err := tx.Bucket([]byte("log")).Put(index(i), seal(index(i), appendEntry(nil, entry(i)))); err != nil {
				return err
			}
		}
		key := []byte("CurrentTerm")
		return tx.Bucket([]byte("stable")).Put(key, seal(key, index(term)))
	})
	dir := filepath.Join(data, oldSnapshots, "2-100")
	if err := errors.Join(err, db.Close(), os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "state.bin"), []byte("x"), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// TestTakeOver checks that a node migrates the data of an earlier version, and that this works repeatedly.
func TestTakeOver(t *testing.T) {
	data := t.TempDir()
	for _, term := range []uint64{7, 9} {
		writeBoltLog(t, data, term)
		s, _, err := Open(data)
		if err != nil {
			t.Fatal(err)
		}
		holds(t, s, 101, 2500)
		if v := must(s.GetUint64([]byte("CurrentTerm")))(t); v != term {
			t.Errorf("term is %d, want %d", v, term)
		}
		if _, err := os.Stat(filepath.Join(data, dirRaft, "snapshots", "2-100", "state.bin")); err != nil {
			t.Error(err)
		}
		for _, name := range []string{oldLog, oldSnapshots} {
			if _, err := os.Stat(filepath.Join(data, name)); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s: %v", name, err)
			}
		}
		fill(t, s, 2501, 2600)
		s.Close()
	}

	// The process has ended before it removed the old snapshots.
	left := filepath.Join(data, oldSnapshots)
	if err := os.Mkdir(left, 0o700); err != nil {
		t.Fatal(err)
	}
	s, _, err := Open(data)
	if err != nil {
		t.Fatal(err)
	}
	holds(t, s, 101, 2600)
	s.Close()
	if _, err := os.Stat(left); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s: %v", oldSnapshots, err)
	}
}
