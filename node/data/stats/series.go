package stats

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	bolt "go.etcd.io/bbolt"

	"tandem/fsm"
	"tandem/node/data/cdr"
)

const (
	// stepRows is how many rows are read at once. Queries get their turn between two steps.
	stepRows = 1000
	// gapPatience is how long counting waits at missing rows that peers do not deliver.
	// Then it goes on without them, and starts over if they come after all.
	gapPatience = 5 * time.Minute
)

// source is a kind of rows.
type source interface {
	// stored returns the sequences on the disk, and the first one that has not expired.
	stored() (spans []cdr.Span, horizon uint64)
	// read adds the rows of a span to a batch: those of an account, or with "" all.
	read(span cdr.Span, account string, into *batch) error
}

// batch is some rows as facts. Its memory is used again.
type batch struct {
	rows  []row
	facts []fact
}

type row struct {
	seq      uint64
	at       fsm.Time
	from, to int // its facts
}

// add adds a row, whose facts have been appended to those of the batch.
func (b *batch) add(seq uint64, at fsm.Time, facts []fact) {
	b.rows, b.facts = append(b.rows, row{seq, at, len(b.facts), len(facts)}), facts
}

func (b *batch) load(from source, span cdr.Span, account string) error {
	b.rows, b.facts = b.rows[:0], b.facts[:0]
	err := from.read(span, account, b)
	slices.SortFunc(b.rows, func(a, b row) int { return cmp.Compare(a.seq, b.seq) })
	return err
}

// series is the sums of one source. The newest minute is in memory, all before it in a file.
type series struct {
	path   string
	views  []view
	source source
	codec  codec

	counted  atomic.Uint64 // sequence of the last row
	restarts atomic.Uint64
	behind   atomic.Bool

	turn    chan struct{} // capacity 1: whoever has filled it owns the fields below
	loaded  bool
	closed  bool
	db      *bolt.DB // nil: no minute has ended yet
	open    period
	newest  fsm.Time  // of the last row
	stalled time.Time // since when the next row is missing
	skipped gap
	batch   batch
	free    []table // of a minute that is stored
}

// period is the sums of one minute.
type period struct {
	first  uint64 // its first row; 0: there is none yet
	at     fsm.Time
	tables []table // by view
}

func (p *period) start() fsm.Time { return floor(p.at, minute) }

// gap is the newest rows that counting has gone on without.
type gap struct {
	last   uint64
	before fsm.Time // they were booked no later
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

// follow counts new rows, and reports whether more are waiting after so many steps.
func (s *series) follow(ctx context.Context, steps int) (more bool, err error) {
	for more = true; more && err == nil && steps > 0; steps-- {
		err = s.exclusively(ctx, func() (err error) {
			if more, err = s.step(); err != nil {
				err = errors.Join(err, s.unload()) // the next step begins at what the file has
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

// count adds rows to the open minute, and returns the minutes that they have ended.
func (s *series) count(b *batch) (ended []period) {
	for rows := b.rows; len(rows) > 0; {
		if r := rows[0]; s.open.first == 0 {
			s.begin(r)
		} else if r.at >= s.open.start()+minute {
			ended = append(ended, s.open)
			s.begin(r)
		}
		// One view after the other takes a run of rows, while its table is in the cache.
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

// begin opens the minute of a row.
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
