package cdr

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"
	"os"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/table"
)

// maxSegmentBytes ends a segment early if its rows are unusually large. It counts their bytes before compression.
const maxSegmentBytes = 256 << 20

// ErrDifferent means that a draft does not have the rows that this node has.
var ErrDifferent = errors.New("the file's rows differ from this node's rows")

// ErrEarlier means that a file is intact, but has data that a later revision has removed.
var ErrEarlier = errors.New("only an earlier revision of the file was found")

// sealer is the part of a [stream] that does not depend on the type of its rows.
type sealer interface {
	draft(ctx context.Context, g *history.Segment, e *history.Edit, from origin) error
	verify(ctx context.Context, g *history.Segment, f *os.File) (label []byte, _ error)
	compare(ctx context.Context, g *history.Segment, e *history.Edit, label []byte) error
	index(g *history.Segment, f *os.File) ([]byte, error)
	scrub(ctx context.Context, span Span) error
	salvage(ctx context.Context, g *history.Segment) error
	booked(ctx context.Context, seq uint64) (core.Time, error)
	affects(ctx context.Context, sel selection, e *history.Edit) (bool, error)
}

// Draft writes the next segment of a stream. It has the oldest unsealed rows up to last, but only those of one UTC day.
// The draft has no effect until [history.PutSegment] commits it.
func (s *Store) Draft(ctx context.Context, stream history.Stream, last uint64) (*history.Segment, error) {
	g := &history.Segment{Stream: stream, First: s.Catalogue().Sealed(stream) + 1, Last: last}
	return g, s.sealers[stream].draft(ctx, g, new(history.Edit), origin{})
}

// Rewrite writes a draft of the next revision of a segment.
func (s *Store) Rewrite(ctx context.Context, old *history.Segment, e *history.Edit) (*history.Segment, error) {
	g := *old
	g.Former = cmp.Or(g.Folder, g.Former)
	g.Revision, g.Folder, g.Shortened = g.Revision+1, 0, max(g.Shortened, e.Shorten)
	return &g, s.sealers[g.Stream].draft(ctx, &g, e, origin{})
}

// Revert writes a draft of the next revision of a segment from the tail, which undoes all purges and erasures.
func (s *Store) Revert(ctx context.Context, old *history.Segment) (*history.Segment, error) {
	g := *old
	g.Former = cmp.Or(g.Folder, g.Former)
	g.Revision, g.Folder, g.Shortened = g.Revision+1, 0, 0
	return &g, s.sealers[g.Stream].draft(ctx, &g, new(history.Edit), origin{tail: true})
}

// Adopt writes a draft from another revision of a segment than the catalogue knows. After a restore, a bucket may have
// nothing else. The content must have been written by this cluster. Unless revert is set, it must be a later revision.
func (s *Store) Adopt(ctx context.Context, old *history.Segment, content io.Reader, revert bool) (*history.Segment, error) {
	g := *old
	g.Former = cmp.Or(g.Folder, g.Former)
	return &g, s.withPartial(func(f *os.File) error {
		hash := sha256.New()
		size, err := io.Copy(io.MultiWriter(f, hash), io.LimitReader(content, 2*maxSegmentBytes))
		if err != nil {
			return err
		}
		g.Bytes, g.Sum = size, [32]byte(hash.Sum(nil))
		label, err := s.sealers[g.Stream].verify(ctx, &g, f)
		if err != nil {
			return cmp.Or(ctx.Err(), fmt.Errorf("%w: %v", ErrWrongHash, err))
		}
		var found history.Segment
		if core.Decode(label[sha256.Size:], &found) != nil || found.Link != old.Link || found.Booked != old.Booked {
			return ErrWrongHash
		}
		if found.Revision <= old.Revision && !revert {
			return ErrEarlier
		}
		g.Revision, g.Folder, g.Shortened, g.Recount = max(found.Revision, old.Revision+1), 0, found.Shortened, found.Recount
		return s.sealers[g.Stream].draft(ctx, &g, new(history.Edit), origin{file: f})
	})
}

// CheckDraft reads an installed draft back. Unless e is nil, the draft must also have this node's own rows after that
// edit; otherwise the error is [ErrDifferent].
func (s *Store) CheckDraft(ctx context.Context, g *history.Segment, e *history.Edit) error {
	f, err := s.OpenLocal(g)
	if err != nil {
		return err
	}
	defer f.Close()
	label, err := s.sealers[g.Stream].verify(ctx, g, f)
	if err != nil || e == nil {
		return err
	}
	return s.sealers[g.Stream].compare(ctx, g, e, label)
}

// digest computes the label of a file. A label is an HMAC of the rows and of the segment's description, followed by
// that description. Unlike the hash of the file, it does not depend on the version of the Parquet library.
type digest[T any] struct {
	*stream[T]
	mac   hash.Hash
	buf   []byte
	bytes int
}

func (st *stream[T]) newDigest() *digest[T] {
	return &digest[T]{stream: st, mac: hmac.New(sha256.New, append([]byte("segment "), st.store.Catalogue().Key[:]...))}
}

func (d *digest[T]) add(r *T) error {
	d.buf = d.identity(d.buf[:0], r)
	d.bytes += len(d.buf)
	_, err := d.mac.Write(d.buf)
	return err
}

func (d *digest[T]) label(description []byte) []byte {
	d.mac.Write(description)
	return append(d.mac.Sum(nil), description...)
}

func (d *digest[T]) check(label []byte) error {
	if len(label) < sha256.Size || !hmac.Equal(label, d.label(label[sha256.Size:])) {
		return ErrDifferent
	}
	return nil
}

// origin says where the rows of a segment are read. The zero value means the current revision.
type origin struct {
	file *os.File
	tail bool // the rows as they were before any edit
}

// read visits the rows of a segment.
func (st *stream[T]) read(ctx context.Context, g *history.Segment, from origin, visit func(*T) error) error {
	if from.file == nil {
		return st.scan(ctx, selection{deferrable: true, span: SpanOf(g), tailOnly: from.tail}, visit)
	}
	return (&scanner[T]{stream: st, selection: selection{deferrable: true, span: SpanOf(g)}, visit: visit, resumed: time.Now()}).readSegment(ctx, g, from.file)
}

// draft writes the rows of g after an edit, and completes the description in g.
func (st *stream[T]) draft(ctx context.Context, g *history.Segment, e *history.Edit, from origin) error {
	source, sum := *g, st.newDigest()
	g.Last, g.From, g.To, g.Uncharged, g.Bytes, g.Sum = g.First-1, math.MaxInt64, 0, 0, 0, [32]byte{}
	return st.store.create(g, func(out io.Writer) error {
		w, err := st.format(st.store.Catalogue().Serials).NewWriter(out, int(source.Rows()))
		if err != nil {
			return err
		}
		check := st.newCheck(g.First)
		err = st.read(ctx, &source, from, func(r *T) error {
			if (g.Revision == 0 || from.tail) && !check(r) {
				return ErrMissing
			}
			if st.edit(e, r) {
				g.Recount = max(g.Recount, e.Order.At)
			}
			h := st.header(r)
			full := g.Revision == 0 && h.seq > g.First && (core.DayOf(h.booked) != core.DayOf(g.Booked) || sum.bytes > maxSegmentBytes)
			if full || h.seq != g.Last+1 {
				return ErrStop
			}
			g.Last, g.From, g.To, g.Booked = h.seq, min(g.From, h.filed), max(g.To, h.filed), h.booked
			if g.Revision == 0 {
				g.Link = h.link
			}
			if h.uncharged {
				g.Uncharged++
			}
			return cmp.Or(sum.add(r), w.Write(r))
		})
		if err != nil || g.Last < g.First || g.Revision > 0 && g.Last != source.Last {
			return cmp.Or(err, ErrMissing)
		}
		return w.Close(sum.label(core.Encode(nil, g)))
	}, nil)
}

// verify checks that a file's rows match its label, and returns the label.
func (st *stream[T]) verify(ctx context.Context, g *history.Segment, f *os.File) ([]byte, error) {
	file, err := st.format(core.Serials{}).Open(f, g.Bytes, g.First, g.Last)
	if err != nil {
		return nil, err
	}
	label, err := file.Label()
	sum := st.newDigest()
	if err := cmp.Or(err, st.read(ctx, g, origin{file: f}, sum.add)); err != nil {
		return nil, err
	}
	if sum.check(label) != nil {
		return nil, errors.New("the file's rows do not match its label")
	}
	return label, nil
}

func (st *stream[T]) compare(ctx context.Context, g *history.Segment, e *history.Edit, label []byte) error {
	sum, rows := st.newDigest(), uint64(0)
	err := st.read(ctx, g, origin{}, func(r *T) error {
		st.edit(e, r)
		rows++
		return sum.add(r)
	})
	if err != nil || rows != g.Rows() {
		return cmp.Or(err, ErrMissing)
	}
	return sum.check(label)
}

func (st *stream[T]) index(g *history.Segment, f *os.File) ([]byte, error) {
	file, err := st.format(core.Serials{}).Open(f, g.Bytes, g.First, g.Last)
	if err != nil {
		return nil, err
	}
	return file.Index()
}

// Booked returns when a row was booked, or 0 if the row does not exist.
func (s *Store) Booked(ctx context.Context, stream history.Stream, seq uint64) (core.Time, error) {
	return s.sealers[stream].booked(ctx, seq)
}

func (st *stream[T]) booked(ctx context.Context, seq uint64) (core.Time, error) {
	rows, err := st.collect(ctx, Span{seq, seq}, 1)
	if len(rows) == 0 {
		return 0, err
	}
	return st.header(&rows[0]).booked, nil
}

// Affects reports whether an order would change a row of a segment.
func (s *Store) Affects(ctx context.Context, g *history.Segment, o *history.Order) (bool, error) {
	var sel selection
	switch {
	case g.First > o.Last[g.Stream] || g.Lost:
		return false, nil
	case g.Stream == history.CDRs && (o.Erase.Account != "" || o.Purge.To != 0 && g.Uncharged > 0):
		sel = (&Query{Account: o.Erase.Account, From: o.Purge.From, To: o.Purge.To}).selection()
	case o.Erase.Account == "":
		return false, nil
	case g.Stream == history.Transfers:
		sel = bookSelection(o.Erase.Books()...)
	}
	sel.span = SpanOf(g)
	return s.sealers[g.Stream].affects(ctx, sel, &history.Edit{Order: *o})
}

func (st *stream[T]) affects(ctx context.Context, sel selection, e *history.Edit) (found bool, err error) {
	var before, after []byte
	encode := func(dst []byte, r *T) []byte {
		c := wire.ClippingEncoder(dst[:0])
		st.fields(r, c)
		return c.Buffer()
	}
	err = st.scan(ctx, sel, func(r *T) error {
		before = encode(before, r)
		st.edit(e, r)
		if after = encode(after, r); bytes.Equal(before, after) {
			return nil
		}
		found = true
		return ErrStop
	})
	return found, err
}

// ScrubTail reads the unsealed rows up to last, and verifies CDRs against their hash chain. A bad row becomes a gap. The
// error wraps [ErrMissing] if there is a gap.
func (s *Store) ScrubTail(ctx context.Context, stream history.Stream, last uint64) error {
	return s.sealers[stream].scrub(ctx, Span{s.Catalogue().Sealed(stream) + 1, last})
}

func (st *stream[T]) scrub(ctx context.Context, span Span) error {
	check := st.newCheck(span.First)
	return st.scan(ctx, selection{deferrable: true, minRest: scrubRest, span: span}, func(r *T) error {
		if !check(r) {
			return ErrMissing
		}
		return nil
	})
}

// checkChain returns a function that verifies the CDRs in the tail from next on, in order. It discards a bad CDR.
func (s *Store) checkChain(next uint64) func(*cdrs.CDR) bool {
	c := s.Catalogue()
	link, known, hasher := c.ExpiredLink, next == c.Expired[history.CDRs]+1, table.NewHasher(c.Key)
	if g := c.Find(history.CDRs, next-1); g != nil {
		link, known = g.Link, !g.Lost && g.Last == next-1
	}
	return func(r *cdrs.CDR) bool {
		stored := r.Link
		if known && r.Seq == next && cdrs.Link(&hasher, link, r) != stored {
			if g := s.Catalogue().Find(history.CDRs, r.Seq); g == nil || !s.Has(g) && !g.InBucket() { // otherwise it has been sealed and rewritten meanwhile
				s.Discard(history.CDRs, Span{r.Seq, r.Seq}, fmt.Errorf("CDR %d: %w", r.Seq, core.ErrChain))
			}
			return false
		}
		link, known, next = stored, true, r.Seq+1
		return true
	}
}

// uncheckedRows is the check of the streams whose rows only another node can verify.
func uncheckedRows[T any](uint64) func(*T) bool { return func(*T) bool { return true } }
