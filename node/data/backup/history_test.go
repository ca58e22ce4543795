package backup_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"tandem/fsm/history"
	"tandem/node/data/backup"
	"tandem/node/data/cdr"
)

func contentOf(g *history.Segment) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "row %d, revision %d;", g.First, g.Revision), 10_000)
}

func (o *origin) Catalogue() *history.Catalogue { return o.catalogue }

func (o *origin) ReadSegment(_ context.Context, g *history.Segment) ([]byte, error) {
	if g == o.missing {
		return nil, cdr.ErrMissing
	}
	o.reads++
	return contentOf(g), nil
}

// seal adds or rewrites a segment of one row.
func (o *origin) seal(row uint64, revision uint32) *history.Segment {
	g := &history.Segment{First: row, Last: row, Revision: revision}
	g.Sum, g.Bytes = sha256.Sum256(contentOf(g)), int64(len(contentOf(g)))
	o.catalogue = o.catalogue.With(g)
	return g
}

// supplies checks which file a repository returns for a segment. If want is nil, it must have none.
func (o *origin) supplies(s *backup.Shipper, g, want *history.Segment) {
	o.t.Helper()
	in, err := s.Open(o.t.Context(), g)
	if want == nil && errors.Is(err, fs.ErrNotExist) {
		return
	}
	if want == nil || err != nil {
		o.t.Fatalf("row %d: %v", g.First, err)
	}
	if got, _ := io.ReadAll(in); !bytes.Equal(got, contentOf(want)) {
		o.t.Errorf("got %.20s, want %.20s", got, contentOf(want))
	}
}

func TestSegmentsAreStoredOnce(t *testing.T) {
	o, dir := newOrigin(t), backup.Directory(t.TempDir())
	first, s := o.seal(1, 0), o.shipper(dir, 1)
	o.ship(o.shipper(dir, 1), 10)
	o.ship(s, 100)
	files, _ := filepath.Glob(string(dir) + "/c1-history-*")
	if stored, _ := os.ReadFile(files[0]); o.reads != 1 || bytes.Contains(stored, []byte("revision")) {
		t.Errorf("%d uploads of %.60q", o.reads, stored)
	}

	second, erased := o.seal(2, 0), o.seal(1, 1)
	o.missing, o.last = erased, 110
	_, err := s.ShipLog(t.Context())
	if err := errors.Join(err, s.ShipHistory(t.Context())); !errors.Is(err, cdr.ErrMissing) || s.Restorable() != minute(100) {
		t.Errorf("a moment is restorable without its segment: %v", err)
	}
	o.supplies(s, erased, first) // only an operator can decide to use it
	o.supplies(s, second, second)
	o.missing = nil
	o.ship(s, 120)
	o.supplies(s, first, erased)

	// A restore returns to the time before the second segment, which only the old timeline needs.
	o.catalogue, o.missing, s = new(history.Catalogue).With(first), first, o.shipper(dir, 2)
	o.ship(s, 300)
	o.supplies(s, second, second)
	o.ship(s, 440)
	o.supplies(s, second, nil)
	o.supplies(s, first, erased)
	if marks, _ := filepath.Glob(string(dir) + "/c1-unused-*"); len(marks) > 0 {
		t.Errorf("%v remain", marks)
	}
}

func TestSegmentsInFile(t *testing.T) {
	var file bytes.Buffer
	o, w := newOrigin(t), backup.NewWriter(&file, key, backup.Head{})
	for row := range uint64(2) {
		g := o.seal(row+1, 0)
		_ = w.Segment(g, contentOf(g)) // Close returns the error
	}
	if _, err := w.Close(1, minute(1).Std()); err != nil {
		t.Fatal(err)
	}
	intact := 0
	m, err := backup.Read(&file, o.keys, backup.Sink{Segment: func(g *history.Segment, content []byte) error {
		if bytes.Equal(content, contentOf(g)) {
			intact++
		}
		return nil
	}})
	if err != nil || intact != 2 || m.CDRs != 2 {
		t.Errorf("%d segments in %+v: %v", intact, m, err)
	}
}
