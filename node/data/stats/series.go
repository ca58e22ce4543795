package stats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	bolt "go.etcd.io/bbolt"

	"tandem/chaos/contain"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
)

const (
	// stepRows is the number of rows read in one step. Queries can run between steps.
	stepRows = 1000
	// gapTimeout is how long the statistics wait for missing CDRs or ledger transfers to arrive from other nodes.
	// After this time, the missing ones are skipped. If they arrive later, the statistics are recomputed.
	gapTimeout = 5 * time.Minute
)

// source provides one kind of rows, either CDRs or transfers.
type source interface {
	// stored returns the ranges of sequence numbers that are on disk, and the first sequence number that has not
	// expired.
	stored() (spans []cdr.Span, horizon uint64)
	// read adds the CDRs or transfers of a party in a range of sequence numbers to a batch, in ascending order.
	read(ctx context.Context, span cdr.Span, of cdr.Party, into *batch) error
}

// batch holds rows that have been converted to statistics entries (facts). Its memory is reused.
type batch struct {
	rows  []row
	facts []fact
	drain func() error // if not nil, empties the batch whenever it has stepRows rows
}

type row struct {
	seq      uint64
	at       core.Time
	from, to int // range of the row's facts in batch.facts
}

// add adds a CDR or ledger transfer to the batch. The last argument must be b.facts with this record's statistics
// entries appended.
func (b *batch) add(seq uint64, at core.Time, facts []fact) error {
	b.rows, b.facts = append(b.rows, row{seq, at, len(b.facts), len(facts)}), facts
	if b.drain == nil || len(b.rows) < stepRows {
		return nil
	}
	return b.drain()
}

func (b *batch) reset() { b.rows, b.facts = b.rows[:0], b.facts[:0] }

// load replaces the contents of the batch by all rows of a span.
func (b *batch) load(ctx context.Context, from source, span cdr.Span) error {
	b.reset()
	return from.read(ctx, span, cdr.Party{}, b)
}

// series holds the sums for one kind of row, either CDRs or transfers. The newest minute, called the open minute, is in
// memory, and all earlier minutes are in a file.
type series struct {
	path   string
	views  []view
	source source
	codec  codec
	// replaying reports whether rows that were counted before a restart may not be readable yet.
	replaying func() bool

	counted  atomic.Uint64 // sequence number of the last row counted
	restarts atomic.Uint64
	behind   atomic.Bool

	turn    chan struct{} // capacity 1; a lock that guards the fields below
	loaded  bool
	closed  bool
	db      *bolt.DB // nil until the first minute has ended
	open    period
	tables  []table   // the sums of the open minute, one table per view
	newest  core.Time // booking time of the last row counted
	ahead   row       // the newest stored row when a backlog was last found; see lookAhead
	stalled time.Time // when the next row was first found missing
	skipped gap
	batch   batch
}

// period is a minute that has rows.
type period struct {
	first uint64 // sequence number of the minute's first row; 0 if there is none yet
	at    core.Time
	facts []fact // the part of the current batch that belongs to the minute
}

func (p *period) start() core.Time { return floor(p.at, minute) }

// gap describes the most recent range of CDRs or ledger transfers that the statistics skipped because this node does
// not have them.
type gap struct {
	last   uint64
	before core.Time // the skipped rows were booked at or before this time
}

func newSeries(path string, views []view, from source, replaying func() bool) *series {
	return &series{
		path: path, views: views, source: from, replaying: replaying,
		codec: newCodec(), turn: make(chan struct{}, 1), tables: make([]table, len(views)),
	}
}

func (s *series) exclusively(ctx context.Context, do func() error) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.closed {
		return cdr.ErrClosed
	}
	err := guarded(do)
	if errors.Is(err, ErrDamaged) {
		if _, panicked := errors.AsType[*contain.Panic](err); panicked {
			s.db = nil // it may still hold its locks, so it cannot be closed
		}
		err = errors.Join(err, s.discard())
	}
	return err
}

// guarded runs code that reads the file. A damaged page makes bbolt panic or read outside its memory map.
func guarded(do func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	p := contain.Catch(func() { err = do() })
	switch {
	case p == nil:
		return err
	case !strings.Contains(p.Stack, "go.etcd.io/bbolt"):
		panic(p)
	}
	return fmt.Errorf("%w: %w", ErrDamaged, p)
}

// follow adds newly stored rows to the statistics, in batches. It processes at most the given number of batches, and
// reports whether more rows are waiting.
func (s *series) follow(ctx context.Context, steps int) (more bool, err error) {
	for more = true; more && err == nil && steps > 0; steps-- {
		err = s.exclusively(ctx, func() (err error) {
			if more, err = s.step(ctx); err != nil {
				err = errors.Join(err, s.unload()) // the next step resumes from the progress in the file
			}
			s.behind.Store(err != nil || !s.stalled.IsZero() || more && (steps == 1 || s.behind.Load()))
			return err
		})
	}
	return more, err
}

func (s *series) step(ctx context.Context) (more bool, _ error) {
	if err := s.load(ctx); err != nil {
		return false, err
	}
	spans, horizon := s.source.stored()
	if last := s.skipped.last; last >= max(horizon, 1) && slices.ContainsFunc(spans, func(r cdr.Span) bool { return r.First <= last && last <= r.Last }) {
		return true, s.discard()
	}
	next := max(s.counted.Load()+1, horizon)
	i := slices.IndexFunc(spans, func(r cdr.Span) bool { return r.Last >= next })
	if i < 0 {
		return false, nil
	}
	span := cdr.Span{First: max(next, spans[i].First)}
	span.Last = min(spans[i].Last, span.First+stepRows-1)
	if s.stalled = cmp.Or(s.stalled, time.Now()); span.First > next && time.Since(s.stalled) < gapTimeout {
		return false, nil
	}
	s.stalled = time.Time{}
	last := spans[len(spans)-1].Last
	if span.Last < last && span.First > s.ahead.seq {
		s.lookAhead(ctx, last)
	}
	if err := s.batch.load(ctx, s.source, span); err != nil {
		return false, err
	}
	if span.First > next && len(s.batch.rows) > 0 {
		s.skipped = gap{span.First - 1, s.batch.rows[0].at}
	}
	if err := s.count(&s.batch, horizon); err != nil {
		return false, err
	}
	s.counted.Store(span.Last)
	return span.Last < last, nil
}

// lookAhead notes the time at which a backlog ends, so that sums that will have expired by then are not computed. If the
// last row cannot be read, counting is only slower, and reports the error when it reaches that row.
func (s *series) lookAhead(ctx context.Context, last uint64) {
	s.ahead.seq = last
	if err := s.batch.load(ctx, s.source, cdr.Span{First: last, Last: last}); err == nil && len(s.batch.rows) > 0 {
		s.ahead.at = max(s.ahead.at, floor(s.batch.rows[0].at, minute))
	}
}

// count adds a batch of rows to the statistics. A minute is complete once a row from a later minute arrives. The
// complete minutes are saved, and the last minute stays open.
func (s *series) count(b *batch, horizon uint64) error {
	if len(b.rows) == 0 {
		return nil
	}
	if s.open.first == 0 {
		s.open = period{first: b.rows[0].seq, at: b.rows[0].at}
	}
	var ended []period
	from := 0
	for _, r := range b.rows {
		if s.newest = r.at; r.at >= s.open.start()+minute {
			ended = append(ended, period{s.open.first, s.open.at, b.facts[from:r.from]})
			s.open, from = period{first: r.seq, at: r.at}, r.from
		}
	}
	if len(ended) > 0 {
		if err := s.save(ended, horizon); err != nil {
			return err
		}
	}
	for i := range s.views { // one table at a time, so that it stays in the CPU cache
		s.tables[i].count(&s.views[i], b.facts[from:])
	}
	return nil
}

func (s *series) backlog(horizon, last uint64) uint64 {
	return last + 1 - min(max(s.counted.Load()+1, horizon), last+1)
}

func (s *series) close() error {
	return s.exclusively(context.Background(), func() error {
		s.closed = true
		return s.unload()
	})
}
