package cdr

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"math"
	"strings"

	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/data/segment"
)

// ignoreGaps is for readers that detect gaps by the sequence numbers.
func ignoreGaps(err error) error {
	if Incomplete(err) {
		return nil
	}
	return err
}

// Get returns the CDR with sequence number seq and reports whether it exists.
func (s *Store) Get(ctx context.Context, seq uint64) (calls.CDR, bool, error) {
	rows, err := s.cdrs.collect(ctx, Span{seq, seq}, 1)
	if len(rows) == 0 {
		return calls.CDR{}, false, err
	}
	return rows[0], true, nil
}

// Range returns the available CDRs and transfers in the given spans, oldest first, and at most limit of each. The CDRs
// include the placeholders of purged CDRs.
func (s *Store) Range(ctx context.Context, cdrs, transfers Span, limit int) ([]calls.CDR, []ledger.Transfer, error) {
	outC, errC := s.cdrs.collect(ctx, cdrs, limit)
	outT, errT := s.transfers.collect(ctx, transfers, limit)
	return outC, outT, cmp.Or(ignoreGaps(errC), ignoreGaps(errT))
}

func (st *stream[T]) collect(ctx context.Context, span Span, limit int) (rows []T, err error) {
	err = st.scan(ctx, selection{span: span}, func(r *T) error {
		if rows == nil {
			rows = make([]T, 0, min(uint64(limit), span.Len(), tailReadRows))
		}
		if rows = append(rows, *r); len(rows) >= limit {
			return ErrStop
		}
		return nil
	})
	return rows, err
}

// Party selects the rows of one account or one mapping gateway. An empty field matches every row.
type Party struct{ Account, MappingGateway string }

// EachCDR calls visit for each CDR or placeholder of a party in span, oldest first, until visit returns an error.
func (s *Store) EachCDR(ctx context.Context, span Span, of Party, visit func(*calls.CDR) error) error {
	sel := (&Query{Account: of.Account, Gateway: of.MappingGateway, OldestFirst: true}).selection()
	sel.span, sel.fromMemory = span, true
	return s.cdrs.scan(ctx, sel, func(r *calls.CDR) error {
		if of.Account != "" && !r.Involves(of.Account) || of.MappingGateway != "" && r.MappingGateway != of.MappingGateway {
			return nil
		}
		return visit(r)
	})
}

// Superseded returns the CDR that an amendment replaces: either the call's original CDR or the previous amendment. If
// that CDR has expired or is lost, the result has sequence number 0.
func (s *Store) Superseded(ctx context.Context, amendment *calls.CDR) (last calls.CDR, err error) {
	if was, rerated := amendment.Replaced(); rerated {
		return was, nil
	}
	q := Query{After: amendment.Amends - 1, Before: amendment.Seq}
	if amendment.Call != (core.CallID{}) {
		q.Part = hex.EncodeToString(amendment.Call[:])
	}
	err = s.Scan(ctx, q, func(r *calls.CDR) error {
		if r.Seq != amendment.Amends && r.Amends != amendment.Amends {
			return nil
		}
		last = *r
		return ErrStop
	})
	if errors.Is(err, ErrLost) {
		err = nil
	}
	return last, err
}

// Purgeable returns the number of CDRs that a purge would remove.
func (s *Store) Purgeable(ctx context.Context, p *history.PurgeCDRs) (n uint64, err error) {
	err = s.Scan(ctx, Query{From: p.From, To: p.To, Progress: Progress(ctx)}, func(r *calls.CDR) error {
		if p.Selects(r) {
			n++
		}
		return nil
	})
	return n, ignoreGaps(err)
}

// EachTransfer calls visit for each transfer of a ledger account in span, oldest first, until visit returns an error. The
// empty account selects all.
func (s *Store) EachTransfer(ctx context.Context, span Span, account string, visit func(*ledger.Transfer) error) error {
	sel := selection{span: span, fromMemory: true}
	inBook := sel.selectBook(account)
	return s.transfers.scan(ctx, sel, func(t *ledger.Transfer) error {
		if !inBook(t) {
			return nil
		}
		return visit(t)
	})
}

// Ledger returns a page of an account's transfers, newest first. The account is a ledger name such as "customer:acme".
// The argument before is the cursor: only transfers with lower sequence numbers are returned, and 0 starts at the
// newest transfer. Ledger also returns the cursor for the next page, which is 0 on the last page. A page can be
// short, as in [Store.Search], and is valid also if the error is [Incomplete]. It has the transfers with
// from <= At < to, where 0 means no bound.
func (s *Store) Ledger(ctx context.Context, account string, from, to core.Time, before uint64, limit int) (page []ledger.Transfer, next uint64, err error) {
	sel := selection{span: Span{1, cmp.Or(before, math.MaxUint64) - 1}, from: from, to: to}
	inBook := sel.selectBook(account)
	return s.transfers.page(ctx, sel, limit, func(t *ledger.Transfer) bool { return inBook(t) && !sel.excludes(t.At, t.At) })
}

// selectBook narrows the selection to a ledger account, unless account is empty. It returns the exact test for a transfer.
func (sel *selection) selectBook(account string) func(*ledger.Transfer) bool {
	gift := account
	if id, ok := strings.CutPrefix(account, "customer:"); ok { // a customer's transfers include the grant and expiry of its call credit
		gift = ledger.GiftPrefix + id
	}
	if account != "" {
		books := bookSelection(account, gift)
		sel.conditions, sel.needles = books.conditions, books.needles
	}
	return func(t *ledger.Transfer) bool {
		return account == "" || t.Debit == account || t.Credit == account || t.Kind != ledger.TransferGiftUse && (t.Debit == gift || t.Credit == gift)
	}
}

func bookSelection(books ...string) selection {
	sel := selection{conditions: []segment.Condition{{Columns: []string{"debit", "credit"}, Equal: books}}}
	for _, book := range books {
		sel.needles = append(sel.needles, []byte(book))
	}
	return sel
}

// ChangeQuery selects entries of the audit trail. An empty field matches every entry.
type ChangeQuery struct {
	Kind, ID string    // of the changed object
	By       string    // name or ID of the token or user, in any case
	From, To core.Time // From <= At < To
}

// Matches reports whether an entry passes all filters.
func (q *ChangeQuery) Matches(a *access.Audited) bool {
	return (q.By == "" || strings.EqualFold(a.By.Name, q.By) || strings.EqualFold(a.By.Token, q.By)) &&
		(q.Kind == "" || a.About.Kind.String() == q.Kind) && (q.ID == "" || a.About.ID == q.ID) && a.At >= q.From && (q.To == 0 || a.At < q.To)
}

// SearchChanges is like [Store.Ledger] for the entries of the audit trail that match q and for which visible is true.
func (s *Store) SearchChanges(ctx context.Context, q ChangeQuery, before uint64, limit int, visible func(*access.Audited) bool) (
	page []access.Audited, next uint64, err error) {
	sel := selection{span: Span{1, cmp.Or(before, math.MaxUint64) - 1}, from: q.From, to: q.To, query: true}
	for _, c := range [...][2]string{{"object_id", q.ID}, {"object_type", q.Kind}} {
		if column, text := c[0], c[1]; text != "" {
			sel.conditions = append(sel.conditions, segment.Condition{Columns: []string{column}, Equal: []string{text}})
		}
	}
	if q.ID != "" {
		sel.needles = [][]byte{[]byte(q.ID)}
	}
	return s.changes.page(ctx, sel, limit, func(a *access.Audited) bool { return q.Matches(a) && visible(a) })
}

// Changes calls visit for each entry of the audit trail, going backwards from the given sequence number. It stops when
// visit returns false or at the first entry that is missing on this node. It passes over abandoned entries.
func (s *Store) Changes(ctx context.Context, newest uint64, visit func(*access.Audited) bool) error {
	return ignoreGaps(s.changes.scan(ctx, selection{span: Span{1, newest}, backward: true}, func(a *access.Audited) error {
		for g := s.Catalogue().Find(history.Audit, newest); g != nil && g.Lost; g = s.Catalogue().Find(history.Audit, newest) {
			newest = g.First - 1
		}
		if a.Seq != newest || !visit(new(*a)) {
			return ErrStop
		}
		newest--
		return nil
	}))
}
