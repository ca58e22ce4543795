package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"tandem/chaos/plant"
	"tandem/cluster/internal/queue"
)

// maxDeferred is the number of entries whose results a paused replica delivers after it has resumed. A paused leader
// accepts no commands, so only the entries that were in flight need them.
const maxDeferred = 2 * queue.Window

// errPaused is the result of an entry that a paused replica has not applied.
var errPaused = errors.New("the replica is paused")

// paused returns the failure at which the replica has stopped applying entries, or nil.
func (r *replica) paused() *Failure { return r.failure.Load() }

// receiveEntry handles the next committed entry. The caller must hold the turn.
func (r *replica) receiveEntry(l *raft.Log) applied {
	defer r.received.Store(l.Index)
	if len(l.Extensions) > 0 {
		r.learn(l)
	}
	if r.paused() == nil {
		if a := r.applyEntry(l); a.err != errPaused {
			return a
		}
	}
	if len(r.deferred) >= maxDeferred {
		return applied{err: errPaused}
	}
	r.deferred[l.Index] = make(chan applied, 1)
	return applied{later: r.deferred[l.Index]}
}

// learn acts on the decision that an entry carries.
func (r *replica) learn(l *raft.Log) {
	var s Skip
	fresh, err := false, decoded(l.Extensions, s.code)
	if err == nil {
		fresh, err = r.skips.add(s)
	}
	switch f := r.paused(); {
	case err != nil:
		r.stop(l.Index, err)
	case !fresh:
	case f != nil && f.Index == s.Index:
		r.resume()
	case r.restored < s.Index && s.Index <= r.index():
		r.failure.Store(&Failure{Index: l.Index, Text: fmt.Sprintf("the other nodes have skipped a part of entry %d", s.Index)})
	}
}

// pause stops applying entries at a failed entry, and undoes the entry's partial effects.
func (r *replica) pause(l *raft.Log, f Failure, skipped int) error {
	f.Index, f.skipped, f.Text = l.Index, uint64(skipped), f.Text[:min(len(f.Text), maxStep)]
	// An earlier process may have applied and acknowledged any entry that was in the log at the start.
	if f.Unapplied = !f.Differs && (l.Index > r.inherited.Index || l.Term > r.inherited.Term); f.Unapplied {
		if err := r.skips.promise(f); err != nil {
			return err
		}
	}
	r.failure.Store(&f)
	r.differed.CompareAndSwap(false, f.Differs)
	if plant.On(plant.NoRollback) {
		return nil
	}
	return r.rollBack(l.Index)
}

// rollBack rebuilds the state as it was before the given entry, from a snapshot and the log.
func (r *replica) rollBack(before uint64) error {
	if a := r.recentAdoption(); a != nil {
		return r.machine.Rebuild(bytes.NewReader(a.state), r.skips.entries(a.index+1, before-1))
	}
	list, err := r.snapshots.List()
	if err != nil {
		return err
	}
	var state io.Reader
	var head BackupHead
	if i := slices.IndexFunc(list, func(m *raft.SnapshotMeta) bool { return m.Index < before }); i >= 0 {
		meta, in, err := r.snapshots.Open(list[i].ID)
		if err != nil {
			return err
		}
		defer in.Close()
		if head, err = ReadBackup(in); err != nil {
			return err
		}
		state, head.Index = in, max(head.Index, meta.Index)
	}
	return r.machine.Rebuild(state, r.skips.entries(head.Index+1, before-1))
}

// resume applies the entries that have arrived during a pause, unless one of them fails too. The caller must hold the
// turn.
func (r *replica) resume() {
	for i := r.index() + 1; i <= r.received.Load(); i++ {
		var l raft.Log
		if err := r.skips.log.GetLog(i, &l); errors.Is(err, raft.ErrLogNotFound) && i < r.paused().Index {
			continue // one of Raft's internal entries at the end of a snapshot
		} else if err != nil {
			r.stop(i, err)
			return
		}
		a := r.applyEntry(&l)
		if a.err != nil {
			return
		}
		if later := r.deferred[i]; later != nil {
			later <- a
			delete(r.deferred, i)
		}
	}
	r.unpause()
}

// unpause ends a pause, and asks for a snapshot, which shortens the next rollback.
func (r *replica) unpause() {
	for _, later := range r.deferred {
		later <- applied{err: errPaused}
	}
	clear(r.deferred)
	if r.failure.Swap(nil) != nil {
		r.snapshots.want()
	}
}

// export writes the state, even during a pause, in the format of a snapshot.
func (r *replica) export(w io.Writer) error {
	release := r.take()
	s, err := r.view()
	release()
	if err != nil {
		return err
	}
	defer s.Release()
	return s.write(w)
}

// adoption is a state that another node has sent. Until a snapshot replaces it, a rollback must start from this state,
// because this node cannot replay the entry at which it had paused.
type adoption struct {
	index uint64
	state []byte
}

// recentAdoption returns the adopted state. It frees that state and returns nil once a snapshot is as new.
func (r *replica) recentAdoption() *adoption {
	if a := r.adopted.Load(); a != nil && r.snapshots.newest().index >= a.index {
		r.adopted.CompareAndSwap(a, nil)
	}
	return r.adopted.Load()
}

// adopt ends a pause by replacing the state with the output of another replica's export.
func (r *replica) adopt(in *bytes.Buffer) error {
	defer r.take()()
	head, err := ReadBackup(in)
	if f := r.paused(); err != nil || f == nil || head.Index < f.Index {
		return err
	}
	if err := r.load(head, bytes.NewReader(in.Bytes())); err != nil {
		return err
	}
	r.adopted.Store(&adoption{head.Index, in.Bytes()})
	r.resume()
	return nil
}
