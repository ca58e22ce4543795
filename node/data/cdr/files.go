package cdr

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"tandem/fsm/history"
	"tandem/node/data/filecopy"
	"tandem/node/host/durable"
)

// The folders of the store. The segments of the catalogue are in the folders that are named after their streams, where
// other programs may read them.
const (
	dirTail     = "tail"
	dirDrafts   = "drafts" // segments that the catalogue does not name yet
	dirIndex    = "index"
	dirPartial  = "partial"  // files that are being written
	dirSalvaged = "salvaged" // what is left of abandoned segments; only an operator reads or deletes these files
	dirDamaged  = "damaged"  // damaged segments, until a good copy has arrived
)

// ErrWrongHash means that a file is not the segment that the catalogue describes.
var ErrWrongHash = filecopy.ErrWrongHash

// fileID identifies a revision of a segment. It is the name of the file, so that a start needs to open no segment.
type fileID struct {
	stream   history.Stream
	rows     Span
	revision uint32
	sum      [32]byte
}

const fileName = "%d-%012d-%012d-%d-%x.parquet"

func idOf(g *history.Segment) fileID { return fileID{g.Stream, SpanOf(g), g.Revision, g.Sum} }

func (id fileID) String() string {
	return fmt.Sprintf(fileName, uint8(id.stream), id.rows.First, id.rows.Last, id.revision, id.sum)
}

func parseID(name string) (id fileID, ok bool) {
	var sum []byte
	_, err := fmt.Sscanf(name, fileName, (*uint8)(&id.stream), &id.rows.First, &id.rows.Last, &id.revision, &sum)
	copy(id.sum[:], sum)
	return id, err == nil && id.stream < history.Streams && id.rows.First > 0 && id.rows.First <= id.rows.Last && id.String() == name
}

// localFile describes what this node has of a segment.
type localFile struct {
	dir        string // where the file is; empty if only its index is here
	bytes      int64
	indexBytes int64 // 0: there is no index
	checked    stamp // the state of the file when its hash was last found correct
	used       time.Time
}

func (f localFile) usable() bool { return f.dir != "" && f.dir != dirDamaged }

// files tracks the segment files on this node's disk.
type files struct {
	moving sync.RWMutex // held to rename or delete a file, and shared to open one

	mu      sync.Mutex // guards the fields below
	all     map[fileID]localFile
	version uint64 // rises when a file appears, moves or disappears
}

func (f *files) get(id fileID) localFile {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.all[id]
}

func (f *files) update(id fileID, change func(*localFile)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	old := f.all[id]
	next := old
	if change(&next); next.dir != old.dir || next.indexBytes != old.indexBytes {
		f.version++
	}
	if f.all[id] = next; next.dir == "" && next.indexBytes == 0 {
		delete(f.all, id)
	}
}

// sorted lists the files by their first row, and then by revision.
func (f *files) sorted() []fileID {
	f.mu.Lock()
	ids := slices.Collect(maps.Keys(f.all))
	f.mu.Unlock()
	slices.SortFunc(ids, func(a, b fileID) int {
		return cmp.Or(cmp.Compare(a.rows.First, b.rows.First), cmp.Compare(a.revision, b.revision))
	})
	return ids
}

func (s *Store) path(dir string, id fileID) string {
	if dir == dirIndex {
		return filepath.Join(s.dir, dir, id.String()+indexSuffix)
	}
	return filepath.Join(s.dir, dir, id.String())
}

const indexSuffix = ".index"

// listFiles finds the segments on the disk, and returns a catalogue of them for use until [Store.Follow] is called.
func (s *Store) listFiles() (*history.Catalogue, error) {
	s.files.all = map[fileID]localFile{}
	for _, dir := range []string{dirIndex, dirDamaged, dirDrafts, history.CDRs.String(), history.Transfers.String(), history.Audit.String()} {
		entries, err := os.ReadDir(filepath.Join(s.dir, dir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			id, ok := parseID(strings.TrimSuffix(e.Name(), indexSuffix))
			if info, err := e.Info(); ok && err == nil && dir == dirIndex {
				s.files.update(id, func(f *localFile) { f.indexBytes = info.Size() })
			} else if ok && err == nil {
				s.files.update(id, func(f *localFile) { f.dir, f.bytes = dir, info.Size() })
			}
		}
	}
	c := new(history.Catalogue)
	for _, id := range s.files.sorted() {
		if f := s.files.get(id); f.dir == id.stream.String() && id.rows.First > c.Sealed(id.stream) {
			c.Segments[id.stream] = append(c.Segments[id.stream], &history.Segment{
				Stream: id.stream, First: id.rows.First, Last: id.rows.Last, To: math.MaxInt64, Revision: id.revision, Sum: id.sum, Bytes: f.bytes,
			})
		}
	}
	return c, nil
}

// Has reports whether this node has a segment's file.
func (s *Store) Has(g *history.Segment) bool { return s.files.get(idOf(g)).usable() }

// OpenEarlier opens the newest earlier revision of a segment on this node, or returns [fs.ErrNotExist].
func (s *Store) OpenEarlier(g *history.Segment) (*os.File, error) {
	for _, id := range slices.Backward(s.files.sorted()) {
		if id.stream != g.Stream || id.rows != SpanOf(g) || id.revision >= g.Revision {
			continue
		}
		earlier := *g
		earlier.Revision, earlier.Sum = id.revision, id.sum
		if f, err := s.OpenLocal(&earlier); !errors.Is(err, ErrMissing) {
			return f, err
		}
	}
	return nil, fs.ErrNotExist
}

// InTail reports whether the tail still has all rows of a segment, and no edit has changed them since.
func (s *Store) InTail(g *history.Segment) bool {
	return g.Revision == 0 && s.HasUnedited(g)
}

// HasUnedited reports whether the tail still has all rows of a segment, as they were before any edit.
func (s *Store) HasUnedited(g *history.Segment) bool {
	return s.tails[g.Stream].rows().covers(SpanOf(g))
}

// Install copies a segment's file to this node and makes it durable. Catch-up, repair and restore all end here. It
// returns [ErrWrongHash] and stores nothing if the content is not that segment.
func (s *Store) Install(g *history.Segment, content io.Reader) error {
	got := *g
	return s.create(&got, filecopy.From(content, g.Bytes), &g.Sum)
}

// create writes a draft, and sets the size and the hash of g. If want is not nil, the file must have that hash.
func (s *Store) create(g *history.Segment, write func(io.Writer) error, want *[32]byte) error {
	return s.withPartial(func(f *os.File) (err error) {
		if g.Bytes, g.Sum, err = filecopy.Write(f, write, want); err != nil {
			return err
		}
		s.files.moving.Lock()
		defer s.files.moving.Unlock()
		id, dir := idOf(g), dirDrafts
		if old := s.files.get(id); old.usable() {
			dir = old.dir
		}
		if err := s.rename(f.Name(), dir, id); err != nil {
			return err
		}
		checked := stampOf(f.Stat())
		s.files.update(id, func(f *localFile) { f.dir, f.bytes, f.used, f.checked = dir, g.Bytes, time.Now(), checked })
		return os.RemoveAll(s.path(dirDamaged, id))
	})
}

// withPartial calls use with a new file, and deletes the file unless use has renamed it.
func (s *Store) withPartial(use func(*os.File) error) error {
	return filecopy.WithPartial(filepath.Join(s.dir, dirPartial), use)
}

// rename moves a file durably into one of the store's folders.
func (s *Store) rename(from, dir string, id fileID) error {
	to := s.path(dir, id)
	return cmp.Or(os.MkdirAll(filepath.Dir(to), 0o750), os.Rename(from, to), durable.SyncDir(filepath.Dir(to)), durable.SyncDir(s.dir))
}

// OpenLocal opens this node's copy of a segment. It checks the file's hash if the file has changed since the last
// check. The error wraps [ErrMissing] if the node has no intact copy.
func (s *Store) OpenLocal(g *history.Segment) (*os.File, error) {
	id := idOf(g)
	s.files.moving.RLock()
	local := s.files.get(id)
	f, err := (*os.File)(nil), ErrMissing
	if local.usable() {
		f, err = os.Open(s.path(local.dir, id))
	}
	s.files.moving.RUnlock()
	if err == nil {
		if local.checked, err = checkHash(f, g.Sum, local.checked); err == nil {
			s.files.update(id, func(f *localFile) { f.checked, f.used = local.checked, time.Now() })
			return f, nil
		}
		f.Close()
	}
	if errors.Is(err, ErrWrongHash) || isDamage(err) {
		s.reportDamage(g.Name(), errors.Join(err, s.relocate(id, dirDamaged)))
		err = ErrMissing
	}
	return nil, fmt.Errorf("%s: %w", g.Name(), err)
}

// stamp differs after any change to a file. Unlike the modification time, the change time cannot be set.
type stamp struct {
	changed syscall.Timespec
	size    int64
}

func stampOf(info fs.FileInfo, err error) stamp {
	if err != nil {
		return stamp{}
	}
	return stamp{info.Sys().(*syscall.Stat_t).Ctim, info.Size()}
}

// checkHash hashes a file unless it still has the given stamp. It returns the file's stamp.
func checkHash(f *os.File, want [32]byte, checked stamp) (stamp, error) {
	info, err := f.Stat()
	if err != nil || stampOf(info, nil) == checked {
		return checked, err
	}
	hash := sha256.New()
	_, err = io.Copy(hash, io.NewSectionReader(f, 0, info.Size()))
	if err == nil && [32]byte(hash.Sum(nil)) != want {
		err = ErrWrongHash
	}
	return stampOf(info, nil), err
}

// OpenSegment is like [Store.OpenLocal], but fetches the file first if this node has no intact copy.
func (s *Store) OpenSegment(ctx context.Context, g *history.Segment) (*os.File, error) {
	f, err := s.OpenLocal(g)
	if !errors.Is(err, ErrMissing) || s.Fetch == nil {
		return f, err
	}
	if failed := s.Fetch(ctx, g); failed != nil {
		return nil, cmp.Or(ctx.Err(), fmt.Errorf("%w: %v", err, failed))
	}
	return s.OpenLocal(g)
}

// Scrub reads a segment's file and checks its hash. A damaged file is set aside, and then counts as missing.
func (s *Store) Scrub(g *history.Segment) error {
	var used time.Time
	s.files.update(idOf(g), func(f *localFile) { f.checked, used = stamp{}, f.used })
	f, err := s.OpenLocal(g)
	if err != nil {
		return err
	}
	s.files.update(idOf(g), func(f *localFile) { f.used = used })
	return f.Close()
}

// relocate moves a segment's file to another folder, or deletes it if dir is empty.
func (s *Store) relocate(id fileID, dir string) (err error) {
	s.files.moving.Lock()
	defer s.files.moving.Unlock()
	switch from := s.files.get(id).dir; {
	case from == "" || from == dirDamaged && dir != "":
		return nil
	case dir == "":
		for _, from := range []string{from, dirDrafts, dirDamaged} { // an operator may have added a second copy
			err = errors.Join(err, os.RemoveAll(s.path(from, id)))
		}
	default:
		unchanged := stampOf(os.Stat(s.path(from, id))) == s.files.get(id).checked
		if err = s.rename(s.path(from, id), dir, id); unchanged { // renaming changes the stamp, but not the content
			checked := stampOf(os.Stat(s.path(dir, id)))
			s.files.update(id, func(f *localFile) { f.checked = checked })
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		dir, err = "", nil
	}
	if err == nil || dir == dirDamaged {
		s.files.update(id, func(f *localFile) { f.dir = dir })
	}
	return err
}

// Evict deletes this node's copy of a segment and keeps its index. The caller must know that another copy exists.
func (s *Store) Evict(g *history.Segment) error { return s.relocate(idOf(g), "") }

// Cached returns the segments on this node that are also in the history bucket, least recently used first.
func (s *Store) Cached() []*history.Segment {
	list := slices.DeleteFunc(s.Catalogue().All(), func(g *history.Segment) bool { return !g.InBucket() || !s.Has(g) })
	s.files.mu.Lock()
	defer s.files.mu.Unlock()
	slices.SortStableFunc(list, func(a, b *history.Segment) int {
		return cmp.Or(s.files.all[idOf(a)].used.Compare(s.files.all[idOf(b)].used), cmp.Compare(a.Booked, b.Booked))
	})
	return list
}
