package cdr

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"tandem/cluster"
	"tandem/cluster/wire"
	"tandem/node/host/durable"
)

const (
	// tailFileBytes is the size at which a new file begins. The files are small, because the file that has the last row
	// of a segment must be copied without its sealed rows.
	tailFileBytes = 4 << 20
	// tailReadRows is the largest number of rows that is read at once.
	tailReadRows = 1024
	// The version and the kind of the frames. A frame's payload is a sequence number of 8 bytes and the row.
	tailVersion, tailKind = 1, 0xcd
	tailSuffix            = ".rows"
)

// tail holds the rows of one stream that are not sealed yet. Rows are appended to numbered files in the order in which
// they arrive, each with a checksum. A damaged row is only a gap, which another node can fill.
type tail struct {
	prefix  string // the path of the files, without their number
	damaged func(path string, err error)

	writing sync.Mutex // allows one writer at a time, and guards the field below
	current int        // the number of the file that the next rows go to

	mu    sync.Mutex // guards the fields below
	runs  []run      // sorted and disjoint
	held  spans
	sizes map[int]int64 // by file number

	discarded atomic.Uint64 // the highest row that was ever discarded; changes only while writing is held
}

// run describes consecutive rows that follow each other in one file.
type run struct {
	Span
	file    int
	offsets []int64 // where each row starts, and where the last row ends
}

// part returns the rows of the run that are also in s. There must be at least one.
func (r run) part(s Span) run {
	s = s.within(r.Span)
	return run{s, r.file, slices.Clip(r.offsets[s.First-r.First : s.Last-r.First+2])}
}

func (t *tail) path(file int) string { return t.prefix + strconv.Itoa(file) + tailSuffix }

func openTail(dir, name string, damaged func(string, error)) (*tail, error) {
	t := &tail{prefix: filepath.Join(dir, name+"-"), damaged: damaged, sizes: map[int]int64{}}
	entries, err := os.ReadDir(dir)
	var files []int
	for _, e := range entries {
		if n, err := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(e.Name(), name+"-"), tailSuffix)); err == nil {
			files, t.current = append(files, n), max(t.current, n+1)
		}
	}
	slices.Sort(files)
	for _, file := range slices.Backward(files) { // a newer copy of a row is the repair of an older copy
		b, err := os.ReadFile(t.path(file))
		// The previous process may have died before its fsync, and these rows will not be written again.
		if err = cmp.Or(err, durable.SyncDir(t.path(file))); err == nil {
			err = t.index(file, b)
		}
		if cluster.ShortageOf(err) != "" {
			return nil, err
		} else if err != nil {
			damaged(t.path(file), err)
		}
	}
	return t, cmp.Or(err, durable.SyncDir(dir))
}

// index records the intact rows among the bytes that were added to a file. It returns an error if it had to skip bytes
// before such a row. Bad bytes at the end are normal after a crash.
func (t *tail) index(file int, b []byte) (damage error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sizes[file] += int64(len(b))
	size := t.sizes[file]
	var open run
	for skipped := false; len(b) > 0; {
		seq, _, rest, ok := readRow(b)
		if !ok {
			b, skipped = b[1:], true
			continue
		}
		if skipped {
			damage = wire.ErrChecksum
		}
		start, end := size-int64(len(b)), size-int64(len(rest))
		if b = rest; t.held.has(seq) || open.meets(Span{seq, seq}) {
			continue
		}
		if !open.extend(run{Span{seq, seq}, file, []int64{start, end}}) {
			t.addRun(open)
			open = run{Span{seq, seq}, file, []int64{start, end}}
		}
	}
	t.addRun(open)
	return damage
}

func readRow(b []byte) (seq uint64, row, rest []byte, ok bool) {
	if len(b) < 2 || b[0] != tailVersion || b[1] != tailKind {
		return 0, nil, b, false
	}
	f, rest, err := wire.ReadFrame(b, tailVersion)
	if err != nil || len(f.Payload) < 8 {
		return 0, nil, b, false
	}
	return binary.BigEndian.Uint64(f.Payload), f.Payload[8:], rest, true
}

// extend adds next to r if it continues r.
func (r *run) extend(next run) bool {
	if r.Last == 0 || next.First != r.Last+1 || next.file != r.file || next.offsets[0] != r.offsets[len(r.offsets)-1] {
		return false
	}
	r.Last, r.offsets = next.Last, append(r.offsets, next.offsets[1:]...)
	return true
}

func (t *tail) addRun(r run) {
	if r.Last == 0 {
		return
	}
	t.held.add(r.Span)
	if i := t.search(r.First); i == 0 || !t.runs[i-1].extend(r) {
		t.runs = slices.Insert(t.runs, i, r)
	}
}

func (t *tail) search(seq uint64) int {
	return sort.Search(len(t.runs), func(i int) bool { return t.runs[i].Last >= seq })
}

// append stores frames durably. The caller must hold t.writing.
func (t *tail) append(frames []byte) error {
	if len(frames) == 0 {
		return nil
	}
	t.mu.Lock()
	if t.sizes[t.current] >= tailFileBytes {
		t.current++
	}
	size := t.sizes[t.current]
	t.mu.Unlock()
	if err := t.writeAt(frames, size); err != nil {
		return err
	}
	return t.index(t.current, frames)
}

// writeAt writes to the current file. If it fails, the next attempt overwrites the same bytes.
func (t *tail) writeAt(frames []byte, offset int64) error {
	if err := os.MkdirAll(filepath.Dir(t.prefix), 0o750); err != nil {
		return err
	}
	f, err := os.OpenFile(t.path(t.current), os.O_WRONLY|os.O_CREATE, 0o640)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(frames, offset)
	if err = cmp.Or(err, f.Sync(), f.Close()); err != nil || offset > 0 {
		return err
	}
	return durable.SyncDir(filepath.Dir(t.prefix))
}

// read returns some rows at the start of span, or at its end if backward is set. If the tail lacks the row there, read
// returns no rows and the extent of the gap.
func (t *tail) read(span Span, backward bool) (part Span, rows [][]byte, err error) {
	for {
		r := t.locate(span, backward)
		if r.offsets == nil {
			return r.Span, nil, nil
		}
		b, err := t.readRun(r)
		if err != nil && !isDamage(err) {
			return part, nil, err
		}
		var bad spans
		rows = rows[:0]
		for i := range r.Len() {
			seq, row, _, ok := readRow(b[r.offsets[i]-r.offsets[0]:])
			if rows = append(rows, row); !ok || seq != r.First+i {
				bad.add(Span{r.First + i, r.First + i})
			}
		}
		if len(bad) == 0 {
			return r.Span, rows, nil
		}
		if t.forget(bad, r.file) { // otherwise trim has moved the rows
			t.damaged(t.path(r.file), cmp.Or(err, wire.ErrChecksum))
		}
	}
}

func (t *tail) locate(span Span, backward bool) run {
	t.mu.Lock()
	defer t.mu.Unlock()
	seq := span.end(backward)
	i := t.search(seq)
	if i < len(t.runs) && t.runs[i].First <= seq {
		return t.runs[i].part(span.within(Span{seq - min(seq, tailReadRows-1), seq + tailReadRows - 1}))
	}
	if i < len(t.runs) {
		span.Last = min(span.Last, t.runs[i].First-1)
	}
	if i > 0 {
		span.First = max(span.First, t.runs[i-1].Last+1)
	}
	return run{Span: span}
}

// readRun returns the frames of a run. After an error, the unread bytes are zero.
func (t *tail) readRun(r run) ([]byte, error) {
	b := make([]byte, r.offsets[r.Len()]-r.offsets[0])
	f, err := os.Open(t.path(r.file))
	if err != nil {
		return b, err
	}
	defer f.Close()
	_, err = f.ReadAt(b, r.offsets[0])
	return b, err
}

// isDamage tells a fault of a file from a passing condition such as a lack of file descriptors.
func isDamage(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF) || errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EISDIR)
}

// anyFile makes forget apply to all files.
const anyFile = -1

// forget turns rows of a file into gaps, and reports whether the file had any of them.
func (t *tail) forget(rows spans, file int) (found bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.runs
	t.runs, t.held = nil, nil
	for _, r := range old {
		kept := []Span{r.Span}
		if file == anyFile || r.file == file {
			kept = rows.gaps(r.First, r.Last)
		}
		found = found || len(kept) != 1 || kept[0] != r.Span
		for _, s := range kept {
			t.addRun(r.part(s))
		}
	}
	return found
}

// trim removes the given rows from the disk. It also removes the bytes of damaged rows if their file has been sealed.
func (t *tail) trim(sealed spans) error {
	t.mu.Lock()
	files := slices.Sorted(maps.Keys(t.sizes))
	t.mu.Unlock()
	var err error
	for _, file := range files {
		err = cmp.Or(t.trimFile(file, sealed), err) // on a full disk, the other files can still be deleted
	}
	return err
}

func (t *tail) trimFile(file int, sealed spans) error {
	t.writing.Lock()
	defer t.writing.Unlock()
	t.mu.Lock()
	runs := slices.DeleteFunc(slices.Clone(t.runs), func(r run) bool { return r.file != file })
	t.mu.Unlock()
	var kept []run
	for _, r := range runs {
		for _, s := range sealed.gaps(r.First, r.Last) {
			kept = append(kept, r.part(s))
		}
	}
	if len(runs) > 0 && slices.EqualFunc(runs, kept, func(a, b run) bool { return a.Span == b.Span }) {
		return nil
	}
	t.current++
	if err := t.move(kept); err != nil {
		return fmt.Errorf("copy the unsealed rows of %s: %w", t.path(file), err)
	}
	t.mu.Lock()
	old := slices.DeleteFunc(t.runs, func(r run) bool { return r.file == file })
	t.runs, t.held = nil, nil
	for _, r := range append(old, kept...) {
		t.addRun(r)
	}
	delete(t.sizes, file)
	t.mu.Unlock()
	return os.RemoveAll(t.path(file))
}

// move copies runs to the current file, which must be new, and updates the runs in place.
func (t *tail) move(runs []run) error {
	var frames []byte
	for i, r := range runs {
		b, err := t.readRun(r)
		if err != nil && !isDamage(err) { // the next reader finds the damage
			return err
		}
		runs[i].file, runs[i].offsets = t.current, nil
		for _, offset := range r.offsets {
			runs[i].offsets = append(runs[i].offsets, offset-r.offsets[0]+int64(len(frames)))
		}
		frames = append(frames, b...)
	}
	if len(frames) == 0 {
		return nil
	}
	if err := t.writeAt(frames, 0); err != nil {
		return errors.Join(err, os.RemoveAll(t.path(t.current)))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sizes[t.current] = int64(len(frames))
	return nil
}

func (t *tail) rows() spans {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.held
}

func (t *tail) size() (bytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.sizes {
		bytes += n
	}
	return bytes
}
