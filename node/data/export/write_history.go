package export

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"tandem/fsm/access"
	"tandem/fsm/cdrs"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/data/cdr"
	"tandem/node/data/segment"
)

const (
	parquetEnding = ".parquet"
	// encryptedEnding is added to the name of an encrypted file.
	encryptedEnding = ".enc"
)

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
		if g.Stream != history.Audit {
			w.whole(segmentFile(g), g.Rows(), content)
		} else if err := w.auditFile(segmentFile(g), cdr.Span{First: g.First, Last: g.Last}, content); err != nil {
			return err
		}
	}
	return w.err
}

// auditFile writes a file of the audit trail twice: encrypted for the import, and readable without the [auditValues].
// The import needs the exact values, because the hash chain covers them.
func (w *writer) auditFile(name string, span cdr.Span, content []byte) error {
	w.whole(name+encryptedEnding, 0, w.lock.seal(content))
	format := segment.Audit(w.Moment.catalogue.Serials)
	return writeRows(w, w.beginRows(name, span), format, span, func(_ cdr.Span, visit func(*access.Audited) error) error {
		return eachRow(format, content, span.First, span.Last, func(a *access.Audited) error {
			a.Before, a.After = nil, nil
			return visit(a)
		})
	})
}

// rowSource calls visit for each row of a span.
type rowSource[T any] func(span cdr.Span, visit func(*T) error) error

func writeUnsealed[T any](w *writer, s history.Stream, format *segment.Format[T], each rowSource[T]) error {
	span := w.Moment.unsealed(s)
	if span.First > span.Last {
		return nil
	}
	missing := span.Last - span.First + 1
	counted := func(span cdr.Span, visit func(*T) error) error {
		err := each(span, func(r *T) error {
			missing, w.done = missing-1, w.done+rowWork
			return visit(r)
		})
		if cdr.Incomplete(err) || err == nil && missing != 0 {
			return fmt.Errorf("this node lacks %d rows of the history (%s): wait until it has fetched them, or use another node", missing, s)
		}
		return err
	}
	if s != history.Audit {
		return writeRows(w, w.beginRows(unsealedFile(s), span), format, span, counted)
	}
	var exact bytes.Buffer
	if err := writeRows(w, &exact, format, span, counted); err != nil {
		return err
	}
	return w.auditFile(unsealedFile(s), span, exact.Bytes())
}

// beginRows begins the file for the rows of a span, and returns its writer.
func (w *writer) beginRows(name string, span cdr.Span) io.Writer {
	if w.beginFile(name); w.err == nil {
		w.file.Rows = span.Last - span.First + 1
	}
	return w.out
}

// writeRows writes the rows of a span as a Parquet file.
func writeRows[T any](w *writer, out io.Writer, format *segment.Format[T], span cdr.Span, each rowSource[T]) error {
	file, err := format.NewWriter(out, int(span.Last-span.First+1))
	if err = cmp.Or(w.err, err); err != nil {
		return err
	}
	if err := each(span, func(r *T) error { return cmp.Or(file.Write(r), w.pause()) }); err != nil {
		return err
	}
	return file.Close(nil)
}
