package history

import (
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/access"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// Edit says what a rewrite of a segment removes. No edit changes an amount, and repeating an edit changes nothing. The
// zero Edit keeps everything.
type Edit struct {
	Order         Order
	DropUncharged bool   // replace the CDRs of all uncharged calls by placeholders
	Shorten       uint32 // remove this many digits from the end of each phone number
	KeepCallKeys  bool   // replace each inbound Call-ID that is removed by its [cdrs.CallKey]
}

// Fields implements [core.Encodable].
func (e *Edit) Fields(c *wire.Codec) {
	e.Order.Fields(c)
	c.Bool(&e.DropUncharged)
	c.U32(&e.Shorten)
	x := c.Extra()
	wire.Add(&x, 260, &e.KeepCallKeys, (*wire.Codec).Bool)
	x.End()
}

// CDR edits r, and reports whether the statistics must be counted again. That is not the case for the retention rules,
// because the totals are meant to outlive the details.
func (e *Edit) CDR(r *cdrs.CDR) (recount bool) {
	ordered := r.Seq <= e.Order.Last[CDRs]
	if purged := ordered && e.Order.Purge.Selects(r); purged || e.DropUncharged && r.Uncharged() {
		*r = r.Placeholder()
		return purged
	}
	if account := e.Order.Erase.Account; ordered && account != "" && r.Account == account {
		from, to := r.MappingGateway, r.RoutingGateway
		e.keepCallKey(r)
		r.Anonymize()
		return r.MappingGateway != from || r.RoutingGateway != to
	}
	if e.Shorten > 0 {
		e.keepCallKey(r)
		r.Shorten(int(e.Shorten))
	}
	return false
}

func (e *Edit) keepCallKey(r *cdrs.CDR) {
	if e.KeepCallKeys {
		r.FormerCallKey = r.InboundCallKey()
	}
}

// Transfer edits t, and reports whether the statistics must be counted again. They contain the memos of payments.
func (e *Edit) Transfer(t *ledger.Transfer) (recount bool) {
	owns := func(book string) bool {
		return e.Order.Erase.Account != "" && slices.Contains(e.Order.Erase.Books(), book)
	}
	if t.Seq > e.Order.Last[Transfers] || !owns(t.Debit) && !owns(t.Credit) {
		return false
	}
	recount = t.Memo != "" && t.CDR == 0
	t.Memo, t.Actor = "", ""
	return recount
}

// Change edits an entry of the audit trail. It returns false, because the audit trail has no statistics.
func (e *Edit) Change(a *access.Audited) (recount bool) {
	if _, found := slices.BinarySearch(e.Order.Erase.Changes, a.Seq); found {
		a.Erase()
	}
	return false
}

// Selects reports whether the purge removes the CDR r.
func (b *PurgeCDRs) Selects(r *cdrs.CDR) bool {
	return r.Uncharged() && (r.Mode == cdrs.ModeIllegal || b.Unanswered) && r.Ended >= b.From && r.Ended < b.To &&
		(b.Source == core.Prefix{} || b.Source.Contains(r.Source))
}
