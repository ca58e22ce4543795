// Package cdr stores one node's copy of the history: the CDRs, ledger transfers and audit entries that the state machine
// produces. Recent rows are in an append-only tail. Older rows are sealed in segments, which are Parquet files that the
// replicated catalogue lists with their hashes. [Store.Scan] reads both.
//
// The rows are derived from the log and have consecutive sequence numbers, so the store can write them asynchronously.
// Apply queues the rows, and the store writes and fsyncs them in groups. When the log is replayed, duplicates are
// recognised by their sequence numbers. Installing a snapshot leaves a gap in the rows. The store detects the gap,
// which can be filled from any other node. A snapshot at an index may be persisted only after [Store.Sync] has returned
// for that index, because the log below the index is then compacted (RULES.md, rule 8).
//
// The package never talks to other nodes, and never decides what is sealed or removed; package archive does. A damaged
// file is never an error of the store: its rows become a gap.
package cdr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
)

// maxPending is the maximum number of rows waiting to be written, about 16 MB. At this limit Append blocks, and so does
// Apply. A failed disk therefore results in a stalled replica rather than in lost records.
const maxPending = 32_768

// writeBehind is how long a row may wait for more rows before it is written, because rows that are written together
// share pages and fsyncs. The log keeps the row safe in the meantime. The wait ends early when a query or a snapshot
// needs the rows, or when maxLinger rows are waiting.
const (
	writeBehind = 5 * time.Second
	maxLinger   = maxPending / 32
)

// shortageRetry is the interval between retries of a write that has lacked disk space or file descriptors.
const shortageRetry = time.Second

// ErrClosed is returned by the store's methods after the store has been closed. Methods that are blocked when the store
// closes also return it.
var ErrClosed = errors.New("cdr store closed")

// Store is the CDR store of one node.
type Store struct {
	// Fetch, if not nil, installs a segment that a reader needs and this node lacks. Set it before the store is used.
	Fetch func(context.Context, *history.Segment) error

	dir      string
	log      *slog.Logger
	lock     *os.File
	cores    chan struct{}              // a semaphore for the scans that are decompressing
	waiting  atomic.Pointer[func() int] // see YieldTo
	repaired atomic.Pointer[time.Time]  // see NoteRepair
	lacks    atomic.Value               // see Shortage

	cdrs      rowsOf[calls.CDR]
	transfers rowsOf[ledger.Transfer]
	changes   rowsOf[access.Audited]
	sealers   [history.Streams]sealer
	tails     [history.Streams]*tail

	catalogue atomic.Pointer[history.Catalogue]
	newest    [history.Streams]atomic.Uint64
	listed    *history.Catalogue // the segments that Open has found
	files     files
	counted   *inventory // guarded by files.mu
	tidied    *inventory // used only by Tidy

	wake    chan struct{} // capacity 1; signals that rows are pending
	flush   chan struct{} // capacity 1; asks the writer to write without further delay
	written chan struct{} // capacity 1; see Written

	mu      sync.Mutex
	pending batch
	writing batch      // the batch that is being written
	unused  batch      // an empty batch whose memory is reused
	free    *sync.Cond // signalled when the queue shrinks, rows reach the disk or the store closes
	queued  uint64     // last log index passed to Append
	synced  uint64     // all rows up to this log index are on disk
	err     error      // why the writer stopped
	damage  Damage
}

// batch holds the rows that are written to disk together.
type batch struct {
	index     uint64
	cdrs      []calls.CDR
	transfers []ledger.Transfer
	changes   []access.Audited
}

func (b *batch) rows() int { return len(b.cdrs) + len(b.transfers) + len(b.changes) }

// held returns the sequence numbers of the batch's rows of one stream.
func (b *batch) held(stream history.Stream) (s spans) {
	switch stream {
	case history.CDRs:
		s.addEach(len(b.cdrs), func(i int) uint64 { return b.cdrs[i].Seq })
	case history.Transfers:
		s.addEach(len(b.transfers), func(i int) uint64 { return b.transfers[i].Seq })
	default:
		s.addEach(len(b.changes), func(i int) uint64 { return b.changes[i].Seq })
	}
	return s
}

// scanShare is the number of cores for each scan that may decompress rows at the same time.
const scanShare = 4

// Open opens the store in dir, creating the directory if necessary. It reads the tail, but no segment. It fails if
// another process uses the store.
func Open(dir string, log *slog.Logger) (*Store, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	if err := os.MkdirAll(filepath.Join(dir, dirTail), 0o750); err != nil {
		return nil, fmt.Errorf("create %s: %w", dir, err)
	}
	s := &Store{dir: dir, log: log, wake: make(chan struct{}, 1), flush: make(chan struct{}, 1), written: make(chan struct{}, 1)}
	s.free = sync.NewCond(&s.mu)
	s.cores = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/scanShare))
	s.addStreams()
	var err error
	if s.lock, err = os.Open(dir); err != nil {
		return nil, err
	}
	if err := s.load(); err != nil {
		return nil, errors.Join(err, s.lock.Close())
	}
	return s, nil
}

func (s *Store) load() error {
	if err := syscall.Flock(int(s.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return fmt.Errorf("%s is in use by another process: %w", s.dir, err)
	}
	return errors.Join(s.index(s.reportDamage), os.RemoveAll(filepath.Join(s.dir, dirPartial)))
}

// index finds the segments and the unsealed rows on the disk.
func (s *Store) index(damaged func(path string, err error)) (err error) {
	s.listed, err = s.listFiles()
	s.catalogue.Store(s.listed)
	for stream := history.CDRs; stream < history.Streams && err == nil; stream++ {
		s.tails[stream], err = openTail(filepath.Join(s.dir, dirTail), stream.String(), damaged)
	}
	return err
}

// Dir returns the directory of the store. Keep data that is derived from the rows in this directory, so that it is
// deleted when the store's contents are replaced.
func (s *Store) Dir() string { return s.dir }

// Run writes queued records to disk until ctx ends. It then writes the remaining records and closes the files. During a
// [cluster.Shortage] it retries, and the records are safe in the Raft log meanwhile. Any other write error
// stops Run, because a record must never be skipped.
func (s *Store) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return s.finish(s.writePending())
		case <-s.wake:
		}
		linger := time.NewTimer(writeBehind)
		select {
		case <-linger.C:
		case <-s.flush:
		case <-ctx.Done():
		}
		linger.Stop()
		if err := s.writeWithRetry(ctx); err != nil {
			return s.finish(err)
		}
	}
}

// Append queues the rows that one log entry produced. It blocks only while maxPending rows are already queued.
// Entries must be appended in index order. Replayed rows that are already stored are ignored.
func (s *Store) Append(a *fsm.Applied) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.err == nil && s.pending.rows() >= maxPending {
		s.free.Wait()
	}
	if s.err != nil {
		return s.err
	}
	s.queued = a.Index
	s.pending.index = a.Index
	if len(a.CDRs)+len(a.Transfers)+len(a.Changes) == 0 && s.pending.rows()+s.writing.rows() == 0 {
		s.synced = a.Index
		return nil
	}
	s.pending.cdrs = append(s.pending.cdrs, a.CDRs...)
	s.pending.transfers = append(s.pending.transfers, a.Transfers...)
	s.pending.changes = append(s.pending.changes, a.Changes...)
	if s.pending.rows() >= maxLinger {
		wakeUp(s.flush)
	}
	wakeUp(s.wake)
	return nil
}

// Sync waits until all appended rows up to and including the log index are on disk.
func (s *Store) Sync(ctx context.Context, index uint64) error {
	stop := context.AfterFunc(ctx, s.free.Broadcast)
	defer stop()
	wakeUp(s.flush)
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.synced < min(index, s.queued) && s.err == nil && ctx.Err() == nil {
		s.free.Wait()
	}
	return errors.Join(s.err, ctx.Err())
}

// SyncAll waits until all rows appended before the call are on disk.
func (s *Store) SyncAll(ctx context.Context) error {
	s.mu.Lock()
	index := s.queued
	s.mu.Unlock()
	return s.Sync(ctx, index)
}

// writeWithRetry writes the pending rows. During a shortage, it retries until ctx ends.
func (s *Store) writeWithRetry(ctx context.Context) error {
	for waited := false; ; waited = true {
		err := s.writePending()
		lacks := cluster.ShortageOf(err)
		if s.lacks.Store(lacks); lacks == "" || ctx.Err() != nil {
			return err
		}
		if !waited {
			s.log.Error("CDRs are held in memory until they can be written", "lacking", lacks, "err", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(shortageRetry):
		}
	}
}

// Shortage returns the resource for which the queued rows are waiting, if any.
func (s *Store) Shortage() cluster.Shortage {
	lacks, _ := s.lacks.Load().(cluster.Shortage)
	return lacks
}

func (s *Store) writePending() error {
	s.mu.Lock()
	b := s.pending
	s.pending, s.writing, s.unused = s.unused, b, batch{}
	s.pending.index = b.index
	s.mu.Unlock()
	lastCDR, lastTransfer := s.lastStored(history.CDRs), s.lastStored(history.Transfers)
	if err := errors.Join(s.Fill(b.cdrs, b.transfers), s.FillChanges(b.changes)); err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.pending.cdrs, s.pending.transfers = append(b.cdrs, s.pending.cdrs...), append(b.transfers, s.pending.transfers...)
		s.pending.changes = append(b.changes, s.pending.changes...)
		s.writing = batch{}
		return err
	}
	unused := batch{cdrs: s.cdrs.keepLatest(b.cdrs, lastCDR), transfers: s.transfers.keepLatest(b.transfers, lastTransfer)}
	if b.rows() > 0 {
		wakeUp(s.written)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writing, s.unused = batch{}, unused.emptied()
	s.synced = max(s.synced, b.index)
	if s.pending.rows() == 0 {
		s.synced = max(s.synced, s.pending.index)
	}
	s.free.Broadcast()
	return nil
}

// lastStored returns the sequence number of the newest row of a stream that is in the tail or sealed.
func (s *Store) lastStored(stream history.Stream) uint64 {
	return max(s.tails[stream].rows().last(), s.Catalogue().Sealed(stream))
}

// emptied returns an empty batch with the memory of b, unless a stalled disk has made b unusually large.
func (b *batch) emptied() batch {
	if b.rows() > 2*maxLinger {
		return batch{}
	}
	clear(b.cdrs)
	clear(b.transfers)
	return batch{cdrs: b.cdrs[:0], transfers: b.transfers[:0]}
}

// finish closes the store and records err as the reason why the writer stopped.
func (s *Store) finish(err error) error {
	s.mu.Lock()
	s.err = err
	if err == nil {
		s.err = ErrClosed
	}
	s.free.Broadcast()
	s.mu.Unlock()
	return errors.Join(err, syscall.Flock(int(s.lock.Fd()), syscall.LOCK_UN), s.lock.Close())
}

// Fill stores rows that another node sent to fill a gap. Rows that are not in a gap are ignored.
func (s *Store) Fill(cdrs []calls.CDR, transfers []ledger.Transfer) error {
	return errors.Join(s.cdrs.write(cdrs), s.transfers.write(transfers))
}

// FillChanges is like [Store.Fill] for entries of the audit trail, in any order.
func (s *Store) FillChanges(changes []access.Audited) error {
	return s.changes.write(slices.SortedFunc(slices.Values(changes), func(a, b access.Audited) int { return cmp.Compare(a.Seq, b.Seq) }))
}

func wakeUp(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
