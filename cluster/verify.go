package cluster

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// ErrBadSnapshot means that the newest snapshot could not be restored.
var ErrBadSnapshot = errors.New("the new snapshot cannot be restored")

// ErrCorrupt is the error that a store wraps when its data on the disk is damaged.
var ErrCorrupt = errors.New("checksum mismatch")

// draft is a snapshot sink whose content can be read before Close makes it a snapshot. The sinks of [Config.Snapshots]
// must implement it.
type draft interface {
	raft.SnapshotSink
	// ReadBack opens everything that was written, as it is stored.
	ReadBack() (io.ReadCloser, error)
}

// verifier is a snapshot store that accepts only snapshots that the machine can restore. It checks the node's own
// snapshots and those that a leader sends. When Close of a sink fails, raft keeps its older snapshots and its log.
type verifier struct {
	raft.SnapshotStore
	machine  Machine
	failures atomic.Uint64
	last     atomic.Pointer[error] // the result of the latest verification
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

// Open implements raft.SnapshotStore. A snapshot that was damaged on the disk after its verification counts as a failed
// verification, until the next good snapshot replaces it.
func (v *verifier) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, in, err := v.SnapshotStore.Open(id)
	if errors.Is(err, ErrCorrupt) {
		v.failures.Add(1)
		v.last.Store(new(fmt.Errorf("%w: %w", ErrBadSnapshot, err)))
	}
	return meta, in, err
}

// err returns why the latest snapshot is unusable, or nil if it is good.
func (v *verifier) err() error {
	if err := v.last.Load(); err != nil {
		return *err
	}
	return nil
}

// verifiedSink is a sink of a verifier.
type verifiedSink struct {
	draft
	store  *verifier
	source *snapshot // what was written to the sink; nil if the snapshot comes from another node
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
