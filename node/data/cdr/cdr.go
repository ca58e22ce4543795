// Package cdr stores the rows that the state machine produces, call detail records (CDRs) and ledger transfers, in one
// bbolt file per UTC day. It stores the audit trail in the same way, but in a single file.
//
// The rows are derived from the log and have consecutive sequence numbers, so the store can write them asynchronously.
// Apply queues the rows, and the store writes and fsyncs them in groups. When the log is replayed, duplicates are
// recognised by their sequence numbers. Installing a snapshot leaves a gap in the rows. The store detects the gap,
// which can be filled from any other node. A snapshot at an index may be persisted only after [Store.Sync] has returned
// for that index, because the log below the index is then compacted (RULES.md, rule 8).
//
// The package never makes decisions about money and never changes a row, except that [Store.Purge] replaces CDRs with
// placeholders.
package cdr

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"sync"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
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
	maxLinger   = maxPending / 16
)

// diskFullRetry is the interval between retries of a write that failed because the disk was full.
const diskFullRetry = time.Second

// ErrClosed is returned by the store's methods after the store has been closed. Methods that are blocked when the store
// closes also return it.
var ErrClosed = errors.New("cdr store closed")

// Store is the CDR store of one node.
type Store struct {
	dir string
	log *slog.Logger

	wake  chan struct{} // capacity 1; signals that rows are pending
	flush chan struct{} // capacity 1; asks the writer to write without further delay

	mu      sync.Mutex
	pending batch
	writing batch      // the batch that is being written
	free    *sync.Cond // signalled when the queue shrinks, rows reach the disk or the store closes
	queued  uint64     // last log index passed to Append
	synced  uint64     // all rows up to this log index are on disk
	err     error      // why the writer stopped

	days  *days
	audit *auditTrail
}

// batch holds the rows that are written to disk together.
type batch struct {
	index     uint64
	cdrs      []calls.CDR
	transfers []ledger.Transfer
	changes   []access.Audited
}

func (b *batch) rows() int { return len(b.cdrs) + len(b.transfers) + len(b.changes) }

// Open opens the store in dir, creating the directory if necessary.
func Open(dir string, log *slog.Logger) (*Store, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, fmt.Errorf("create %s: %w", dir, err)
	}
	s := &Store{dir: dir, log: log, wake: make(chan struct{}, 1), flush: make(chan struct{}, 1)}
	s.free = sync.NewCond(&s.mu)
	days, err := openDays(dir)
	if err != nil {
		return nil, err
	}
	s.days = days
	if s.audit, err = openAuditTrail(filepath.Join(dir, auditFile)); err != nil {
		return nil, errors.Join(err, days.close())
	}
	return s, nil
}

// Run writes queued records to disk until ctx ends. It then writes the remaining records and closes the files. If the
// disk is full, it retries until there is space; meanwhile the records are safe in the Raft log. Any other write error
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

// writeWithRetry writes the pending rows. While the disk is full, it retries until ctx ends.
func (s *Store) writeWithRetry(ctx context.Context) error {
	for waited := false; ; waited = true {
		err := s.writePending()
		if !cluster.IsDiskFull(err) || ctx.Err() != nil {
			return err
		}
		if !waited {
			s.log.Error("no disk space for CDRs: free some space; CDRs are held until then", "err", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(diskFullRetry):
		}
	}
}

func (s *Store) writePending() error {
	s.mu.Lock()
	b := s.pending
	s.pending, s.writing = b.successor(), b
	s.mu.Unlock()
	if err := errors.Join(s.days.write(&b), s.audit.write(b.changes)); err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.pending.cdrs, s.pending.transfers = append(b.cdrs, s.pending.cdrs...), append(b.transfers, s.pending.transfers...)
		s.pending.changes = append(b.changes, s.pending.changes...)
		s.writing = batch{}
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writing = batch{}
	s.synced = max(s.synced, b.index)
	if s.pending.rows() == 0 {
		s.synced = max(s.synced, s.pending.index)
	}
	s.free.Broadcast()
	return nil
}

// successor returns the empty batch that follows b. Its capacity is based on the size of b, plus a margin, because rows
// are large and growing a slice would copy them.
func (b *batch) successor() batch {
	room := func(n int) int { return min(n, maxLinger) * 5 / 4 }
	return batch{index: b.index, cdrs: make([]calls.CDR, 0, room(len(b.cdrs))), transfers: make([]ledger.Transfer, 0, room(len(b.transfers)))}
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
	return errors.Join(err, s.days.close(), s.audit.db.Close())
}

// Fill stores rows that another node sent to fill a gap. Rows that are not in a gap are ignored.
func (s *Store) Fill(cdrs []calls.CDR, transfers []ledger.Transfer) error {
	return s.days.write(&batch{cdrs: cdrs, transfers: transfers})
}

// Missing returns the gaps up to lastCDR and lastTransfer, the newest sequence numbers that the state machine has
// assigned. Rows that are queued for writing do not count as missing.
func (s *Store) Missing(lastCDR, lastTransfer uint64) (cdrs, transfers []Span) {
	s.mu.Lock()
	writing, pending := s.writing, s.pending
	s.mu.Unlock()
	return s.days.missing(lastCDR, lastTransfer, &writing, &pending)
}

// MissingRows returns the number of CDRs and transfers in the gaps that [Store.Missing] reports.
func (s *Store) MissingRows(lastCDR, lastTransfer uint64) (rows uint64) {
	cdrs, transfers := s.Missing(lastCDR, lastTransfer)
	for _, span := range append(cdrs, transfers...) {
		rows += span.Len()
	}
	return rows
}

// Span is an inclusive range of sequence numbers.
type Span struct{ First, Last uint64 }

// Len returns the number of sequence numbers in the span.
func (s Span) Len() uint64 { return s.Last - s.First + 1 }

// meets reports whether two ranges of sequence numbers overlap. A range whose Last is 0 is empty.
func (s Span) meets(r Span) bool {
	return s.Last > 0 && r.Last > 0 && s.First <= r.Last && r.First <= s.Last
}

func wakeUp(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

const fileSuffix = ".cdr"

// dayOf returns the name of the day file (YYYYMMDD) for rows with log time t.
func dayOf(t core.Time) string { return t.Std().Format("20060102") }

// dayFiles returns the days that have a file in dir, oldest first.
func dayFiles(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if day, ok := strings.CutSuffix(e.Name(), fileSuffix); ok && len(day) == 8 {
			names = append(names, day)
		}
	}
	sort.Strings(names)
	return names, nil
}

func dayPath(dir, day string) string { return filepath.Join(dir, day+fileSuffix) }
