package sink

import (
	"cmp"
	"context"
	"math"
	"sort"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/node/data/cdr"
	"tandem/node/office/sink/target"
)

// comparison compares the records in a target with the cluster's CDRs.
type comparison struct {
	*cdrStream
	keeper     target.Keeper
	sink       *exports.Sink
	serials    core.Serials
	generation uint32
}

// checkTarget begins a new branch if the target holds another record under an ID that the sink has yet to deliver. Records
// after the cursor are no rollback if they are the cluster's own: a node has died before it could commit the cursor.
func (s *cdrStream) checkTarget(ctx context.Context, k *exports.Sink) error {
	keeper, ok := s.target.(target.Keeper)
	if !ok {
		return nil
	}
	c := comparison{cdrStream: s, keeper: keeper, sink: k}
	s.cfg.Node.View(func(st *fsm.State) { c.serials, c.generation = st.Serials(), st.Generation() })
	for _, span := range c.undelivered() {
		to := c.serials.CDR(span.Last)
		if k.Type == exports.SinkFile && span.Last == core.MaxSequence {
			to = math.MaxInt64 // a file sink drops every ID below its last one
		}
		newest, foreign, err := c.newest(ctx, span.First, to)
		if err != nil {
			return err
		}
		if foreign {
			return c.explain(ctx, span, newest)
		}
	}
	return nil
}

// undelivered returns the sequence numbers after the cursor, with one span for each generation.
func (c comparison) undelivered() (spans []cdr.Span) {
	for first := c.sink.Progress.Cursor + 1; first <= core.MaxSequence; {
		generation := core.GenerationOf(c.serials.CDR(first))
		n := sort.Search(int(core.MaxSequence-first+1), func(i int) bool { return core.GenerationOf(c.serials.CDR(first+uint64(i))) > generation })
		spans, first = append(spans, cdr.Span{First: first, Last: first + uint64(n) - 1}), first+uint64(n)
	}
	return spans
}

// newest returns the target's newest record from a sequence number up to an ID, and whether the cluster lacks that record.
func (c comparison) newest(ctx context.Context, first, to uint64) (m target.Mark, foreign bool, err error) {
	if m, err = c.keeper.Newest(ctx, c.serials.CDR(first), to); err != nil || m.ID == 0 {
		return m, false, err
	}
	if err := c.cfg.UpToDate(ctx); err != nil { // another node may just have delivered the record
		return m, false, err
	}
	var last uint64
	c.cfg.Node.View(func(st *fsm.State) { last = st.Counts().CDRs })
	seq := core.Sequence(m.ID)
	if seq > last || c.serials.CDR(seq) != m.ID {
		return m, true, nil
	}
	ours, err := c.read(ctx, cdr.Span{First: seq, Last: seq})
	return m, len(ours.CDRs) > 0 && !m.Matches(&target.Record{CDR: &ours.CDRs[0], Serials: c.serials}), err
}

// explain finds the first foreign record in a span, and begins a branch before it. It returns nil if the records are those
// of an unrelated cluster.
func (c comparison) explain(ctx context.Context, span cdr.Span, newest target.Mark) error {
	if related, err := c.related(ctx, newest); err != nil || !related {
		return err
	}
	highest, err := c.keeper.Newest(ctx, newest.ID, math.MaxInt64)
	found := fsm.Rollback{Sink: c.sink.ID, After: c.inStepAt(c.sink.ID), Until: newest.Booked, Least: span.First - 1}
	end := span.Last
	c.cfg.Node.View(func(st *fsm.State) { end = min(end, st.Counts().CDRs) })
	n := sort.Search(int(max(end+1, span.First)-span.First), func(i int) bool {
		m, foreign, failed := c.newest(ctx, span.First, c.serials.CDR(span.First+uint64(i)))
		if err = cmp.Or(err, failed); !foreign {
			found.Least = max(found.Least, core.Sequence(m.ID))
		}
		return foreign || err != nil
	})
	if err != nil {
		return err
	}
	found.Most = span.First + uint64(n) - 1
	return c.rolledBack(ctx, c.generation, core.GenerationOf(highest.ID), found)
}

// related reports whether a foreign record can stem from this sink. That is so if the target shares the cluster's past, or
// else if the record is newer than the sink.
func (c comparison) related(ctx context.Context, foreign target.Mark) (bool, error) {
	if cursor := c.sink.Progress.Cursor; cursor > 0 {
		id := c.serials.CDR(cursor)
		past, err := c.keeper.Newest(ctx, id-cursor+1, id)
		if err != nil {
			return false, err
		}
		seq := core.Sequence(past.ID)
		if past.ID != 0 && c.serials.CDR(seq) == past.ID {
			if ours, _ := c.cfg.CDRs.Next(ctx, cdr.Span{First: seq, Last: seq}, 1); len(ours.CDRs) > 0 { // it may have expired
				return past.Matches(&target.Record{CDR: &ours.CDRs[0], Serials: c.serials}), nil
			}
		}
	}
	return c.sink.Type == exports.SinkFile || foreign.Booked.Add(time.Second) >= c.sink.Progress.Epoch, nil
}
