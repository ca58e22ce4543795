package cluster

import (
	"container/heap"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"tandem/cluster/wire"
)

// replica connects Raft to the state machine. It decodes entries, feeds their log time to the clock, tracks the applied
// index, and wakes the callers that wait for an index.
type replica struct {
	machine     Machine
	clock       *logClock
	fatal       func(error)
	self        raft.ServerID
	machineTime func() (at int64, founding bool)            // see Config.MachineTime; may be nil
	member      func()                                      // called when a committed configuration names this node
	absent      func(bool)                                  // called before and after the whole state is replaced
	receive     func(io.Reader) (in io.Reader, done func()) // wraps a snapshot that is being restored
	snapshots   *verifier
	skips       *skipList
	inherited   raft.Log // the last log entry when the process started

	failure  atomic.Pointer[Failure]  // see paused
	differed atomic.Bool              // a replayed entry has differed from its first run
	adopted  atomic.Pointer[adoption] // nil unless a state from another node is newer than all snapshots
	received atomic.Uint64            // index of the newest entry that Raft has delivered

	sinceSnapshot atomic.Uint64 // commands applied since a snapshot was last started or loaded
	awaited       atomic.Int32  // the entries that this node has proposed as the leader, and whose results it awaits

	// turn has capacity 1, and is filled by the goroutine that uses the state machine. It guards the four fields below.
	turn     chan struct{}
	decoder  entryDecoder
	deferred map[uint64]chan applied // see applied.later
	restored uint64                  // index of the state that was last loaded
	ownLog   uint64                  // this node has applied all entries after this index

	mu      sync.Mutex // guards the fields below; never held while the state machine runs
	applied uint64     // index of the newest applied command or configuration
	failed  error      // why the replica has stopped
	waiters waiters
}

// applied is the result of applying one log entry. The leader receives it through the entry's raft.ApplyFuture.
type applied struct {
	results [][]byte
	err     error
	later   <-chan applied // if the replica is paused, it delivers the result when it resumes
}

// newReplica returns a replica whose callbacks do nothing.
func newReplica(m Machine, log raft.LogStore, stable raft.StableStore, snapshots raft.SnapshotStore) (*replica, error) {
	skips, err := loadSkips(stable, log)
	if err != nil {
		return nil, err
	}
	r := &replica{
		machine: m, clock: &logClock{}, skips: skips, turn: make(chan struct{}, 1), deferred: map[uint64]chan applied{},
		snapshots: &verifier{SnapshotStore: snapshots, machine: m, wanted: make(chan struct{}, 1)},
		fatal:     func(error) {}, member: func() {}, absent: func(bool) {},
		receive: func(in io.Reader) (io.Reader, func()) { return in, func() {} },
	}
	last, err := log.LastIndex()
	if err == nil && last > 0 {
		err = log.GetLog(last, &r.inherited)
	}
	return r, err
}

// take waits for the turn to use the state machine.
func (r *replica) take() (release func()) {
	r.turn <- struct{}{}
	return func() { <-r.turn }
}

var _ raft.BatchingFSM = (*replica)(nil)

// Apply implements raft.FSM; raft calls ApplyBatch instead.
func (r *replica) Apply(l *raft.Log) any { return r.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM.
func (r *replica) ApplyBatch(logs []*raft.Log) []any {
	defer r.take()()
	out := make([]any, len(logs))
	for i, l := range logs {
		out[i] = r.receiveEntry(l)
	}
	return out
}

// applyEntry applies one entry. The result's error is errPaused if the replica has paused at this entry.
func (r *replica) applyEntry(l *raft.Log) applied {
	r.mu.Lock()
	failed, index := r.failed, r.applied
	r.mu.Unlock()
	if l.Type == raft.LogConfiguration &&
		slices.ContainsFunc(raft.DecodeConfiguration(l.Data).Servers, func(s raft.Server) bool { return s.ID == r.self }) {
		r.member()
	}
	e, ok, err := r.skips.entry(l, &r.decoder)
	switch {
	case failed != nil:
		return applied{err: failed}
	case err != nil:
		return r.stop(l.Index, err)
	case l.Index <= index:
		return applied{err: errors.New("the entry is part of a state that another node has sent")}
	case !ok:
		r.advance(l.Index)
		return applied{}
	}
	if f, promised := r.skips.pending(e.Index, len(e.Skip)); promised {
		r.failure.Store(new(f))
		return applied{err: errPaused}
	}
	e.Unawaited = r.awaited.Load() == 0
	results, err := r.machine.Apply(e)
	if f, ok := errors.AsType[*Failure](err); ok {
		if err = r.pause(l, *f, len(e.Skip)); err == nil {
			return applied{err: errPaused}
		}
	}
	if err == nil && !e.Unawaited && len(results) != len(e.Commands) {
		err = fmt.Errorf("%d results for %d commands", len(results), len(e.Commands))
	}
	if err != nil {
		return r.stop(l.Index, err)
	}
	if r.machineTime != nil {
		reached, _ := r.machineTime()
		e.At = max(e.At, reached)
	}
	r.clock.applied(e.At)
	r.sinceSnapshot.Add(uint64(len(e.Commands)))
	r.advance(l.Index)
	return applied{results: results}
}

// stop ends the node at an entry that it can neither apply nor undo.
func (r *replica) stop(index uint64, err error) applied {
	err = fmt.Errorf("entry %d cannot be applied, replica stops: %w", index, err)
	r.mu.Lock()
	r.failed = err
	r.mu.Unlock()
	r.fatal(err)
	return applied{err: err}
}

// advance publishes a new applied index and wakes its waiters.
func (r *replica) advance(index uint64) {
	var due []func()
	r.mu.Lock()
	r.applied = max(r.applied, index)
	for len(r.waiters) > 0 && r.waiters[0].index <= r.applied {
		due = append(due, heap.Pop(&r.waiters).(waiter).wake)
	}
	r.mu.Unlock()
	for _, wake := range due {
		wake()
	}
}

// when registers a callback that runs as soon as the entry at the given index is applied, which may be immediately.
func (r *replica) when(index uint64, wake func()) {
	r.mu.Lock()
	late := r.applied >= index
	if !late {
		heap.Push(&r.waiters, waiter{index, wake})
	}
	r.mu.Unlock()
	if late {
		wake()
	}
}

// wait blocks until index is applied.
func (r *replica) wait(ctx context.Context, index uint64) error {
	done := make(chan struct{})
	r.when(index, func() { close(done) })
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for index %d, applied %d: %w", index, r.index(), ctx.Err())
	}
}

// index returns the index of the newest applied entry.
func (r *replica) index() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.applied
}

// A snapshot starts with a header: a magic number, the applied index and the log time. The state machine's data
// follows.
const (
	snapshotMagic = 0x74646d31 // "tdm1"
	snapshotHead  = 4 + 8 + 8
)

// Snapshot implements raft.FSM. It is called on the goroutine that applies entries.
func (r *replica) Snapshot() (raft.FSMSnapshot, error) {
	defer r.take()()
	if f := r.paused(); f != nil { // Raft would take the snapshot to include all entries that it has delivered
		return nil, f
	}
	r.sinceSnapshot.Store(0)
	return r.view()
}

// view returns a consistent view of the state. The caller must hold the turn.
func (r *replica) view() (*snapshot, error) {
	r.mu.Lock()
	failed, index := r.failed, r.applied
	r.mu.Unlock()
	if failed != nil {
		return nil, failed
	}
	w, err := r.machine.Snapshot()
	if err != nil {
		return nil, fmt.Errorf("snapshot at %d: %w", index, err)
	}
	return &snapshot{head: BackupHead{Index: index, At: r.clock.lastAt()}, view: w}, nil
}

// Restore implements raft.FSM.
func (r *replica) Restore(rc io.ReadCloser) error {
	defer r.take()()
	r.absent(true)
	defer r.absent(false)
	in, done := r.receive(rc)
	defer done()
	head, err := ReadBackup(in)
	if err != nil {
		return err
	}
	if head.Index >= r.index() { // a state that another node has sent may be newer
		if err := r.load(head, in); err != nil {
			return err
		}
	}
	r.unpause()
	return nil
}

// load replaces the state. The caller must hold the turn.
func (r *replica) load(head BackupHead, in io.Reader) error {
	if err := r.machine.Restore(in); err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	r.restored, r.ownLog = head.Index, head.Index
	r.sinceSnapshot.Store(0)
	r.clock.applied(head.At)
	r.advance(head.Index)
	return nil
}

// snapshot is a consistent view of the state machine, which is written concurrently with Apply.
type snapshot struct {
	head BackupHead
	view SnapshotWriter
}

// Persist implements raft.FSMSnapshot. Raft closes the sink afterwards, which verifies the snapshot.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	sink.(*verifiedSink).source = s // Raft's snapshot store is always a verifier
	if err := s.write(sink); err != nil {
		if errors.Is(err, wire.ErrTooLong) || errors.Is(err, wire.ErrMalformed) { // no later attempt will succeed either
			sink.(*verifiedSink).store.fail(err)
		}
		_ = sink.Cancel() // the first error is more informative
		return fmt.Errorf("write snapshot: %w", err)
	}
	return nil
}

func (s *snapshot) write(w io.Writer) error {
	_, err := w.Write(s.head.Bytes())
	if err == nil {
		_, err = s.view.WriteTo(w)
	}
	return err
}

// Release implements raft.FSMSnapshot.
func (s *snapshot) Release() { s.view.Release() }

// waiter is a callback that waits for an index to be applied.
type waiter struct {
	index uint64
	wake  func()
}

// waiters is a heap of the commands and reads that wait for a log entry, with the lowest log index first. Its size is
// limited by the number of commands and reads in flight.
type waiters []waiter

func (w waiters) Len() int           { return len(w) }
func (w waiters) Less(i, j int) bool { return w[i].index < w[j].index }
func (w waiters) Swap(i, j int)      { w[i], w[j] = w[j], w[i] }
func (w *waiters) Push(x any)        { *w = append(*w, x.(waiter)) }
func (w *waiters) Pop() any {
	old := *w
	x := old[len(old)-1]
	*w = old[:len(old)-1]
	return x
}
