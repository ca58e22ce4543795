package store

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"tandem/cluster"

	"github.com/hashicorp/raft"
)

// snapshotsKept is the number of snapshots kept on the disk: the newest, and a fallback in case the newest is damaged.
const snapshotsKept = 2

// File names in a snapshot's directory. They are the same as in Raft's own file store, so that each store can read the
// other's snapshots.
const (
	fileMeta   = "meta.json"
	fileState  = "state.bin"
	unfinished = ".tmp" // suffix of a snapshot directory that is still being written
)

// Snapshots opens the snapshot store in dir/snapshots. The store verifies every byte before Raft reads it. It replaces
// the Raft library's file store, which does not verify meta.json. One wrong bit in that file could change an index or a
// voter, or cause all snapshots to be deleted.
//
// List includes a damaged snapshot until an attempt to open it has returned [ErrCorrupt]. Its term and index are taken
// from its directory's name. After that error, Raft falls back to the previous snapshot. If no readable snapshot is
// left, List fails too, so that a node does not mistake the loss of its data for a fresh start.
func Snapshots(dir string) (raft.SnapshotStore, error) {
	s := &snapshots{dir: filepath.Join(dir, "snapshots"), damaged: map[string]bool{}}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	left, err := filepath.Glob(filepath.Join(s.dir, "*"+unfinished))
	for _, name := range left { // left by a process that ended while writing
		err = errors.Join(err, os.RemoveAll(name))
	}
	if err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	return s, nil
}

// snapshots implements raft.SnapshotStore, with one directory per snapshot.
type snapshots struct {
	dir string

	mu      sync.Mutex      // guards the fields below
	stamp   int64           // the time in the name of the newest snapshot of this process, in milliseconds
	damaged map[string]bool // IDs of the snapshots that failed to open
}

// snapshotMeta is the content of meta.json.
type snapshotMeta struct {
	raft.SnapshotMeta
	CRC []byte // checksum of the state file
}

// List implements raft.SnapshotStore. It returns the newest snapshot first.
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
		} else if !cluster.Damaged(err) {
			return nil, fmt.Errorf("list snapshots: %w", err)
		}
		found = append(found, named)
	}
	slices.SortFunc(found, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
	})
	return found, nil
}

// byName parses a snapshot's name, which has the form term-index-milliseconds.
func byName(name string) (*raft.SnapshotMeta, bool) {
	m := &raft.SnapshotMeta{ID: name, Version: raft.SnapshotVersionMax}
	var at int64
	_, err := fmt.Sscanf(name, "%d-%d-%d", &m.Term, &m.Index, &at)
	return m, err == nil && snapshotName(m.Term, m.Index, at) == name
}

func snapshotName(term, index uint64, at int64) string {
	return fmt.Sprintf("%d-%d-%d", term, index, at)
}

// meta reads and verifies meta.json. The file has one line of JSON and a second line with its checksum. Raft's own file
// store ignores the second line, and does not write it.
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
		return m, fmt.Errorf("%s: %w: it belongs to snapshot %q", fileMeta, ErrCorrupt, m.ID)
	}
	return m, nil
}

// sealMeta returns the JSON line followed by a line with its checksum.
func sealMeta(text []byte) []byte {
	return fmt.Appendf(nil, "%s\n%016x\n", text, crc64.Checksum(text, ecma()))
}

// ecma returns the CRC-64 table that Raft's own file store uses. The standard library caches the table.
func ecma() *crc64.Table { return crc64.MakeTable(crc64.ECMA) }

// Open implements raft.SnapshotStore. It reads and verifies the whole state before it returns a reader.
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

// failed records that a snapshot cannot be read.
func (s *snapshots) failed(id string, err error) error {
	if cluster.Damaged(err) {
		s.mu.Lock()
		s.damaged[id] = true
		s.mu.Unlock()
	}
	return fmt.Errorf("snapshot %s: %w", id, err)
}

// reap keeps the newest snapshotsKept readable snapshots, and deletes all older and all damaged snapshots. It is called
// after a new snapshot has been written.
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
		if _, bad := s.meta(m.ID); bad != nil && !cluster.Damaged(bad) {
			return fmt.Errorf("snapshot %s: %w", m.ID, bad)
		} else if bad == nil && !damaged && kept < snapshotsKept {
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
