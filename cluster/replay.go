package cluster

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"

	"github.com/hashicorp/raft"
)

// Remains holds the Raft data that a stopped node has left on disk. [Replay] reads the data without changing it.
type Remains struct {
	ClusterID string
	Log       raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Skip      []Skip // see [Recovery.Skip]
}

// Replay restores a node's newest snapshot into the state machine m, and applies the log entries that follow it. The
// final entries may be ones that the cluster never confirmed to a client.
func Replay(r Remains, m Machine) error {
	owner, err := stableGet(r.Stable, keyIdentity)
	if err != nil {
		return fmt.Errorf("read identity: %w", err)
	}
	if !strings.HasPrefix(string(owner), r.ClusterID+"/") {
		return fmt.Errorf("%w: the data belongs to %q", ErrWrongCluster, owner)
	}
	index, err := r.replaySnapshot(m)
	if err != nil {
		return err
	}
	last, err := r.Log.LastIndex()
	if err != nil {
		return fmt.Errorf("read log: %w", err)
	}
	first, err := r.Log.FirstIndex()
	if err != nil {
		return fmt.Errorf("read log: %w", err)
	}
	if last > index && first > index+1 {
		return fmt.Errorf("entries %d to %d are missing", index+1, first-1)
	}
	for e, err := range r.Entries(index+1, last) {
		if err != nil {
			return err
		}
		_, err := m.Apply(e)
		if f, ok := errors.AsType[*Failure](err); ok {
			f.Index = e.Index
			return f
		}
		if err != nil {
			return fmt.Errorf("entry %d: %w", e.Index, err)
		}
	}
	return nil
}

// InGeneration reports whether the data belongs to a generation of the cluster.
func (r Remains) InGeneration(generation uint32) bool {
	owner, err := stableGet(r.Stable, keyIdentity)
	return err == nil && strings.HasPrefix(string(owner), identity(r.ClusterID, generation, ""))
}

// Entries returns the state machine's entries in a range of the log. An error ends the sequence.
func (r Remains) Entries(first, last uint64) iter.Seq2[Entry, error] {
	skips, err := loadSkips(r.Stable, r.Log)
	if err != nil {
		return func(yield func(Entry, error) bool) { yield(Entry{}, err) }
	}
	skips.override(r.Skip)
	return skips.entries(first, last)
}

// replaySnapshot restores the newest snapshot into the state machine and returns its index, or 0 if there is no
// snapshot.
func (r Remains) replaySnapshot(m Machine) (index uint64, err error) {
	list, err := r.Snapshots.List()
	if err != nil || len(list) == 0 {
		return 0, err
	}
	meta, in, err := r.Snapshots.Open(list[0].ID)
	if err != nil {
		return 0, fmt.Errorf("open snapshot: %w", err)
	}
	_, err = ReadBackup(in)
	if err == nil {
		err = m.Restore(in)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, in)
	}
	return meta.Index, errors.Join(err, in.Close())
}
