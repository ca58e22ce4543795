package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"
)

func openLog(t testing.TB, path string) *Log {
	t.Helper()
	s, err := OpenLog(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func entry(i uint64) *raft.Log {
	return &raft.Log{Index: i, Term: i/10 + 1, Type: raft.LogCommand,
		Data: fmt.Appendf(nil, "command %d", i), AppendedAt: time.Unix(1_700_000_000, int64(i)).Local()}
}

func fill(t testing.TB, s *Log, from, to uint64) {
	t.Helper()
	for i := from; i <= to; i += 7 {
		var batch []*raft.Log
		for j := i; j <= min(i+6, to); j++ {
			batch = append(batch, entry(j))
		}
		if err := s.StoreLogs(batch); err != nil {
			t.Fatal(err)
		}
	}
}

// holds checks that the log contains exactly the given range of entries.
func holds(t testing.TB, s *Log, from, to uint64) {
	t.Helper()
	first, err1 := s.FirstIndex()
	last, err2 := s.LastIndex()
	if first != from || last != to || err1 != nil || err2 != nil {
		t.Fatalf("log is %d to %d (%v, %v), want %d to %d", first, last, err1, err2, from, to)
	}
	for i := from; i <= to && i > 0; i++ {
		var l raft.Log
		if err := s.GetLog(i, &l); err != nil {
			t.Fatalf("entry %d: %v", i, err)
		}
		if diff := cmp.Diff(entry(i), &l); diff != "" {
			t.Fatalf("entry %d: %s", i, diff)
		}
	}
	var l raft.Log
	for _, i := range []uint64{from - 1, to + 1} {
		if err := s.GetLog(i, &l); !errors.Is(err, raft.ErrLogNotFound) {
			t.Errorf("entry %d outside the log: %v", i, err)
		}
	}
}

func TestLogSurvivesReopening(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	s := openLog(t, path)
	fill(t, s, 1, 100)
	holds(t, s, 1, 100)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	holds(t, openLog(t, path), 1, 100)
}

func TestDeleteRange(t *testing.T) {
	for _, c := range []struct{ low, high, from, to uint64 }{
		{1, 40, 41, 5000},     // compaction
		{1, 3500, 3501, 5000}, // in several steps
		{4000, 5000, 1, 3999}, // truncation of a divergent tail
		{500, 9999, 1, 499},   // beyond the end
		{1, 5000, 0, 0},       // all
		{6000, 7000, 1, 5000}, // nothing
	} {
		s := openLog(t, filepath.Join(t.TempDir(), "log"))
		var all []*raft.Log
		for i := uint64(1); i <= 5000; i++ {
			all = append(all, entry(i))
		}
		if err := s.StoreLogs(all); err != nil {
			t.Fatal(err)
		}
		if err := s.DeleteRange(c.low, c.high); err != nil {
			t.Fatal(err)
		}
		if c.from == 0 {
			if last, err := s.LastIndex(); last != 0 || err != nil {
				t.Errorf("last index of an empty log is %d, %v", last, err)
			}
			continue
		}
		holds(t, s, c.from, c.to)
	}
}

// TestTruncateAppendReopen truncates the log, appends to it and reopens it, as a follower does after a change of
// leader. A well-known log store lost all entries after the truncation point in this case.
func TestTruncateAppendReopen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	s := openLog(t, path)
	fill(t, s, 1, 60)
	if err := s.DeleteRange(31, 60); err != nil {
		t.Fatal(err)
	}
	fill(t, s, 31, 45)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	holds(t, openLog(t, path), 1, 45)
}

// TestEmptyReopen checks that entries removed from the head of the log do not reappear after the whole log is deleted.
// Raft deletes the whole log when it installs another node's snapshot.
func TestEmptyReopen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	s := openLog(t, path)
	fill(t, s, 1, 100)
	for _, high := range []uint64{50, 100} {
		if err := s.DeleteRange(1, high); err != nil {
			t.Fatal(err)
		}
	}
	fill(t, s, 200, 210)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	holds(t, openLog(t, path), 200, 210)
}

func TestStableValues(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	s := openLog(t, path)
	if v, err := s.Get([]byte("x")); len(v) != 0 || err != nil {
		t.Errorf("missing key: %q, %v", v, err)
	}
	if v, err := s.GetUint64([]byte("x")); v != 0 || err != nil {
		t.Errorf("missing number: %d, %v", v, err)
	}
	for _, v := range []uint64{7, 1 << 60} {
		if err := s.SetUint64([]byte("term"), v); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if v, err := openLog(t, path).GetUint64([]byte("term")); v != 1<<60 || err != nil {
		t.Errorf("term is %d, %v", v, err)
	}
}

func TestLogIsLocked(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	openLog(t, path)
	if _, err := OpenLog(path); !errors.Is(err, ErrInUse) {
		t.Errorf("second open: %v", err)
	}
}

// openModified modifies a copy of a closed log and opens the copy.
func openModified(t *testing.T, from string, change func(dir string)) (*Log, error) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "spoilt")
	if err := os.CopyFS(dir, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	change(dir)
	s, err := OpenLog(dir)
	if err == nil {
		t.Cleanup(func() { s.Close() })
	}
	return s, err
}

func newest(t *testing.T, dir string) string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil || len(names) == 0 {
		t.Fatal("no segment", err)
	}
	return names[len(names)-1]
}

func edit(t *testing.T, path string, change func([]byte) []byte) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, change(b), fileMode); err != nil {
		t.Fatal(err)
	}
}

// TestFlippedBits checks that every flipped bit is detected when the log is opened. That includes the last write, where
// damage could be mistaken for a write that a power cut has interrupted.
func TestFlippedBits(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	s := openLog(t, dir)
	for i := uint64(1); i <= 20; i++ {
		if err := s.SetUint64([]byte("term"), i); err != nil {
			t.Fatal(err)
		}
		fill(t, s, 10*i-9, 10*i)
	}
	if err := s.DeleteRange(195, 200); err != nil {
		t.Fatal(err)
	}
	fill(t, s, 195, 199)
	used := int(s.segments[0].end)
	s.Close()
	path := newest(t, dir)
	rng := rand.New(rand.NewPCG(1, 2))
	for try := range 500 {
		at, bit := rng.IntN(used), byte(1)<<rng.IntN(8)
		if try < 200 {
			at = used - 1 - try
		}
		flip := func(b []byte) []byte { b[at] ^= bit; return b }
		edit(t, path, flip)
		if s, err := OpenLog(dir); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("bit %08b at %d of %d: %v", bit, at, used, errors.Join(err, s.Close()))
		}
		edit(t, path, flip)
	}
	holds(t, openLog(t, dir), 1, 199)
}

// TestPowerCut checks that a write is atomic. If only some of its sectors reach the disk, the log is as before the
// write. If all of them do, the log includes the write.
func TestPowerCut(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	s := openLog(t, dir)
	fill(t, s, 1, 100)
	before := int(s.segments[0].end)
	var batch []*raft.Log
	for i := uint64(101); i <= 400; i++ {
		batch = append(batch, entry(i))
	}
	if err := s.StoreLogs(batch); err != nil {
		t.Fatal(err)
	}
	after := int(s.segments[0].end)
	s.Close()
	rng := rand.New(rand.NewPCG(1, 2))
	for range 60 {
		whole := true
		cut, err := openModified(t, dir, func(dir string) {
			edit(t, newest(t, dir), func(b []byte) []byte {
				for at := before; at < after; at = (at/sectorSize + 1) * sectorSize {
					if rng.IntN(20) == 0 {
						whole = false
						clear(b[at:min((at/sectorSize+1)*sectorSize, after)])
					}
				}
				if rng.IntN(4) == 0 { // the file's new size did not reach the disk
					whole = false
					return b[:before+rng.IntN(after-before)]
				}
				return append(b, make([]byte, rng.IntN(3*sectorSize))...)
			})
		})
		if err != nil {
			t.Fatal(err)
		}
		last := uint64(100)
		if whole {
			last = 400
		}
		holds(t, cut, 1, last)
		fill(t, cut, last+1, last+20) // the log accepts new entries
		cut.Close()
		holds(t, openLog(t, cut.dir), 1, last+20)
	}
}

// TestLostWrite checks that an acknowledged write that the disk has lost is detected because of the writes after it.
func TestLostWrite(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	s := openLog(t, dir)
	fill(t, s, 1, 50)
	from := int(s.segments[0].end)
	fill(t, s, 51, 57)
	to := int(s.segments[0].end)
	fill(t, s, 58, 70)
	s.Close()
	_, err := openModified(t, dir, func(dir string) {
		edit(t, newest(t, dir), func(b []byte) []byte { clear(b[from:to]); return b })
	})
	if !errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
}

// TestSegments checks that a long log uses several files, that files without entries are deleted, and that stable-store
// values survive the deletion of their file.
func TestSegments(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	s := openLog(t, dir)
	if err := s.SetUint64([]byte("term"), 7); err != nil {
		t.Fatal(err)
	}
	big := make([]byte, segmentSize/5)
	for i := range big {
		big[i] = byte(i) | 1
	}
	for i := uint64(1); i <= 20; i++ {
		if err := s.StoreLog(&raft.Log{Index: i, Data: big}); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(s.segments); n != 5 {
		t.Fatalf("%d segments, want 5", n)
	}
	if err := s.DeleteRange(1, 10); err != nil {
		t.Fatal(err)
	}
	if n := len(s.segments); n != 3 {
		t.Errorf("%d segments behind entry 10, want 3", n)
	}
	s.Close()
	s = openLog(t, dir)
	first, last := must(s.FirstIndex())(t), must(s.LastIndex())(t)
	if first != 9 || last != 20 { // 9 and 10 share a file with 11
		t.Errorf("log is %d to %d", first, last)
	}
	if v := must(s.GetUint64([]byte("term")))(t); v != 7 {
		t.Errorf("term is %d", v)
	}
	if err := s.DeleteRange(1, 20); err != nil {
		t.Fatal(err)
	}
	if err := s.StoreLog(&raft.Log{Index: 100, Data: big}); err != nil { // as after installing a snapshot
		t.Fatal(err)
	}
	s.Close()
	s = openLog(t, dir)
	if first, last := must(s.FirstIndex())(t), must(s.LastIndex())(t); first != 100 || last != 100 {
		t.Errorf("log is %d to %d", first, last)
	}
	if err := s.StoreLog(&raft.Log{Index: 102}); err == nil {
		t.Error("a gap was stored")
	}
}

// FuzzScan checks that scanning any file terminates, and returns only positions within the file.
func FuzzScan(f *testing.F) {
	dir := filepath.Join(f.TempDir(), "log")
	s := openLog(f, dir)
	fill(f, s, 1, 9)
	s.Close()
	b, err := os.ReadFile(segmentName(dir, 1))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b, true)
	f.Add(append(b[:len(b)-5:len(b)-5], make([]byte, 2000)...), true)
	f.Fuzz(func(t *testing.T, b []byte, last bool) {
		g := &segment{number: 1}
		err := g.scan(b, last, func(b []byte, first uint64, records []span) error {
			for i, r := range records {
				body := b[r.at : r.at+r.size]
				if _, _, err := decodeValue(body); first == 0 && err != nil {
					return err
				}
				var l raft.Log
				if err := decodeEntry(first+uint64(i), body, &l); first > 0 && err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil && !errors.Is(err, ErrCorrupt) || g.end > int64(len(b)) {
			t.Errorf("read to %d of %d: %v", g.end, len(b), err)
		}
	})
}

func must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func BenchmarkStoreLogs(b *testing.B) {
	for _, size := range []int{1, 64} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			s := openLog(b, filepath.Join(b.TempDir(), "log"))
			next := uint64(1)
			data := make([]byte, 300)
			for b.Loop() {
				var batch []*raft.Log
				for range size {
					batch = append(batch, &raft.Log{Index: next, Term: 1, Data: data})
					next++
				}
				if err := s.StoreLogs(batch); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
