package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/cards"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/schema"
	"tandem/node/data/archive"
	"tandem/node/data/cdr"
)

// page is the number of rows that are read at once.
const page = 10_000

// history writes the CDRs, the transfers and the audit trail.
func (x *exporter) history(ctx context.Context) error {
	horizon, head := archive.Horizon(x.state), &x.env.Head
	if err := x.rows.Expire(horizon); err != nil {
		return err
	}
	calls := cdr.Span{First: max(horizon.CDR, 1), Last: head.CDRs}
	transfers := cdr.Span{First: max(horizon.Transfer, 1), Last: head.Transfers - uint64(len(x.added))}
	missingCalls, missingTransfers := x.rows.Missing(calls.Last, transfers.Last)
	if err := x.skipGaps("CDRs", &calls, missingCalls); err != nil {
		return err
	}
	if err := x.skipGaps("transfers", &transfers, missingTransfers); err != nil {
		return err
	}
	if err := x.writeRows(ctx, "history/cdrs.jsonl", calls, cdr.Span{}, nil); err != nil {
		return err
	}
	if err := x.writeRows(ctx, "history/transfers.jsonl", cdr.Span{}, transfers, x.added); err != nil {
		return err
	}
	return x.audit(ctx)
}

// skipGaps lets a range of rows begin after its last gap, because an export has no gaps.
func (x *exporter) skipGaps(rows string, all *cdr.Span, gaps []cdr.Span) error {
	if len(gaps) == 0 {
		return nil
	}
	last := gaps[len(gaps)-1]
	all.First = last.Last + 1
	return x.lose(fmt.Sprintf("the %s %d to %d are missing, so all %[1]s before them are left out too", rows, last.First, last.Last),
		"use another node or backup")
}

// writeRows writes a range of CDRs or a range of transfers, followed by further transfers.
func (x *exporter) writeRows(ctx context.Context, name string, calls, transfers cdr.Span, more []ledger.Transfer) (err error) {
	x.out.write(name, func(add func(object)) {
		for {
			someCalls, someTransfers, failed := x.rows.Range(ctx, calls, transfers, page)
			if err = errors.Join(failed, ctx.Err()); err != nil || len(someCalls)+len(someTransfers) == 0 {
				break
			}
			for _, r := range someCalls {
				add(x.cdr(r))
				calls.First = r.Seq + 1
			}
			for _, t := range someTransfers {
				add(x.transfer(t))
				transfers.First = t.Seq + 1
			}
		}
		for _, t := range more {
			add(x.transfer(t))
		}
	})
	return err
}

func (x *exporter) cdr(r cdrs.CDR) object {
	// A node may have stopped before it had carried out a purge. Later releases have no mode for an erased CDR.
	if r.Mode == cdrs.ModePurged || slices.ContainsFunc(x.env.Head.Purges, func(p core.Purge) bool { return r.SelectedBy(&p) }) {
		r = cdrs.CDR{Seq: r.Seq, Mode: cdrs.ModeNone, Started: r.Ended, Ended: r.Ended, At: r.At, Detail: "erased"}
	}
	line := fields(&r)
	drop(line, "Link")
	rename(line, "Vendor", "Carrier", "Ingress", "MappingGateway", "Egress", "RoutingGateway", "EgressAddr", "DestinationAddr", "Agents", "Resellers")
	if phone, found := strings.CutPrefix(r.Ingress, core.PhonePrefix); found && r.Mode == cdrs.ModePhone {
		line["Phone"] = phone
	}
	if batch, card := cards.OfAccount(r.Account); x.state.Cards.FindCard(card) != nil {
		line["Card"], line["CardBatch"] = card, batch
	}
	return line
}

// audit writes the audit trail. A backup has only its newest part, which the state holds.
func (x *exporter) audit(ctx context.Context) error {
	var changes []access.Audited
	x.each(core.RecordAudited, func(_, record any) { changes = append(changes, *record.(*access.Audited)) })
	if err := x.rows.FillChanges(changes); err != nil {
		return err
	}
	gaps, missing := x.rows.MissingChanges(x.env.Head.Changes), uint64(0)
	for _, gap := range gaps {
		missing += gap.Last - gap.First + 1
	}
	if missing > 0 {
		loss := fmt.Sprintf("%d entries of the audit trail are missing, the first is %d and the last is %d", missing, gaps[0].First, gaps[len(gaps)-1].Last)
		if err := x.lose(loss, "use the data directory of a node that has them"); err != nil {
			return err
		}
	}
	changes, err := x.readChanges(ctx, gaps)
	if err != nil {
		return err
	}
	x.out.write("history/audit.jsonl", func(add func(object)) {
		next := uint64(1)
		for _, a := range slices.Backward(changes) {
			for ; next < a.Seq; next++ { // an audit trail has no gaps
				add(fields(access.Audited{
					Seq: next, At: a.At, Action: core.KindPut, About: core.Subject{Kind: core.SubjectCluster, ID: "cluster"},
					By: access.Author{Reason: "this entry was missing from the data of build 508b8565"},
				}))
			}
			add(change(a))
			next++
		}
	})
	return nil
}

// readChanges returns the entries of the audit trail around its gaps, newest first.
func (x *exporter) readChanges(ctx context.Context, gaps []cdr.Span) (changes []access.Audited, err error) {
	keep := func(a *access.Audited) bool {
		changes = append(changes, *a)
		return true
	}
	err = x.rows.Changes(ctx, x.env.Head.Changes, keep) // this stops at the newest gap
	for _, gap := range slices.Backward(gaps) {
		err = cmp.Or(err, x.rows.Changes(ctx, gap.First-1, keep))
	}
	return changes, err
}

// change converts an entry of the audit trail.
func change(a access.Audited) object {
	if before, after := fsm.AuditedRecords(&a); before != nil && after != nil {
		convertChange(&a, before, after)
	}
	switch b := fsm.AuditedCommand(&a).(type) {
	case *dids.Import:
		a.After = core.Encode(nil, didImport{b})
	case *fraud.DeleteBlacklistEntry:
		a.After = extended(b, 2) // Exact and Account
	case *members.SetDrain, *fsm.AdvanceTime:
		a.After = extended(b, 1) // Persistent, or Automatic
	}
	if a.Action > core.KindReviewRates { // this kind of command has been removed
		a.Action--
	}
	line := fields(&a)
	drop(line, "Previous")
	by, _ := line["By"].(object)
	rename(by, "Agent", "Reseller")
	return line
}

// convertChange encodes the changed settings of an audit entry again.
func convertChange(a *access.Audited, before, after core.Record) {
	renameValues(before)
	renameValues(after)
	was, is, kind := schema.Of(before), schema.Of(after), a.About.Kind
	for i, f := range is {
		switch old := was[i]; {
		case hasSecretURL(old) || hasSecretURL(f):
			a.Withheld = append(slices.Clip(a.Withheld), f.Number)
			old.Reset()
			f.Reset()
		case f.Name == "send_identity" && (old.IsSet() || f.IsSet()): // two of its values have swapped their numbers
			swap := strings.NewReplacer("pass", "disclosed", "disclosed", "pass")
			_, _ = old.Parse(swap.Replace(old.String())), f.Parse(swap.Replace(f.String())) // both names are valid
		}
	}
	for i, number := range a.Withheld {
		a.Withheld[i] = renumber(kind, number)
	}
	if len(a.Before) > 0 {
		a.Before = core.Encode(nil, encoded{kind, was})
	}
	if len(a.After) > 0 {
		a.After = core.Encode(nil, encoded{kind, is})
	}
}

// extended encodes a value that has no extra fields, and to which later releases have added some fields before the end mark.
// The new fields are zero. Each is encoded as a zero byte, like the end mark.
func extended(v core.Encodable, added int) []byte {
	return append(core.Encode(nil, v), make([]byte, added)...)
}

// didImport is the present encoding of an import of DIDs.
type didImport struct{ *dids.Import }

// Fields implements [core.Encodable].
func (b didImport) Fields(c *wire.Codec) {
	wire.Slice(c, &b.Rows, dids.MaxImportRows, func(c *wire.Codec, n *dids.DID) {
		c.Fixed(extended(n, 3)) // Deferral, Awaits and Recheck
	})
	wire.Slice(c, &b.Only, core.MaxSettings, (*wire.Codec).U16)
	c.Extra().End()
}
