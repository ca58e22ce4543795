package durable_test

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"tandem/node/host/durable"
)

func TestFileIsOldOrNew(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "key")
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	holds := func(want string, perm os.FileMode) {
		t.Helper()
		got, errRead := os.ReadFile(path)
		info, errStat := os.Stat(path)
		entries, errList := os.ReadDir(dir)
		if err := errors.Join(errRead, errStat, errList); err != nil {
			t.Fatal(err)
		}
		if string(got) != want || info.Mode() != perm || len(entries) != 1 {
			t.Errorf("got %q with mode %v among %v, want only %q with mode %v", got, info.Mode(), entries, want, perm)
		}
	}
	if err := durable.WriteFile(path, []byte("old"), 0o666); err != nil {
		t.Fatal(err)
	}
	holds("old", 0o666)
	err = durable.Write(path, 0o600, func(f *os.File) error {
		_, err := f.WriteString("half")
		return cmp.Or(err, io.ErrUnexpectedEOF)
	})
	if err != io.ErrUnexpectedEOF {
		t.Errorf("got %v", err)
	}
	holds("old", 0o666)
	if err := durable.WriteIn(root, "key", []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	holds("new", 0o600)
}
