// Package replica holds a node's copy of the state machine. It applies the committed log, lets other packages read the
// state, and queues the events that the node has to act on.
//
// It never acts on an event itself, so Apply does not wait for other components. Pass a [Replica] to the cluster as its
// state machine, and read the state through [Replica.View].
package replica

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/cluster/memory"
	"tandem/cluster/pace"
	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
	"tandem/node/data/events"
	"tandem/node/data/original"
)

// Replica feeds the committed log to the state machine and passes on the resulting records, events and results. It is
// the [cluster.Machine] of a node.
type Replica struct {
	// written holds the view of the snapshot that was written last, until Verify uses it or the snapshot is released.
	// The goroutine that removes the view must release it.
	written atomic.Pointer[fsm.View]

	// Background paces snapshots and index building. Other long computations of the node must use it too.
	Background pace.Background

	Changes *Changes
	Feed    *events.Feed                                         // receives the state machine's notices; may be nil
	Applied func(index uint64, cmd *core.Command, r *fsm.Result) // called for each applied command; may be nil
	Broken  atomic.Uint64                                        // snapshots whose recomputed hash differed from the incremental hash
	// Inconsistent counts the snapshots that could be restored but break an invariant.
	Inconsistent atomic.Uint64
	// Differences counts the replayed entries that did not book the stored rows.
	Differences atomic.Uint64
	// Audio counts the applied CDRs by the verdicts about their audio.
	Audio Audio
	// Charges counts the applied CDRs by their rules and denied waivers.
	Charges Charges

	flaw    atomic.Pointer[error]      // invariants broken by the latest verified snapshot
	blocks  atomic.Pointer[blockIndex] // nil while the index is out of date
	log     *slog.Logger
	cdrs    *cdr.Store
	indexes *indexes
	cfg     fsm.Config

	level      atomic.Uint32         // see Level
	difference atomic.Pointer[error] // see Difference
	self       core.NodeID           // see CheckReplay
	originals  *original.Rows        // used only by Apply; nil once there is nothing left to compare

	mu      sync.RWMutex // guards the fields below
	undo    *undo        // nil unless the state must not be read
	state   *fsm.State
	journal original.Journal

	checkers sync.Pool // of *fsm.Checker
	reused   reused    // used only by Apply
}

// reused is the memory that Apply needs for one entry, and overwrites for the next.
type reused struct {
	decoder  *wire.Codec
	commands []core.Command
	applied  fsm.Applied
	coder    fsm.Coder
	results  []byte // encoded one after the other
	ends     []int  // where each result ends
}

// New returns a replica with the empty state of a new cluster. The replica writes its CDRs to the given store.
func New(cfg fsm.Config, cdrs *cdr.Store, log *slog.Logger) *Replica {
	cfg.Level = cfg.Features.Oldest() // the log says when the level rises
	return &Replica{
		log: log, cdrs: cdrs, Changes: newChanges(), indexes: newIndexes(),
		state: fsm.New(cfg), cfg: cfg,
		checkers: sync.Pool{New: func() any { return fsm.NewChecker() }}, reused: reused{decoder: wire.LastingDecoder()},
	}
}

// CheckBody returns an error if a command body cannot be decoded. It keeps commands that no replica could apply out of
// the log. It is safe for concurrent use.
func (r *Replica) CheckBody(body []byte) error {
	checker := r.checkers.Get().(*fsm.Checker)
	defer r.checkers.Put(checker)
	return checker.Check(body)
}

// View calls fn with the state, which fn must not modify or retain. Apply is blocked during the call, so fn must return
// quickly.
func (r *Replica) View(fn func(*fsm.State)) { r.view(false, fn) }

// Update calls fn with the state, which fn may modify. It is used to install the lookup index of a rate table, and to
// start a new generation while the cluster is not running.
func (r *Replica) Update(fn func(*fsm.State)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fn(r.state)
}

// Decode decodes the commands of a log entry.
func Decode(from cluster.Entry) (fsm.Entry, error) { return decode(from, wire.Decoder(nil), nil) }

// decode is like [Decode], but reuses a decoder and overwrites a list of commands.
func decode(from cluster.Entry, decoder *wire.Codec, old []core.Command) (fsm.Entry, error) {
	n := len(from.Commands)
	entry := fsm.Entry{At: core.Time(from.At), Commands: slices.Grow(old[:0], n)[:n], Skip: from.Skip}
	for i, e := range from.Commands {
		key, body, err := fsm.DecodeBodyWith(decoder, e.Body)
		if err != nil {
			return entry, fmt.Errorf("entry %d, command %d from %s: %w", from.Index, i, e.Node, err)
		}
		entry.Commands[i] = core.Command{
			Origin: core.Origin{Node: core.NodeID(e.Node), Incarnation: e.Incarnation, Seq: e.Seq, Low: e.Low},
			Age:    e.Age, Deadline: core.Time(e.Deadline), Key: key, Body: body,
		}
	}
	return entry, nil
}

// Apply implements cluster.Machine.
func (r *Replica) Apply(e cluster.Entry) ([][]byte, error) {
	entry, err := decode(e, r.reused.decoder, r.reused.commands)
	if err != nil {
		return nil, err
	}
	r.reused.commands = entry.Commands
	defer clear(entry.Commands) // a command can be large
	if err := r.prepare(e.Index); err != nil {
		return nil, err
	}
	applied, err := r.apply(e.Index, entry)
	if err != nil {
		return nil, err
	}
	if err := LeftBehind(entry.Commands, applied.Results); err != nil {
		return nil, fmt.Errorf("entry %d: %w", e.Index, err)
	}
	for i := range applied.CDRs {
		r.Charges.count(&applied.CDRs[i])
		r.Audio.count(&applied.CDRs[i])
	}
	if err := r.cdrs.Append(&applied); err != nil {
		return nil, fmt.Errorf("entry %d: %w", e.Index, err)
	}
	r.publish()
	r.Changes.add(applied.Events)
	for i := 0; i < len(entry.Commands) && r.Applied != nil; i++ {
		_ = contain.Do(r.log, "change log", func() { r.Applied(e.Index, &entry.Commands[i], &applied.Results[i]) })
	}
	if e.Unawaited {
		return nil, nil
	}
	return r.reused.copyResults(), nil
}

// publish tells the CDR store which rows and segments exist, and updates the result of [Replica.Level].
func (r *Replica) publish() {
	r.mu.RLock()
	defer r.mu.RUnlock()
	r.cdrs.Follow(r.state.History.Catalogue(), r.state.History.Newest())
	r.level.Store(uint32(r.state.Level()))
}

// Level returns the feature level of the state. It never waits, not even while an entry is undone.
func (r *Replica) Level() uint16 { return max(uint16(r.level.Load()), r.cfg.Level) }

// Snapshot implements cluster.Machine.
func (r *Replica) Snapshot() (cluster.SnapshotWriter, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return &snapshot{view: r.state.Snapshot(), of: r, lift: func() {}}, nil
}

// Restore implements cluster.Machine.
func (r *Replica) Restore(from io.Reader) error {
	memory.Lift()
	state, err := r.cfg.Features.Restore(from)
	if err != nil {
		return err
	}
	r.mu.Lock()
	r.state = state
	r.journal.Reset(state.Index())
	r.blocks.Store(nil)
	if r.Feed != nil {
		r.Feed.Reset(state.Index())
	}
	r.mu.Unlock()
	r.publish()
	r.Changes.Lost()
	return nil
}

// Verify implements cluster.Machine. It restores a snapshot into a separate state, checks it and returns its hash. It
// takes no lock. Another node's snapshot needs as much memory as a second copy of the state, and this node's own far less.
//
// A state that can be restored but breaks an invariant is not an error, because a node can restart from it.
// [Replica.Inconsistency] reports the broken invariants.
func (r *Replica) Verify(from io.Reader) (hash [16]byte, err error) {
	err = contain.Try(r.log, "snapshot", func() (err error) {
		r.Background.Upkeep(func(yield func()) { hash, err = r.verify(from, yield) })
		return err
	})
	return hash, err
}

func (r *Replica) verify(from io.Reader, yield yielder) (_ [16]byte, err error) {
	var state *fsm.State
	if view := r.written.Swap(nil); view != nil {
		defer view.Release()
		state, err = r.cfg.Features.RestoreBeside(view, io.TeeReader(from, yield))
	} else {
		state, err = r.cfg.Features.Restore(from) // at full speed, because the node waits for this snapshot
	}
	if err != nil {
		return [16]byte{}, err
	}
	flaw := state.Check()
	if r.flaw.Store(&flaw); flaw != nil {
		r.Inconsistent.Add(1)
		r.log.Error("snapshot is inconsistent", "index", state.Index(), "err", flaw)
	}
	return state.Hash(), nil
}

// Inconsistency returns an error that describes the invariants violated by the most recently checked snapshot, or nil
// if there was no violation.
func (r *Replica) Inconsistency() error {
	if flaw := r.flaw.Load(); flaw != nil {
		return *flaw
	}
	return nil
}

// WantsTick implements cluster.Machine.
func (r *Replica) WantsTick() bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.undo == nil && r.state.WantsTick()
}

// Time returns the log time of the replicated state. The second result is true if the cluster has no members yet, as in
// a new or restored cluster. See [cluster.Config.MachineTime].
func (r *Replica) Time() (at int64, founding bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return int64(r.state.At()), r.state.Members.Count() == 0
}

// Checkpoints returns the newest state hashes, for comparison between nodes.
func (r *Replica) Checkpoints() []cluster.Checkpoint {
	r.mu.RLock()
	defer r.mu.RUnlock()
	from := r.state.Checkpoints()
	out := make([]cluster.Checkpoint, 0, len(from))
	for i := len(from) - 1; i >= 0; i-- {
		out = append(out, cluster.Checkpoint{Index: from[i].Index, Hash: from[i].Hash})
	}
	return out
}

// snapshotSync is how long a snapshot waits for the CDRs up to its index to reach the disk.
const snapshotSync = 30 * time.Second

// snapshot writes a Raft snapshot of the state. It first waits until all CDRs up to the snapshot's log index are on
// disk, because Raft then discards that part of the log (RULES.md, rule 8).
type snapshot struct {
	view    *fsm.View
	of      *Replica
	hash    core.Hash // hash of the snapshot's records; set by WriteTo
	lift    func()    // lifts the memory limit that WriteTo has set
	offered bool      // WriteTo has put the view into Replica.written
}

func (s *snapshot) WriteTo(w io.Writer) (n int64, err error) {
	s.lift = memory.Limit()
	ctx, cancel := context.WithTimeout(context.Background(), snapshotSync)
	defer cancel()
	if err := s.of.cdrs.Sync(ctx, s.view.Index()); err != nil {
		return 0, fmt.Errorf("snapshot %d waits for its cdrs: %w", s.view.Index(), err)
	}
	err = contain.Try(s.of.log, "snapshot", func() (err error) {
		var saved fsm.Saved
		s.of.Background.Upkeep(func(yield func()) { saved, err = s.view.Save(io.MultiWriter(w, yielder(yield))) })
		if n, s.hash = saved.Bytes, saved.Full; err == nil {
			s.compareHashes(saved.Full, saved.Kept)
		}
		return err
	})
	s.offered = s.of.written.CompareAndSwap(nil, s.view)
	return n, err
}

// yielder is a writer that discards its data, and lets a computation pause after each block of a stream.
type yielder func()

func (yield yielder) Write(p []byte) (int, error) {
	yield()
	return len(p), nil
}

// compareHashes raises an alarm if the hash of the written records differs from the hash that Apply maintains
// incrementally. The incremental hash is updated by the same code that changes the records, so a missed update or a
// flipped bit would otherwise go unnoticed (RULES.md, rule 11).
func (s *snapshot) compareHashes(full, kept core.Hash) {
	if full != kept {
		s.of.Broken.Add(1)
		s.of.log.Error("alarm", "kind", "hash", "index", s.view.Index(),
			"text", fmt.Sprintf("the records hash to %x, but the stored hash is %x", full, kept))
	}
}

func (s *snapshot) Hash() [16]byte { return s.hash }

func (s *snapshot) Release() {
	if !s.offered || s.of.written.CompareAndSwap(s.view, nil) {
		s.view.Release()
	}
	s.lift()
}

// maxChanges is the maximum number of queued events. On overflow the events are dropped, and the reader reconciles with
// the whole state instead.
const maxChanges = 16_384

// Changes is the queue of state machine events between Apply, which must not block, and the goroutine that acts on the
// events.
type Changes struct {
	wake chan struct{} // capacity 1; signals that Take has something to return

	mu     sync.Mutex // guards the fields below
	events []core.Event
	all    bool // events were lost, so the reader must reconcile with the whole state
}

func newChanges() *Changes { return &Changes{wake: make(chan struct{}, 1)} }

func (c *Changes) add(events []core.Event) {
	if len(events) == 0 {
		return
	}
	c.mu.Lock()
	if len(c.events)+len(events) > maxChanges {
		c.events, c.all = nil, true
	} else {
		c.events = append(c.events, events...)
	}
	c.mu.Unlock()
	c.wakeUp()
}

// Lost discards the queued change events and tells their consumer to read the whole state again.
func (c *Changes) Lost() {
	c.mu.Lock()
	c.events, c.all = nil, true
	c.mu.Unlock()
	c.wakeUp()
}

func (c *Changes) wakeUp() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Wake returns a channel that signals when new events are queued. Call Take to fetch them.
func (c *Changes) Wake() <-chan struct{} { return c.wake }

// Take removes and returns the queued events. The result "all" is true if some events were lost. The caller must then
// re-read the whole state before it handles the events.
func (c *Changes) Take() (events []core.Event, all bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	events, all = c.events, c.all
	c.events, c.all = nil, false
	return events, all
}
