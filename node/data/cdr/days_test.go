package cdr

import (
	"errors"
	"os"
	"testing"

	bolt "go.etcd.io/bbolt"
)

// The disk fills up while the file of a new day is being made.
func TestTornDayFile(t *testing.T) {
	for pages := range int64(4) {
		dir := t.TempDir()
		path := dayPath(dir, dayOf(midnight))
		db, err := bolt.Open(path, 0o600, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(db.Close(), os.Truncate(path, pages*4096)); err != nil {
			t.Fatal(err)
		}
		s, _ := start(t, dir)
		if err := errors.Join(s.Append(applied(1, 1)), s.Sync(t.Context(), 1)); err != nil {
			t.Errorf("%d pages were written: %v", pages, err)
		}
	}
}
