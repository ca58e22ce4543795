package cdr

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/history"
)

// batchRows is the size of the batches of [Store.ScanBatches]. It is small, because readers block Apply for each batch.
const batchRows = 50

// ScanBatches is like [Store.Scan], but visits several CDRs at a time. The slice is overwritten after visit returns.
func (s *Store) ScanBatches(ctx context.Context, q Query, visit func([]calls.CDR) error) error {
	batch := make([]calls.CDR, 0, batchRows)
	err := s.Scan(ctx, q, func(r *calls.CDR) error {
		if batch = append(batch, *r); len(batch) < batchRows {
			return nil
		}
		batch = batch[:0]
		return visit(batch[:batchRows])
	})
	if len(batch) > 0 && ignoreGaps(err) == nil {
		if failed := visit(batch); !errors.Is(failed, ErrStop) {
			return cmp.Or(failed, err)
		}
	}
	return err
}

// Sequel is the result of [Store.Next].
type Sequel struct {
	CDRs []calls.CDR // oldest first, without the placeholders of purged CDRs
	Last uint64      // the reader continues after this sequence number
	Lost uint64      // the number of abandoned rows that were passed
}

// Next returns the first CDRs of span, at most limit, for a reader that must not skip a CDR. It passes over purged and
// abandoned rows, and stops before the first row that is missing on this node.
func (s *Store) Next(ctx context.Context, span Span, limit int) (Sequel, error) {
	out := Sequel{Last: span.First - 1}
	passLost := func() {
		last := min(s.LostThrough(history.CDRs, out.Last), max(span.Last, out.Last))
		out.Last, out.Lost = last, out.Lost+last-out.Last
	}
	if passLost(); out.Last >= span.Last {
		return out, nil
	}
	err := s.cdrs.scan(ctx, selection{span: span}, func(r *calls.CDR) error {
		if r.Seq != out.Last+1 {
			return ErrStop
		}
		if out.Last++; r.Mode != cdrs.ModePurged {
			out.CDRs = append(out.CDRs, *r)
		}
		if len(out.CDRs) == limit {
			return ErrStop
		}
		passLost()
		return nil
	})
	return out, ignoreGaps(err)
}

// LostThrough returns the last of the abandoned rows that directly follow row seq, or seq if there are none.
func (s *Store) LostThrough(stream history.Stream, seq uint64) uint64 {
	c := s.Catalogue()
	for g := c.Find(stream, seq+1); g != nil && g.Lost; g = c.Find(stream, seq+1) {
		seq = g.Last
	}
	return seq
}

// HasLost reports whether CDRs in the period of q have been abandoned.
func (s *Store) HasLost(q Query) bool {
	sel := q.selection()
	return slices.ContainsFunc(s.Catalogue().Segments[history.CDRs], func(g *history.Segment) bool {
		return g.Lost && !sel.excludes(g.From, g.To)
	})
}

type progressKey struct{}

// WithProgress returns a context for a request whose client wants to know how far the work is.
func WithProgress(ctx context.Context, report func(done, total uint64)) context.Context {
	return context.WithValue(ctx, progressKey{}, report)
}

// Progress returns a function for [Query.Progress] that informs the client of a request; see [WithProgress]. A total
// of 0 means that the amount of work is unknown. The function returns the error of ctx.
func Progress(ctx context.Context) func(done, total uint64) error {
	report, _ := ctx.Value(progressKey{}).(func(done, total uint64))
	return func(done, total uint64) error {
		if report != nil {
			report(done, total)
		}
		return ctx.Err()
	}
}
