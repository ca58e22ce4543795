package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// ErrBadSnapshot means that the newest snapshot could not be restored.
var ErrBadSnapshot = errors.New("the new snapshot cannot be restored")

// ErrCorrupt is the error that a store wraps when its data on the disk is damaged.
var ErrCorrupt = errors.New("checksum mismatch")

// Damaged reports whether err is a defect of stored data, rather than a problem of the process such as a lack of file
// descriptors.
func Damaged(err error) bool {
	return errors.Is(err, ErrCorrupt) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO)
}

// draft is a snapshot that is still being written, and whose content can be read back before Close completes it. Every
// sink that [Config.Snapshots] creates must implement this interface.
type draft interface {
	raft.SnapshotSink
	// ReadBack returns a reader for the data written so far, in its stored form.
	ReadBack() (io.ReadCloser, error)
}

// verifier is a snapshot store that accepts only snapshots that the state machine can restore. It checks both the
// node's own snapshots and snapshots sent by the leader. It rejects a bad snapshot by returning an error from the
// snapshot's Close method. Raft then keeps its older snapshots and its log.
type verifier struct {
	raft.SnapshotStore
	machine  Machine
	wanted   chan struct{} // capacity 1; signals that a new snapshot is needed
	failures atomic.Uint64
	last     atomic.Pointer[error] // the result of the latest verification
	changes  atomic.Uint64         // counts the events that may have changed the list of snapshots
	listed   atomic.Pointer[listing]
}

// listing caches the log index and the size of the newest snapshot, together with the value of verifier.changes at the
// time of caching. The cache is stale once that counter has changed.
type listing struct{ changes, index, bytes uint64 }

// newest describes the newest snapshot. The index is 0 if there is none. It reads the disk only after a change.
func (v *verifier) newest() listing {
	now := listing{changes: v.changes.Load()}
	if l := v.listed.Load(); l != nil && l.changes == now.changes {
		return *l
	}
	list, err := v.List()
	if err != nil {
		return now
	}
	if len(list) > 0 {
		now.index, now.bytes = list[0].Index, uint64(list[0].Size)
	}
	v.listed.Store(&now)
	return now
}

// Create implements raft.SnapshotStore.
func (v *verifier) Create(version raft.SnapshotVersion, index, term uint64,
	members raft.Configuration, membersIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := v.SnapshotStore.Create(version, index, term, members, membersIndex, trans)
	if err != nil {
		return nil, err
	}
	d, ok := sink.(draft)
	if !ok {
		return nil, errors.Join(fmt.Errorf("snapshot sink %T cannot be read back", sink), sink.Cancel())
	}
	return &verifiedSink{draft: d, store: v}, nil
}

// Open implements raft.SnapshotStore. If the snapshot was damaged on the disk after it was verified, Open records the
// error as a failed verification. The error is reported until the next good snapshot is written.
func (v *verifier) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, in, err := v.SnapshotStore.Open(id)
	if Damaged(err) {
		v.changes.Add(1)
		v.fail(err)
		v.want()
	}
	return meta, in, err
}

// fail records why the latest snapshot is unusable.
func (v *verifier) fail(err error) {
	v.failures.Add(1)
	v.last.Store(new(fmt.Errorf("%w: %w", ErrBadSnapshot, err)))
}

// want asks for a new snapshot as soon as possible.
func (v *verifier) want() {
	select {
	case v.wanted <- struct{}{}:
	default:
	}
}

// renewSnapshots takes the snapshots that cannot wait for the schedule, until ctx ends. Without a readable snapshot,
// a leader cannot bring a new follower up to date, and no node can restart by itself.
func (c *Cluster) renewSnapshots(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.snapshots.wanted:
		}
		for pause := time.Second; ; pause = min(2*pause, snapshotCheck) {
			if _, err := c.urgentSnapshot(ctx); err == nil {
				break
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			}
		}
	}
}

// urgentSnapshot takes a snapshot at full speed and waits for it. It also speeds up a snapshot that is in progress.
func (c *Cluster) urgentSnapshot(ctx context.Context) (raft.SnapshotFuture, error) {
	defer c.cfg.Hurry()()
	f := c.raft.Snapshot()
	return f, c.wait(ctx, f)
}

// err returns why the latest snapshot is unusable, or nil if it is good.
func (v *verifier) err() error {
	if err := v.last.Load(); err != nil {
		return *err
	}
	return nil
}

// verifiedSink is a snapshot sink that verifies the snapshot when it is closed.
type verifiedSink struct {
	draft
	store  *verifier
	source *snapshot // the snapshot that was written to the sink; nil if it comes from another node
}

// Close verifies the snapshot. It keeps a good snapshot and discards a bad one.
func (s *verifiedSink) Close() error {
	in, err := s.ReadBack()
	if err != nil {
		return errors.Join(fmt.Errorf("read the snapshot back: %w", err), s.Cancel())
	}
	defer in.Close()
	if err = s.verify(in); err != nil {
		err = fmt.Errorf("%w: %w", ErrBadSnapshot, err)
		s.store.failures.Add(1)
	}
	s.store.last.Store(&err)
	if err != nil {
		return errors.Join(err, s.Cancel())
	}
	defer s.store.changes.Add(1)
	return s.draft.Close()
}

func (s *verifiedSink) verify(in io.Reader) error {
	head, err := ReadBackup(in)
	if err != nil {
		return err
	}
	hash, err := s.store.machine.Verify(in)
	switch {
	case err != nil || s.source == nil:
		return err
	case head != s.source.head:
		return fmt.Errorf("its head reads %+v, but %+v was written", head, s.source.head)
	case hash != s.source.view.Hash():
		return fmt.Errorf("it restores to hash %x, but the state has hash %x", hash, s.source.view.Hash())
	}
	return nil
}
