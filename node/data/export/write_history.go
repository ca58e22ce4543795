package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"tandem/fsm/access"
	"tandem/fsm/cdrs"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/data/cdr"
	"tandem/node/data/segment"
)

const parquetEnding = ".parquet"

func segmentFile(g *history.Segment) string { return "history/" + g.Name() }

// unsealedFile returns the name of the file with the rows that follow the last sealed segment.
func unsealedFile(s history.Stream) string {
	return "history/" + s.String() + "/unsealed" + parquetEnding
}

// rowWork is the work for an unsealed row, in the unit of the progress, which is a byte of the snapshot.
const rowWork = 100

// errRewritten means that the history of an export would not match its state.
var errRewritten = errors.New("a purge or erasure has changed the history during the export: try again when it has finished")

func (m Moment) unsealed(s history.Stream) cdr.Span {
	return cdr.Span{First: m.catalogue.Sealed(s) + 1, Last: m.newest[s]}
}

func (m Moment) historyWork() (work uint64) {
	for s := range history.Streams {
		work += rowWork * (m.newest[s] - m.catalogue.Sealed(s))
	}
	for _, g := range m.catalogue.All() {
		work += uint64(g.Bytes)
	}
	return work
}

// history writes the unsealed rows and the sealed files. Unlike a backup, an export fails if any of them is missing.
func (w *writer) history(ctx context.Context) error {
	serials := w.Moment.catalogue.Serials
	err := writeUnsealed(w, history.CDRs, segment.CDRs(serials), func(span cdr.Span, visit func(*cdrs.CDR) error) error {
		return w.CDRs.EachCDR(ctx, span, cdr.Party{}, visit)
	})
	if err == nil {
		err = writeUnsealed(w, history.Transfers, segment.Transfers(serials), func(span cdr.Span, visit func(*ledger.Transfer) error) error {
			return w.CDRs.EachTransfer(ctx, span, "", visit)
		})
	}
	if err == nil {
		err = writeUnsealed(w, history.Audit, segment.Audit(serials), func(span cdr.Span, visit func(*access.Audited) error) error {
			var changes []*access.Audited
			err := w.CDRs.Changes(ctx, span.Last, func(a *access.Audited) bool {
				changes = append(changes, a)
				return a.Seq > span.First
			})
			for _, a := range slices.Backward(changes) {
				err = cmp.Or(err, visit(a))
			}
			return err
		})
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(w.CDRs.Catalogue().All(), func(g *history.Segment) bool {
		return g.Revision > 0 && w.Moment.catalogue.Find(g.Stream, g.First) == nil
	}) {
		return errRewritten
	}
	return w.segments(ctx)
}

func (w *writer) segments(ctx context.Context) error {
	for _, g := range w.Moment.catalogue.All() {
		if g.Lost || w.err != nil {
			continue
		}
		content, err := w.ReadSegment(ctx, g)
		if now := w.CDRs.Catalogue().Find(g.Stream, g.First); err != nil && (now == nil || now.Sum != g.Sum) {
			return errRewritten
		} else if err != nil {
			return fmt.Errorf("read %s: %w", g.Name(), err)
		}
		w.done += uint64(g.Bytes)
		w.whole(segmentFile(g), g.Rows(), content)
	}
	return w.err
}

func writeUnsealed[T any](w *writer, s history.Stream, format *segment.Format[T], each func(cdr.Span, func(*T) error) error) error {
	span := w.Moment.unsealed(s)
	if span.First > span.Last {
		return nil
	}
	rows := span.Last - span.First + 1
	if w.beginFile(unsealedFile(s)); w.err != nil {
		return w.err
	}
	file, err := format.NewWriter(w.out, int(rows))
	if err != nil {
		return err
	}
	err = each(span, func(r *T) error {
		w.file.Rows++
		w.done += rowWork
		return cmp.Or(file.Write(r), w.pause())
	})
	if cdr.Incomplete(err) || err == nil && w.file.Rows != rows {
		return fmt.Errorf("this node lacks %d rows of the history (%s): wait until it has fetched them, or use another node", rows-w.file.Rows, s)
	}
	if err != nil {
		return err
	}
	return file.Close(nil)
}
