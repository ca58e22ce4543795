package store

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/hashicorp/raft"
)

// snapshotsKept is how many snapshots stay on the disk: the newest, and one to
// fall back to when that is damaged.
const snapshotsKept = 2

// Names in a snapshot's directory, as raft's own file store has them: each can
// read what the other has written.
const (
	fileMeta   = "meta.json"
	fileState  = "state.bin"
	unfinished = ".tmp" // ends the name of a directory that is being written
)

// Snapshots opens the snapshot store, dir/snapshots. No byte of it reaches raft
// unchecked: raft's own store believes what meta.json says, and one wrong bit
// there moves an index, changes a vote, or has it delete all snapshots.
//
// A damaged snapshot is listed, under what its directory's name says, until
// somebody has tried to open it and got [ErrCorrupt]; then raft goes on with the
// one before. If none is left that can be read, List fails as well: a node must
// not take its own loss for a fresh start.
func Snapshots(dir string) (raft.SnapshotStore, error) {
	s := &snapshots{dir: filepath.Join(dir, "snapshots"), damaged: map[string]bool{}}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	left, err := filepath.Glob(filepath.Join(s.dir, "*"+unfinished))
	for _, name := range left { // by an incarnation that ended while it wrote
		err = errors.Join(err, os.RemoveAll(name))
	}
	if err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	return s, nil
}

// snapshots implements raft.SnapshotStore on a directory for each snapshot.
type snapshots struct {
	dir string

	mu      sync.Mutex      // guards damaged
	damaged map[string]bool // those that somebody has failed to open
}

// snapshotMeta is what meta.json holds.
type snapshotMeta struct {
	raft.SnapshotMeta
	CRC []byte // of the state
}

// List implements raft.SnapshotStore: the newest comes first.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	found, err := s.found()
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []*raft.SnapshotMeta
	for _, m := range found {
		if !s.damaged[m.ID] {
			list = append(list, m)
		}
	}
	if len(list) == 0 && len(found) > 0 {
		return nil, fmt.Errorf("all snapshots in %s: %w", s.dir, ErrCorrupt)
	}
	return list[:min(len(list), snapshotsKept)], nil
}

// found returns all finished snapshots, whether they can be read or not.
func (s *snapshots) found() ([]*raft.SnapshotMeta, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	var found []*raft.SnapshotMeta
	for _, e := range entries {
		named, ok := byName(e.Name())
		if !ok || !e.IsDir() {
			continue
		}
		m, err := s.meta(e.Name())
		if err == nil {
			named = &m.SnapshotMeta
		} else if !isDamage(err) {
			return nil, fmt.Errorf("list snapshots: %w", err)
		}
		found = append(found, named)
	}
	slices.SortFunc(found, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
	})
	return found, nil
}

// byName is what the name of a snapshot tells: term, index, milliseconds.
func byName(name string) (*raft.SnapshotMeta, bool) {
	m := &raft.SnapshotMeta{ID: name, Version: raft.SnapshotVersionMax}
	var at int64
	_, err := fmt.Sscanf(name, "%d-%d-%d", &m.Term, &m.Index, &at)
	return m, err == nil && snapshotName(m.Term, m.Index, at) == name
}

func snapshotName(term, index uint64, at int64) string {
	return fmt.Sprintf("%d-%d-%d", term, index, at)
}

// meta reads and checks meta.json: one line of JSON, and behind it a line with its
// checksum, which raft's own store does not look at. What that one has written has
// no second line.
func (s *snapshots) meta(id string) (m snapshotMeta, err error) {
	b, err := os.ReadFile(filepath.Join(s.dir, id, fileMeta))
	if err != nil {
		return m, err
	}
	text, rest, _ := bytes.Cut(b, []byte("\n"))
	if len(rest) > 0 && !bytes.Equal(b, sealMeta(text)) {
		return m, fmt.Errorf("%s: %w", fileMeta, ErrCorrupt)
	}
	named, _ := byName(id)
	if err := json.Unmarshal(text, &m); err != nil {
		return m, fmt.Errorf("%s: %w: %w", fileMeta, ErrCorrupt, err)
	}
	if m.ID != id || m.Term != named.Term || m.Index != named.Index || m.Version != named.Version {
		return m, fmt.Errorf("%s: %w: it is of snapshot %q", fileMeta, ErrCorrupt, m.ID)
	}
	return m, nil
}

// sealMeta adds the checksum's line to that of the JSON.
func sealMeta(text []byte) []byte {
	return fmt.Appendf(nil, "%s\n%016x\n", text, crc64.Checksum(text, ecma()))
}

// ecma is the polynomial that raft's own store uses. The library keeps the table.
func ecma() *crc64.Table { return crc64.MakeTable(crc64.ECMA) }

// Open implements raft.SnapshotStore. All of the state is read and checked before
// the first byte of it is given out.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m, err := s.meta(id)
	if err != nil {
		return nil, nil, s.failed(id, err)
	}
	f, err := os.Open(filepath.Join(s.dir, id, fileState))
	if err != nil {
		return nil, nil, s.failed(id, err)
	}
	sum := crc64.New(ecma())
	n, err := io.Copy(sum, f)
	if err == nil && (n != m.Size || !bytes.Equal(sum.Sum(nil), m.CRC)) {
		err = fmt.Errorf("%s: %w", fileState, ErrCorrupt)
	}
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, nil, errors.Join(s.failed(id, err), f.Close())
	}
	return &m.SnapshotMeta, f, nil
}

// failed notes a snapshot that cannot be read.
func (s *snapshots) failed(id string, err error) error {
	if isDamage(err) {
		s.mu.Lock()
		s.damaged[id] = true
		s.mu.Unlock()
	}
	return fmt.Errorf("snapshot %s: %w", id, err)
}

// isDamage tells what is wrong with a snapshot from what is wrong with the process,
// which may have no descriptor left.
func isDamage(err error) bool {
	return errors.Is(err, ErrCorrupt) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO)
}

// reap deletes what is older than the newest snapshots that can be read, and
// whatever is damaged: there is something better now.
func (s *snapshots) reap() error {
	found, err := s.found()
	if err != nil {
		return err
	}
	kept := 0
	for _, m := range found {
		s.mu.Lock()
		damaged := s.damaged[m.ID]
		s.mu.Unlock()
		if _, bad := s.meta(m.ID); bad == nil && !damaged && kept < snapshotsKept {
			kept++
			continue
		}
		if err := os.RemoveAll(filepath.Join(s.dir, m.ID)); err != nil {
			return fmt.Errorf("delete snapshot: %w", err)
		}
	}
	return nil
}

// Clear deletes all snapshots.
func (s *snapshots) Clear() error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return fmt.Errorf("clear snapshots: %w", err)
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(s.dir, e.Name())); err != nil {
			return fmt.Errorf("clear snapshots: %w", err)
		}
	}
	return syncDir(s.dir)
}
