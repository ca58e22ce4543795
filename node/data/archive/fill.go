package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/node/data/cdr"
)

const (
	rpcCDRs = "cdr.range"
	// FillEvery is how often a node looks whether rows are missing: it matters
	// after a snapshot install only.
	FillEvery = 2 * time.Second
	// fillRows and fillBytes bound one answer, far below cluster.MaxMessage.
	fillRows  = 2000
	fillBytes = 2 << 20
	// fillLoad is how many rows are written at once: many share the pages of the
	// indexes, and the rows of new calls wait for less than a second meanwhile.
	fillLoad = 30_000
)

// rows are CDRs and transfers on their way to a peer that misses them.
type rows struct{ cdrs, transfers [][]byte }

func (r *rows) fields(c *wire.Codec) {
	each := func(c *wire.Codec, b *[]byte) { c.Bytes(b, fillBytes) }
	wire.Slice(c, &r.cdrs, fillRows, each)
	wire.Slice(c, &r.transfers, fillRows, each)
}

// wanted are the spans that a node asks for.
type wanted struct{ cdrs, transfers cdr.Span }

func (w *wanted) fields(c *wire.Codec) {
	for _, n := range []*uint64{&w.cdrs.First, &w.cdrs.Last, &w.transfers.First, &w.transfers.Last} {
		c.Uint(n)
	}
}

// handleFill answers peers that miss rows.
func (k *Keeper) handleFill() {
	k.Cluster.HandleAll(rpcCDRs, func(ctx context.Context, from string, req []byte) ([]byte, error) {
		var w wanted
		d := wire.Decoder(req)
		w.fields(d)
		if err := d.Finish(); err != nil {
			return nil, err
		}
		var out rows
		var err error
		if out.cdrs, out.transfers, err = k.CDRs.Encoded(ctx, w.cdrs, w.transfers, fillRows, fillBytes); err != nil {
			return nil, err
		}
		c := wire.Encoder(nil)
		out.fields(c)
		return c.Buffer(), c.Err()
	})
}

// Fill fills gap after gap until there is none or the peers do not help.
func (k *Keeper) Fill(ctx context.Context) {
	k.expire()
	for w, missing := k.gap(); missing && ctx.Err() == nil; w, missing = k.gap() {
		begun := time.Now()
		filled, err := k.fill(ctx, w)
		if err != nil {
			k.Logger.Warn("missing cdrs not filled", "first", w.cdrs.First, "last", w.cdrs.Last, "filled", filled, "err", err)
			return
		}
		k.Logger.Info("missing cdrs filled", "first", w.cdrs.First, "last", w.cdrs.Last, "filled", filled, "took", time.Since(begun))
	}
}

// gap returns the oldest missing spans.
func (k *Keeper) gap() (w wanted, missing bool) {
	var lastCDR, lastTransfer uint64
	k.State.View(func(s *fsm.State) { lastCDR, lastTransfer = s.Counts().CDRs, s.Counts().Transfers })
	cdrs, transfers := k.CDRs.Missing(lastCDR, lastTransfer)
	if len(cdrs) > 0 {
		w.cdrs = cdrs[0]
	}
	if len(transfers) > 0 {
		w.transfers = transfers[0]
	}
	return w, len(cdrs)+len(transfers) > 0
}

// part is the beginning of what is wanted, as much as one answer holds.
func (w wanted) part() wanted {
	w.cdrs.Last = min(w.cdrs.Last, w.cdrs.First+fillRows/2-1)
	w.transfers.Last = min(w.transfers.Last, w.transfers.First+fillRows/2-1)
	return w
}

// behind is the rest of a span after so many rows of it; nothing is Span{}.
func behind(s cdr.Span, rows int) cdr.Span {
	if s.First += uint64(rows); s.First > s.Last {
		return cdr.Span{}
	}
	return s
}

// fill asks the peers in turn until one has rows of the gap.
func (k *Keeper) fill(ctx context.Context, w wanted) (filled int, err error) {
	last := errors.New("no peer has them")
	for _, m := range k.Cluster.Status().Members {
		if m.ID == string(k.Node) || !m.Alive {
			continue
		}
		filled, err := k.fillFrom(ctx, m.ID, w)
		if filled > 0 {
			return filled, nil // what is still missing is the next gap
		}
		if err != nil {
			last = fmt.Errorf("rows from %s: %w", m.ID, err) // another one may have them right
		}
	}
	return 0, last
}

// load is what is written in one transaction.
type load struct {
	cdrs      []fsm.CDR
	transfers []fsm.Transfer
}

func (l *load) rows() int { return len(l.cdrs) + len(l.transfers) }

// fillFrom stores what a peer has of a gap: one load is written while the next one
// comes. It returns how many rows were stored.
func (k *Keeper) fillFrom(ctx context.Context, peer string, w wanted) (filled int, err error) {
	before, err := k.linkBefore(ctx, w.cdrs)
	if err != nil {
		return 0, err
	}
	written := make(chan error, 1) // the result of the load before
	written <- nil
	writing := 0 // rows in it
	for more := true; more; {
		var l load
		l, more, err = k.fetch(ctx, peer, &w, &before)
		if failed := <-written; failed != nil {
			return filled, failed
		}
		filled, writing = filled+writing, l.rows()
		go func() { written <- k.CDRs.Fill(l.cdrs, l.transfers) }()
	}
	if failed := <-written; failed != nil {
		return filled, failed
	}
	return filled + writing, err
}

// fetch gets the next load of a gap and takes it off what is wanted. There is no more
// when the peer has none.
func (k *Keeper) fetch(ctx context.Context, peer string, w *wanted, before *fsm.Hash) (l load, more bool, err error) {
	for l.rows() < fillLoad {
		if w.cdrs.Last == 0 && w.transfers.Last == 0 {
			return l, false, nil
		}
		ask := w.part()
		c := wire.Encoder(nil)
		ask.fields(c)
		b, err := k.Cluster.Call(ctx, peer, rpcCDRs, c.Buffer())
		if err != nil {
			return l, false, err
		}
		cdrs, transfers, err := decodeRows(b)
		if err == nil {
			cdrs, err = k.verified(ctx, *before, w.cdrs, cdrs)
		}
		if err != nil {
			return l, false, err
		}
		transfers = unbroken(transfers, w.transfers, func(t *fsm.Transfer) uint64 { return t.Seq })
		if len(cdrs)+len(transfers) == 0 {
			return l, false, nil
		}
		if len(cdrs) > 0 {
			*before = cdrs[len(cdrs)-1].Link
		}
		l.cdrs, l.transfers = append(l.cdrs, cdrs...), append(l.transfers, transfers...)
		w.cdrs, w.transfers = behind(w.cdrs, len(cdrs)), behind(w.transfers, len(transfers))
	}
	return l, true, nil
}

// decodeRows reads the answer of a peer.
func decodeRows(b []byte) (cdrs []fsm.CDR, transfers []fsm.Transfer, err error) {
	var r rows
	d := wire.Decoder(b)
	r.fields(d)
	if err := d.Finish(); err != nil {
		return nil, nil, err
	}
	cdrs = make([]fsm.CDR, len(r.cdrs))
	transfers = make([]fsm.Transfer, len(r.transfers))
	for i, b := range r.cdrs {
		if cdrs[i], err = fsm.DecodeCDR(b); err != nil {
			return nil, nil, err
		}
	}
	for i, b := range r.transfers {
		if transfers[i], err = fsm.DecodeTransfer(b); err != nil {
			return nil, nil, err
		}
	}
	return cdrs, transfers, nil
}

// unbroken returns those of some rows that follow each other from the beginning of a
// gap.
func unbroken[T any](rows []T, gap cdr.Span, seq func(*T) uint64) []T {
	if gap.Last == 0 {
		return nil
	}
	slices.SortFunc(rows, func(a, b T) int { return cmp.Compare(seq(&a), seq(&b)) })
	have := 0
	for have < len(rows) && seq(&rows[have]) == gap.First+uint64(have) {
		have++
	}
	return rows[:have]
}

// linkBefore returns the link of the record before a gap, which vouches for the first
// one in it.
func (k *Keeper) linkBefore(ctx context.Context, gap cdr.Span) (before fsm.Hash, err error) {
	if gap.First <= max(k.CDRs.Horizon().CDR, 1) {
		k.State.View(func(s *fsm.State) { _, before = s.Horizon() })
		return before, nil
	}
	r, found, err := k.CDRs.Get(ctx, gap.First-1)
	if err != nil || !found {
		return before, fmt.Errorf("cdr %d before the gap: %w", gap.First-1, cmp.Or(err, errMissing))
	}
	return r.Link, nil
}

// verified returns the rows at the beginning of a gap, once it is sure that they are
// the cluster's: the link before the gap vouches for the first of them, and they for
// the row behind the gap.
func (k *Keeper) verified(ctx context.Context, before fsm.Hash, gap cdr.Span, rows []fsm.CDR) ([]fsm.CDR, error) {
	rows = unbroken(rows, gap, func(r *fsm.CDR) uint64 { return r.Seq })
	check := rows
	if uint64(len(rows)) == gap.Len() {
		next, found, err := k.CDRs.Get(ctx, gap.Last+1)
		if err != nil {
			return nil, err
		}
		if found {
			check = append(slices.Clip(rows), next)
		}
	}
	var chain fsm.Chain
	k.State.View(func(s *fsm.State) { chain = s.Chain() })
	if err := chain.Verify(before, check); err != nil {
		k.Logger.Error("alarm", "kind", "cdr", "text", err)
		return nil, err
	}
	return rows, nil
}

// errMissing says that a row that must be there is not.
var errMissing = errors.New("missing")
