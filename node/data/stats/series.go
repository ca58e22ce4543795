package stats

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	bolt "go.etcd.io/bbolt"

	"tandem/fsm/core"
	"tandem/node/data/cdr"
)

const (
	// stepRows is the number of rows read in one step. Queries can run between steps.
	stepRows = 1000
	// gapPatience is how long counting waits for missing rows that other nodes have not supplied. After that it
	// continues without them, and starts over if they arrive later.
	gapPatience = 5 * time.Minute
)

// source provides one kind of rows, either CDRs or transfers.
type source interface {
	// stored returns the ranges of sequence numbers that are on disk, and the first sequence number that has not
	// expired.
	stored() (spans []cdr.Span, horizon uint64)
	// read adds the rows of a span to a batch. If account is not "", it adds only the rows of that account.
	read(span cdr.Span, account string, into *batch) error
}

// batch holds rows that have been converted to facts. Its memory is reused.
type batch struct {
	rows  []row
	facts []fact
}

type row struct {
	seq      uint64
	at       core.Time
	from, to int // range of the row's facts in batch.facts
}

// add adds a row. The facts argument must be b.facts with the row's facts appended.
func (b *batch) add(seq uint64, at core.Time, facts []fact) {
	b.rows, b.facts = append(b.rows, row{seq, at, len(b.facts), len(facts)}), facts
}

func (b *batch) load(from source, span cdr.Span, account string) error {
	b.rows, b.facts = b.rows[:0], b.facts[:0]
	err := from.read(span, account, b)
	slices.SortFunc(b.rows, func(a, b row) int { return cmp.Compare(a.seq, b.seq) })
	return err
}

// series holds the sums of one source. The newest minute, called the open minute, is in memory, and all earlier minutes
// are in a file.
type series struct {
	path   string
	views  []view
	source source
	codec  codec

	counted  atomic.Uint64 // sequence number of the last row counted
	restarts atomic.Uint64
	behind   atomic.Bool

	turn    chan struct{} // capacity 1; a lock that guards the fields below
	loaded  bool
	closed  bool
	db      *bolt.DB // nil until the first minute has ended
	open    period
	newest  core.Time // booking time of the last row counted
	stalled time.Time // when the next row was first found missing
	skipped gap
	batch   batch
	free    []table // tables of an already stored minute, kept for reuse
}

// period holds the sums of one minute.
type period struct {
	first  uint64 // sequence number of the minute's first row; 0 if there is none yet
	at     core.Time
	tables []table // one table per view
}

func (p *period) start() core.Time { return floor(p.at, minute) }

// gap describes the most recent range of missing rows that counting has skipped.
type gap struct {
	last   uint64
	before core.Time // the skipped rows were booked at or before this time
}

func newSeries(path string, views []view, from source) *series {
	return &series{path: path, views: views, source: from, codec: newCodec(), turn: make(chan struct{}, 1)}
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
	return do()
}

// follow counts new rows for at most the given number of steps, and reports whether more rows are waiting.
func (s *series) follow(ctx context.Context, steps int) (more bool, err error) {
	for more = true; more && err == nil && steps > 0; steps-- {
		err = s.exclusively(ctx, func() (err error) {
			if more, err = s.step(); err != nil {
				err = errors.Join(err, s.unload()) // the next step resumes from the progress in the file
			}
			s.behind.Store(err != nil || !s.stalled.IsZero() || more && (steps == 1 || s.behind.Load()))
			return err
		})
	}
	return more, err
}

func (s *series) step() (more bool, _ error) {
	if err := s.load(); err != nil {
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
	if s.stalled = cmp.Or(s.stalled, time.Now()); span.First > next && time.Since(s.stalled) < gapPatience {
		return false, nil
	}
	s.stalled = time.Time{}
	if err := s.batch.load(s.source, span, ""); err != nil {
		return false, err
	}
	if span.First > next && len(s.batch.rows) > 0 {
		s.skipped = gap{span.First - 1, s.batch.rows[0].at}
	}
	if ended := s.count(&s.batch); len(ended) > 0 {
		if err := s.save(ended, horizon); err != nil {
			return false, err
		}
		s.free = ended[0].tables
	}
	s.counted.Store(span.Last)
	return span.Last < spans[len(spans)-1].Last, nil
}

// count adds rows to the open minute, and returns the minutes that ended because a later row arrived.
func (s *series) count(b *batch) (ended []period) {
	for rows := b.rows; len(rows) > 0; {
		if r := rows[0]; s.open.first == 0 {
			s.begin(r)
		} else if r.at >= s.open.start()+minute {
			ended = append(ended, s.open)
			s.begin(r)
		}
		// Count a whole run of rows for one view at a time, so that the view's table stays in the CPU cache.
		n := 1
		for n < len(rows) && rows[n].from == rows[n-1].to && rows[n].at < s.open.start()+minute {
			n++
		}
		for i := range s.views {
			s.open.tables[i].count(&s.views[i], b.facts[rows[0].from:rows[n-1].to])
		}
		s.newest, rows = rows[n-1].at, rows[n:]
	}
	return ended
}

// begin opens a new minute that starts with the given row.
func (s *series) begin(first row) {
	if s.free == nil {
		s.free = make([]table, len(s.views))
	}
	for i := range s.free {
		s.free[i].reset()
	}
	s.open, s.free = period{first.seq, first.at, s.free}, nil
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
