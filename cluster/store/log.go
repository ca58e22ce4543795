package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// Log implements raft.LogStore and raft.StableStore. Each change is one write to the newest segment, followed by one
// sync. The named values of the stable store are repeated at the start of each segment, so that an old segment can be
// deleted as soon as its entries are no longer needed.
type Log struct {
	dir  string
	lock *os.File // the directory

	writing sync.Mutex // held for each write until it is synced; guards the fields below
	write   []byte     // write buffer, reused

	mu       sync.RWMutex // guards the fields below; to change them, also hold s.writing
	values   map[string][]byte
	segments []*segment // oldest first
	first    uint64     // index of the first entry
	entries  []place
}

// place is the location of an entry in the segment files.
type place struct {
	in *segment
	span
}

var (
	_ raft.MonotonicLogStore = (*Log)(nil)
	_ raft.LogStore          = (*Log)(nil)
	_ raft.StableStore       = (*Log)(nil)
)

// writeKept is the size of the largest write buffer that is kept for reuse.
const writeKept = 1 << 20

// OpenLog opens or creates the log in a directory, and verifies all its checksums.
func OpenLog(dir string) (*Log, error) {
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return nil, err
	}
	lock, err := lockDir(dir)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", dir, err)
	}
	s := &Log{dir: dir, lock: lock, values: map[string][]byte{}}
	if err := s.load(); err != nil {
		return nil, errors.Join(fmt.Errorf("open log: %w", err), s.release())
	}
	return s, nil
}

// load reads all segments and starts a new segment, so that each segment is written by only one process.
func (s *Log) load() error {
	numbers, err := s.numbers()
	if err != nil {
		return err
	}
	for i, n := range numbers {
		f, err := os.OpenFile(segmentName(s.dir, n), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		g := &segment{file: f, number: n}
		s.segments = append(s.segments, g)
		err = g.load(i == len(numbers)-1, func(b []byte, first uint64, records []span) error {
			return s.replay(g, b, first, records)
		})
		if err != nil {
			return err
		}
	}
	return s.extend(0)
}

// numbers returns the numbers of the existing segments, oldest first.
func (s *Log) numbers() (all []uint64, err error) {
	files, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	for _, f := range files { // sorted: numbers have a fixed width
		number, ok := strings.CutSuffix(f.Name(), segmentSuffix)
		if !ok {
			continue
		}
		n, err := strconv.ParseUint(number, 16, 64)
		if err != nil {
			return nil, fmt.Errorf("%s is not a log file: %w", f.Name(), err)
		}
		if i := len(all); i > 0 && all[i-1]+1 != n {
			return nil, fmt.Errorf("the file before %s is missing: %w", f.Name(), ErrCorrupt)
		}
		all = append(all, n)
	}
	return all, nil
}

// replay applies one stored write to the in-memory index.
func (s *Log) replay(g *segment, b []byte, first uint64, records []span) error {
	if first == 0 {
		for _, r := range records {
			key, value, err := decodeValue(b[r.at : r.at+r.size])
			if err != nil {
				return err
			}
			s.values[key] = slices.Clone(value)
		}
		return nil
	}
	if last := s.last(); last > 0 && first > last+1 {
		return fmt.Errorf("entries %d to %d are missing: %w", last+1, first-1, ErrCorrupt)
	}
	s.accept(g, first, records)
	return nil
}

// accept adds entries to the in-memory index. The argument first is the log index of the first new entry. Any existing
// entries from that log index onwards are discarded.
func (s *Log) accept(g *segment, first uint64, records []span) {
	if first <= s.first || len(s.entries) == 0 {
		s.first, s.entries = first, s.entries[:0]
	}
	s.entries = s.entries[:first-s.first]
	for _, r := range records {
		s.entries = append(s.entries, place{g, r})
	}
}

// last returns the newest index, or 0 if the log is empty.
func (s *Log) last() uint64 {
	if len(s.entries) == 0 {
		return 0
	}
	return s.first + uint64(len(s.entries)) - 1
}

// Close closes the files. It is safe to call it again.
func (s *Log) Close() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.lock == nil {
		return nil
	}
	return errors.Join(s.segments[len(s.segments)-1].finish(), s.release())
}

// release closes the log's segment files and its lock file. It writes nothing more to the newest segment.
func (s *Log) release() error {
	var err error
	for _, g := range s.segments {
		err = errors.Join(err, g.file.Close())
	}
	err = errors.Join(err, s.lock.Close())
	s.lock = nil
	return err
}

// IsMonotonic implements raft.MonotonicLogStore: the log has no gaps.
func (s *Log) IsMonotonic() bool { return true }

// FirstIndex implements raft.LogStore, as do the methods below.
func (s *Log) FirstIndex() (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if len(s.entries) == 0 {
		return 0, nil
	}
	return s.first, nil
}

// LastIndex returns the newest index, 0 if there is none.
func (s *Log) LastIndex() (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.last(), nil
}

// GetLog reads one entry.
func (s *Log) GetLog(i uint64, l *raft.Log) error {
	p, ok := s.find(i)
	if !ok {
		return raft.ErrLogNotFound
	}
	b := make([]byte, recordHead+p.size)
	if _, err := p.in.file.ReadAt(b, int64(p.at)-recordHead); errors.Is(err, fs.ErrClosed) {
		return raft.ErrLogNotFound // the entry was deleted concurrently
	} else if err != nil {
		return fmt.Errorf("log entry %d: %w", i, err)
	}
	body := b[recordHead:]
	if binary.BigEndian.Uint32(b) != recordSum(i, body) {
		return fmt.Errorf("log entry %d: %w", i, ErrCorrupt)
	}
	if err := decodeEntry(i, body, l); err != nil {
		return fmt.Errorf("log entry %d: %w", i, err)
	}
	return nil
}

func (s *Log) find(i uint64) (place, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if len(s.entries) == 0 || i < s.first || i > s.last() {
		return place{}, false
	}
	return s.entries[i-s.first], true
}

// StoreLog appends one entry.
func (s *Log) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries in one write.
func (s *Log) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	first := logs[0].Index
	if last := s.last(); last > 0 && first > last+1 {
		return fmt.Errorf("log entry %d cannot follow %d", first, last)
	}
	records := make([]span, len(logs))
	b := beginWrite(s.write, first)
	for i, l := range logs {
		var at int
		b, at = beginRecord(b)
		b = appendEntry(b, l)
		endRecord(b, at, first+uint64(i))
		records[i] = span{uint32(at + recordHead), uint32(len(b) - at - recordHead)}
	}
	return s.commit(b, func(g *segment, at int64) {
		for i := range records {
			records[i].at += uint32(at)
		}
		s.accept(g, first, records)
	})
}

// DeleteRange removes the newest or the oldest entries of the log. Old entries are deleted from the disk only in whole
// files, so a removed entry reappears after a restart if its file still holds other entries.
func (s *Log) DeleteRange(low, high uint64) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	low = max(low, s.first)
	switch last := s.last(); {
	case last == 0 || low > min(high, last):
		return nil
	case high >= last:
		if low == s.first {
			low = 1 // also covers entries that were removed earlier but are still in the file
		}
		if err := s.commit(beginWrite(s.write, low), func(g *segment, _ int64) { s.accept(g, low, nil) }); err != nil {
			return err
		}
	case low > s.first:
		return fmt.Errorf("entries %d to %d are in the middle of the log", low, high)
	default:
		s.mu.Lock()
		s.entries = slices.Clone(s.entries[high+1-s.first:])
		s.first = high + 1
		s.mu.Unlock()
	}
	return s.shrink()
}

// Set implements raft.StableStore, as do the methods below.
func (s *Log) Set(key, value []byte) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	b := appendValue(beginWrite(s.write, 0), 0, string(key), value)
	return s.commit(b, func(*segment, int64) { s.values[string(key)] = slices.Clone(value) })
}

// Get returns an empty value for a missing key.
func (s *Log) Get(key []byte) ([]byte, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Clone(s.values[string(key)]), nil
}

// SetUint64 stores a number.
func (s *Log) SetUint64(key []byte, v uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, v))
}

// GetUint64 returns 0 for a missing key.
func (s *Log) GetUint64(key []byte) (uint64, error) {
	b, err := s.Get(key)
	if err != nil || len(b) == 0 {
		return 0, err
	}
	if len(b) != 8 {
		return 0, fmt.Errorf("value %q has %d bytes: %w", key, len(b), ErrCorrupt)
	}
	return binary.BigEndian.Uint64(b), nil
}

// commit writes a buffer to the newest segment and syncs it. It then calls done to update the in-memory index. The
// caller must hold s.writing.
func (s *Log) commit(write []byte, done func(g *segment, at int64)) error {
	write = endWrite(write)
	if cap(write) <= writeKept {
		s.write = write
	}
	g := s.segments[len(s.segments)-1]
	if g.end+int64(len(write)) > g.size {
		if err := s.extend(len(write)); err != nil {
			return err
		}
		g = s.segments[len(s.segments)-1]
	}
	at := g.end
	if err := g.put(write); err != nil {
		g.size = g.end // the next write begins another segment
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	done(g, at)
	return nil
}

// extend finishes the newest segment and starts a new segment, which begins with a copy of all stable-store values.
func (s *Log) extend(need int) error {
	number := uint64(1)
	if n := len(s.segments); n > 0 {
		if err := s.segments[n-1].finish(); err != nil {
			return err
		}
		number = s.segments[n-1].number + 1
	}
	values := beginWrite(nil, 0)
	keys := make([]string, 0, len(s.values))
	for key := range s.values {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	for i, key := range keys {
		values = appendValue(values, uint64(i), key, s.values[key])
	}
	values = endWrite(values)
	g, err := createSegment(s.dir, number, len(values)+need)
	if err != nil {
		return err
	}
	if err := errors.Join(g.put(values), g.file.Sync(), s.lock.Sync()); err != nil {
		return errors.Join(err, g.file.Close(), os.Remove(g.file.Name()))
	}
	s.mu.Lock()
	s.segments = append(s.segments, g)
	s.mu.Unlock()
	return s.shrink()
}

// shrink deletes the leading log segments that no longer hold any needed entries. It always keeps the newest segment.
func (s *Log) shrink() error {
	keep := s.segments[len(s.segments)-1]
	if len(s.entries) > 0 {
		keep = s.entries[0].in
	}
	n := slices.Index(s.segments, keep)
	gone := s.segments[:n]
	s.mu.Lock()
	s.segments = slices.Clone(s.segments[n:])
	s.mu.Unlock()
	for _, g := range gone {
		if err := errors.Join(os.Remove(g.file.Name()), g.file.Close()); err != nil {
			return err
		}
	}
	return nil
}

// lockDir locks a directory against other processes until the returned file is closed.
func lockDir(dir string) (*os.File, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	for begun := time.Now(); ; time.Sleep(openTimeout / 20) {
		if err = tryLock(f); err == nil {
			return f, nil
		}
		if !errors.Is(err, ErrInUse) || time.Since(begun) > openTimeout {
			return nil, errors.Join(err, f.Close())
		}
	}
}

func tryLock(f *os.File) error {
	err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrInUse
	}
	return err
}

// syncDir syncs a directory, so that the names of its files survive a power cut.
func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
