package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/data/cdr"
)

const (
	rpcCDRs = "cdr.range"
	// FillEvery is how often a node checks for missing CDRs and transfers. They can be missing only after a snapshot
	// has been installed.
	FillEvery = 2 * time.Second
	// fillRows and fillBytes limit the size of one response to well below cluster.MaxMessage.
	fillRows  = 2000
	fillBytes = 2 << 20
	// fillLoad is the number of rows written in one transaction. It is large enough for many rows to share index pages,
	// and small enough to delay the CDRs of new calls by less than a second.
	fillLoad = 30_000
)

// rows is a response with encoded CDRs and transfers for a node that is missing them.
type rows struct{ cdrs, transfers [][]byte }

func (r *rows) fields(c *wire.Codec) {
	each := func(c *wire.Codec, b *[]byte) { c.Bytes(b, fillBytes) }
	wire.Slice(c, &r.cdrs, fillRows, each)
	wire.Slice(c, &r.transfers, fillRows, each)
}

// wanted is the body of a request to another node. It names the ranges of CDRs and ledger transfers to send.
type wanted struct{ cdrs, transfers cdr.Span }

func (w *wanted) fields(c *wire.Codec) {
	for _, n := range []*uint64{&w.cdrs.First, &w.cdrs.Last, &w.transfers.First, &w.transfers.Last} {
		c.Uint(n)
	}
}

// handleFill registers the handler that sends CDRs and transfers to nodes that are missing them.
func (k *Maintainer) handleFill() {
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

// Fill deletes expired rows and then fetches missing rows from other nodes. It returns when no gap is left
// or when no node can supply the next gap.
func (k *Maintainer) Fill(ctx context.Context) {
	k.expire()
	if err := k.fillChanges(ctx); err != nil {
		k.Logger.Warn("storing a missing part of the audit trail failed", "err", err)
	}
	for w, missing := k.gap(); missing && ctx.Err() == nil; w, missing = k.gap() {
		begun := time.Now()
		filled, err := k.fill(ctx, w)
		if err != nil {
			k.Logger.Warn("fetching missing cdrs failed", "first", w.cdrs.First, "last", w.cdrs.Last, "filled", filled, "err", err)
			return
		}
		k.Logger.Info("missing cdrs fetched", "first", w.cdrs.First, "last", w.cdrs.Last, "filled", filled, "took", time.Since(begun))
	}
}

// gap returns the oldest missing range of CDRs and of transfers, and reports whether anything is missing.
func (k *Maintainer) gap() (w wanted, missing bool) {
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

// part returns the first part of a request for missing CDRs and ledger transfers. It shortens both ranges of sequence
// numbers, so that the requested rows fit in one response.
func (w wanted) part() wanted {
	w.cdrs.Last = min(w.cdrs.Last, w.cdrs.First+fillRows/2-1)
	w.transfers.Last = min(w.transfers.Last, w.transfers.First+fillRows/2-1)
	return w
}

// behind removes the given number of rows from the start of a range of sequence numbers and returns the rest. It
// returns the zero Span if nothing remains.
func behind(s cdr.Span, rows int) cdr.Span {
	if s.First += uint64(rows); s.First > s.Last {
		return cdr.Span{}
	}
	return s
}

// fill asks each live node in turn until one supplies rows of the gap. It returns the number of rows stored.
func (k *Maintainer) fill(ctx context.Context, w wanted) (filled int, err error) {
	last := errors.New("no other node has the missing data")
	for _, m := range k.Cluster.Status().Members {
		if m.ID == string(k.Node) || !m.Alive {
			continue
		}
		filled, err := k.fillFrom(ctx, m.ID, w)
		if filled > 0 {
			return filled, nil // any rows still missing form the next gap
		}
		if err != nil {
			last = fmt.Errorf("rows from %s: %w", m.ID, err) // another node may have a valid copy
		}
	}
	return 0, last
}

// load is a batch of CDRs and transfers that is written in one transaction.
type load struct {
	cdrs      []calls.CDR
	transfers []ledger.Transfer
}

func (l *load) rows() int { return len(l.cdrs) + len(l.transfers) }

// fillFrom fetches the rows of a gap from peer and stores them. It writes each batch while it fetches the next. It
// returns the number of rows stored.
func (k *Maintainer) fillFrom(ctx context.Context, peer string, w wanted) (filled int, err error) {
	before, err := k.linkBefore(ctx, w.cdrs)
	if err != nil {
		return 0, err
	}
	written := make(chan error, 1) // result of writing the previous batch
	written <- nil
	writing := 0 // number of rows in the batch being written
	for more := true; more; {
		var l load
		l, more, err = k.fetch(ctx, peer, &w, &before)
		if failed := <-written; failed != nil {
			return filled, failed
		}
		filled, writing = filled+writing, l.rows()
		go func() {
			written <- contain.Try(k.Logger, "copying CDRs", func() error { return k.CDRs.Fill(l.cdrs, l.transfers) })
		}()
	}
	if failed := <-written; failed != nil {
		return filled, failed
	}
	return filled + writing, err
}

// fetch gets the next batch of missing CDRs and ledger transfers from another node. It removes them from w, which lists
// the missing ranges, and sets *before to the chain hash of the last CDR fetched. The boolean result is false once
// nothing is missing or the other node has nothing more to send.
func (k *Maintainer) fetch(ctx context.Context, peer string, w *wanted, before *core.Hash) (l load, more bool, err error) {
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
		transfers = unbroken(transfers, w.transfers, func(t *ledger.Transfer) uint64 { return t.Seq })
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

// decodeRows decodes a peer's response into CDRs and transfers.
func decodeRows(b []byte) (cdrs []calls.CDR, transfers []ledger.Transfer, err error) {
	var r rows
	d := wire.Decoder(b)
	r.fields(d)
	if err := d.Finish(); err != nil {
		return nil, nil, err
	}
	cdrs = make([]calls.CDR, len(r.cdrs))
	transfers = make([]ledger.Transfer, len(r.transfers))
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

// unbroken sorts rows by sequence number and returns the leading rows that are numbered gap.First, gap.First+1 and so
// on. It stops at the first missing number.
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

// linkBefore returns the hash chain link of the CDR just before gap, which is needed to verify the first CDR in the
// gap.
func (k *Maintainer) linkBefore(ctx context.Context, gap cdr.Span) (before core.Hash, err error) {
	if gap.First <= max(k.CDRs.Horizon().CDR, 1) {
		k.State.View(func(s *fsm.State) { _, before = s.Ledger.Horizon() })
		return before, nil
	}
	r, found, err := k.CDRs.Get(ctx, gap.First-1)
	if err != nil || !found {
		return before, fmt.Errorf("cdr %d before the gap: %w", gap.First-1, cmp.Or(err, errMissing))
	}
	return r.Link, nil
}

// verified checks CDRs that were fetched to fill a gap in the local store. It returns the CDRs that follow
// consecutively from the start of the gap. They must continue the hash chain from the CDR that precedes the gap, whose
// hash is passed in. If they fill the whole gap, the chain must also continue into the next stored CDR.
func (k *Maintainer) verified(ctx context.Context, before core.Hash, gap cdr.Span, rows []calls.CDR) ([]calls.CDR, error) {
	rows = unbroken(rows, gap, func(r *calls.CDR) uint64 { return r.Seq })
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
	var chain cdrs.Chain
	k.State.View(func(s *fsm.State) { chain = s.Calls.Chain() })
	if err := chain.Verify(before, check); err != nil {
		k.Logger.Error("alarm", "kind", "cdr", "text", err)
		return nil, err
	}
	return rows, nil
}

// errMissing means that a CDR that should be in the store was not found.
var errMissing = errors.New("missing")
