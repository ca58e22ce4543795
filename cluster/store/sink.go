package store

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
)

// syncBytes is how much of a snapshot is written between two syncs. One sync at the end would occupy the disk for
// tenths of a second, and every commit would wait behind it.
const syncBytes = 2 << 20

// sink writes a snapshot. When Close returns, the snapshot is complete and synced.
type sink struct {
	of    *snapshots
	meta  snapshotMeta
	dir   string // temporary directory, renamed by Close
	state *os.File
	sum   hash.Hash64
	out   *bufio.Writer // writes to both the state file and the checksum
	over  bool
}

// Create implements raft.SnapshotStore.
func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64,
	configuration raft.Configuration, configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	if version != raft.SnapshotVersionMax {
		return nil, fmt.Errorf("create snapshot: version %d is unknown", version)
	}
	k := &sink{of: s, sum: crc64.New(ecma())}
	k.meta.SnapshotMeta = raft.SnapshotMeta{Version: version, ID: snapshotName(term, index, s.nextStamp()),
		Index: index, Term: term, Configuration: configuration, ConfigurationIndex: configurationIndex}
	k.dir = filepath.Join(s.dir, k.meta.ID+unfinished)
	if err := os.Mkdir(k.dir, 0o700); err != nil {
		return nil, fmt.Errorf("create snapshot: %w", err)
	}
	var err error
	if k.state, err = os.OpenFile(filepath.Join(k.dir, fileState), os.O_CREATE|os.O_EXCL|os.O_WRONLY, fileMode); err != nil {
		return nil, errors.Join(fmt.Errorf("create snapshot: %w", err), os.RemoveAll(k.dir))
	}
	k.out = bufio.NewWriterSize(io.MultiWriter(k.state, k.sum), 64<<10)
	return k, nil
}

// nextStamp returns the time for the name of a new snapshot. It never repeats, because a restore writes two snapshots with
// one index in quick succession.
func (s *snapshots) nextStamp() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stamp = max(s.stamp+1, time.Now().UnixMilli())
	return s.stamp
}

// ID returns the snapshot's ID. This method and the methods below implement raft.SnapshotSink.
func (k *sink) ID() string { return k.meta.ID }

// Write appends data to the snapshot.
func (k *sink) Write(b []byte) (int, error) {
	n, err := k.out.Write(b)
	before := k.meta.Size
	if k.meta.Size += int64(n); err == nil && k.meta.Size/syncBytes > before/syncBytes {
		err = k.state.Sync()
	}
	return n, err
}

// ReadBack writes the state to the disk and opens the file, so that the caller can verify it before Close.
func (k *sink) ReadBack() (io.ReadCloser, error) {
	if err := errors.Join(k.out.Flush(), k.state.Sync()); err != nil {
		return nil, err
	}
	return os.Open(k.state.Name())
}

// Cancel discards the snapshot.
func (k *sink) Cancel() error {
	if k.over {
		return nil
	}
	k.over = true
	return errors.Join(k.state.Close(), os.RemoveAll(k.dir))
}

// Close finishes the snapshot.
func (k *sink) Close() error {
	if k.over {
		return nil
	}
	k.over = true
	err := errors.Join(k.out.Flush(), k.state.Sync(), k.state.Close())
	if err == nil {
		err = k.writeMeta()
	}
	if err == nil {
		err = syncDir(k.dir)
	}
	if err == nil {
		err = os.Rename(k.dir, filepath.Join(k.of.dir, k.meta.ID))
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write snapshot: %w", err), os.RemoveAll(k.dir))
	}
	if err := syncDir(k.of.dir); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	return k.of.reap()
}

func (k *sink) writeMeta() error {
	k.meta.CRC = k.sum.Sum(nil)
	text, err := json.Marshal(k.meta)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(k.dir, fileMeta), os.O_CREATE|os.O_EXCL|os.O_WRONLY, fileMode)
	if err != nil {
		return err
	}
	_, err = f.Write(sealMeta(text))
	return errors.Join(err, f.Sync(), f.Close())
}
