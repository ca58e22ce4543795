package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/data/cdr"
)

const (
	rpcRows = "history.rows"
	// These limit the size of one response to well below cluster.MaxMessage. A transfer is far smaller than a CDR.
	fillRows      = 1000
	fillTransfers = 4000
	fillBytes     = 2 << 20
)

// wanted is a request for unsealed CDRs or transfers.
type wanted [history.Audit]cdr.Span

// Fields implements [core.Encodable].
func (w *wanted) Fields(c *wire.Codec) {
	for i := range w {
		c.Uint(&w[i].First)
		c.Uint(&w[i].Last)
	}
}

// rows is the response to wanted.
type rows struct {
	cdrs      []calls.CDR
	transfers []ledger.Transfer
}

// Fields implements [core.Encodable].
func (r *rows) Fields(c *wire.Codec) {
	wire.Slice(c, &r.cdrs, fillRows, core.WireEach[calls.CDR])
	wire.Slice(c, &r.transfers, fillTransfers, core.WireEach[ledger.Transfer])
}

func (k *Maintainer) serveRows(ctx context.Context, _ string, req []byte) (b []byte, err error) {
	var w wanted
	var out rows
	if err := core.Decode(req, &w); err != nil {
		return nil, err
	}
	for stream := range history.Audit { // sealed rows may have been edited, and are copied as files
		w[stream].First = max(w[stream].First, k.CDRs.Catalogue().Sealed(stream)+1)
	}
	limit := fillRows
	if w[history.CDRs].Last == 0 {
		limit = fillTransfers
	}
	out.cdrs, out.transfers, err = k.CDRs.Range(ctx, w[history.CDRs], w[history.Transfers], limit)
	k.noteCopied(&out)
	for b = core.Encode(nil, &out); len(b) > fillBytes && len(out.cdrs)+len(out.transfers) > 1; b = core.Encode(b[:0], &out) {
		out.cdrs, out.transfers = out.cdrs[:len(out.cdrs)/2], out.transfers[:len(out.transfers)/2]
	}
	return b, err
}

// noteCopied gives a repair priority over other background work if it needs more than one response.
func (k *Maintainer) noteCopied(r *rows) {
	if len(r.cdrs) == fillRows || len(r.transfers) == fillTransfers {
		k.CDRs.NoteRepair()
	}
}

// tailGaps returns the unsealed rows of a stream that this node lacks, oldest first.
func (k *Maintainer) tailGaps(stream history.Stream) []cdr.Span {
	sealed := k.CDRs.Catalogue().Sealed(stream)
	gaps := slices.DeleteFunc(k.CDRs.Gaps(stream, k.CDRs.Newest(stream)), func(gap cdr.Span) bool { return gap.Last <= sealed })
	if len(gaps) > 0 {
		gaps[0].First = max(gaps[0].First, sealed+1)
	}
	return gaps
}

// Fill fetches the unsealed rows that this node lacks, because it has installed a snapshot or has found damage.
func (k *Maintainer) Fill(ctx context.Context) {
	for stream := range history.Streams {
		k.fill(ctx, stream)
	}
}

func (k *Maintainer) fill(ctx context.Context, stream history.Stream) {
	if stream == history.Audit {
		if err := k.fillChanges(ctx); err != nil {
			k.Logger.Warn("storing a missing part of the audit trail failed", "err", err)
		}
		return
	}
	if k.CDRs.Catalogue().Key == [16]byte{} || len(k.tailGaps(stream)) == 0 { // without a key, the state has not been loaded yet
		return
	}
	for _, peer := range k.rowSources(stream) {
		for _, gap := range k.tailGaps(stream) {
			if err := k.fillFrom(ctx, peer, stream, gap); err != nil && ctx.Err() == nil {
				k.Logger.Warn("fetching missing rows failed", "table", stream, "first", gap.First, "last", gap.Last, "node", peer, "err", err)
			}
		}
	}
}

// rowSources returns the peers in the order in which they are asked for rows. Witnesses come last, because they are
// trusted less, and transfers have no hash chain that would reveal a forgery.
func (k *Maintainer) rowSources(stream history.Stream) []string {
	var full, witnesses []string
	peers := k.peers()
	k.State.View(func(s *fsm.State) {
		for _, peer := range peers {
			if m := s.Members.FindMember(core.NodeID(peer)); m != nil && !m.Witness {
				full = append(full, peer)
			} else {
				witnesses = append(witnesses, peer)
			}
		}
	})
	if stream == history.Transfers { // so that two nodes share the work
		slices.Reverse(full)
	}
	return append(full, witnesses...)
}

// fillFrom stores the rows that a peer has of a gap.
func (k *Maintainer) fillFrom(ctx context.Context, peer string, stream history.Stream, gap cdr.Span) error {
	var w wanted
	for w[stream] = gap; w[stream].First <= gap.Last; {
		var got rows
		b, err := k.Cluster.Call(ctx, peer, rpcRows, core.Encode(nil, &w))
		if err := cmp.Or(err, core.Decode(b, &got)); err != nil {
			return err
		}
		var span cdr.Span
		if stream == history.CDRs {
			got.cdrs, span = consecutive(got.cdrs, w[stream], func(r *calls.CDR) uint64 { return r.Seq })
			got.transfers, err = nil, k.verify(ctx, got.cdrs)
		} else {
			got.transfers, span = consecutive(got.transfers, w[stream], func(t *ledger.Transfer) uint64 { return t.Seq })
			got.cdrs = nil
		}
		if err != nil || span.Last == 0 {
			return err
		}
		if err := k.CDRs.Fill(got.cdrs, got.transfers); err != nil {
			return err
		}
		k.noteCopied(&got)
		w[stream].First = span.Last + 1
	}
	return nil
}

// consecutive returns the leading rows that follow each other within a gap, and their sequence numbers.
func consecutive[T any](rows []T, gap cdr.Span, seq func(*T) uint64) (_ []T, span cdr.Span) {
	for i := range rows {
		n := seq(&rows[i])
		if n < gap.First || n > gap.Last || i > 0 && n != span.Last+1 {
			return rows[:i], span
		}
		span = cdr.Span{First: cmp.Or(span.First, n), Last: n}
	}
	return rows, span
}

// verify checks consecutive CDRs against the hash chain, including the links to the CDRs before and after them. If the
// previous CDR is missing too, the first CDR can be checked only when it is sealed.
func (k *Maintainer) verify(ctx context.Context, rows []calls.CDR) error {
	if len(rows) == 0 {
		return nil
	}
	c := k.CDRs.Catalogue()
	link, known := c.SealedLink()
	if rows[0].Seq <= c.Sealed(history.CDRs) {
		return errors.New("the rows have been sealed in the meantime")
	} else if rows[0].Seq > c.Sealed(history.CDRs)+1 {
		var before calls.CDR
		before, known, _ = k.CDRs.Get(ctx, rows[0].Seq-1)
		link = before.Link
	}
	if next, found, _ := k.CDRs.Get(ctx, rows[len(rows)-1].Seq+1); found {
		rows = append(slices.Clip(rows), next)
	}
	if !known {
		link, rows = rows[0].Link, rows[1:]
	}
	return cdrs.Chain{Key: c.Key}.Verify(link, rows)
}
