package backup

import (
	"errors"
	"os"
	"slices"
	"testing"
	"time"
)

func TestDirectoryDeletesOnlyItsAbandonedFiles(t *testing.T) {
	d, old := Directory(t.TempDir()), time.Now().Add(-2*abandonedAfter)
	name := Repository{ClusterID: "c1"}.name(Object{kind: kindLog})
	var temporary string
	err := d.Put(t.Context(), name, readerAt(func() {
		files, _ := os.ReadDir(string(d)) // a failure shows below
		temporary = files[0].Name()
	}), 1)
	for _, left := range []string{temporary, unfinished + "7", ".notes2"} {
		err = errors.Join(err, os.WriteFile(d.path(left), nil, 0o600), os.Chtimes(d.path(left), old, old))
	}
	names, errList := d.List(t.Context(), "c1", "")
	files, errRead := os.ReadDir(string(d))
	if err := errors.Join(err, errList, errRead); err != nil || !slices.Equal(names, []string{name}) || len(files) != 2 || files[0].Name() != ".notes2" {
		t.Errorf("listed %v, kept %v: %v", names, files, err)
	}
}

// readerAt is content of zeros that calls a function when it is read.
type readerAt func()

func (r readerAt) ReadAt(p []byte, _ int64) (int, error) {
	r()
	return len(p), nil
}
