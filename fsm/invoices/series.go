package invoices

import (
	"cmp"
	"fmt"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
)

// seriesKey identifies a sequence of document numbers. A number consists of the reseller's ID and a dot (unless the
// operator is the seller), the prefix, and a counter. A prefix has no dot and does not end in a digit, so two series
// can never produce the same number.
type seriesKey struct{ Reseller, Prefix string }

func (k seriesKey) compare(o seriesKey) int {
	return cmp.Or(strings.Compare(k.Reseller, o.Reseller), strings.Compare(k.Prefix, o.Prefix))
}

func (k seriesKey) number(n uint64) string {
	if k.Reseller == "" {
		return fmt.Sprintf("%s%06d", k.Prefix, n)
	}
	return fmt.Sprintf("%s.%s%06d", k.Reseller, k.Prefix, n)
}

func seriesOf(d *Document) seriesKey {
	k, _, _ := parseNumber(d.Number)
	return seriesKey{d.Reseller, k.Prefix}
}

// series counts the documents that were issued under one prefix, and how many of them have expired or were lost in
// a restore.
type series struct{ Last, Deleted uint64 }

// PrefixFor returns the prefix of the numbers that an account's invoices or credit notes get on a day.
func (s *State) PrefixFor(a *ledger.Account, creditNote bool, day int32) string {
	from := s.exports.LetterheadFor(a)
	prefix := cmp.Or(from.InvoicePrefix, exports.DefaultInvoicePrefix)
	if creditNote {
		prefix = cmp.Or(from.CreditPrefix, exports.DefaultCreditPrefix)
	}
	return strings.ReplaceAll(prefix, exports.YearMark, core.DateOf(day).Format("2006"))
}

// seriesFor returns the series of a new document. It rejects the document if there is no room for it, or if
// it lacks something that cannot be added later. Every document passes this check.
func (s *State) seriesFor(a *ledger.Account, d *Document) (seriesKey, core.Outcome) {
	k, others := seriesKey{d.Reseller, s.PrefixFor(a, d.IsCreditNote(), d.Date)}, 0
	if s.series.Get(k) == nil {
		table.Ranked(s.series).Above(&seriesKey{Reseller: k.Reseller}, func(other seriesKey) bool {
			if other.Reseller == k.Reseller {
				others++
			}
			return other.Reseller == k.Reseller
		})
	}
	const shorten = "export old invoices, and then lower the parameter INVOICE_DAYS_KEPT"
	switch {
	case s.Paused():
		return k, core.Reject(core.Conflict, "invoicing is on hold after a restore, until the operator confirms the next invoice numbers")
	case others >= maxSeriesEach:
		return k, core.Reject(core.Full, fmt.Sprintf("the seller has used %d number prefixes, which is the limit: go back to an earlier prefix", others))
	case s.documents.Len() >= maxDocuments:
		return k, core.Reject(core.Full, fmt.Sprintf("the cluster holds %d invoices and credit notes, which is the limit: %s", maxDocuments, shorten))
	case d.Reseller != "" && s.ix.resold >= maxResold:
		return k, core.Reject(core.Full, fmt.Sprintf("resellers have issued %d invoices and credit notes, which is the limit: %s", maxResold, shorten))
	case d.Reseller != "" && s.ix.resoldShares.UsedUp(d.Branch, maxResold-s.ix.resold):
		return k, core.Reject(core.Full, fmt.Sprintf("reseller %q has used up its share of the stored invoices and credit notes: %s", d.Reseller, shorten))
	case len(s.ix.byAccount[a.ID]) >= maxDocumentsEach:
		return k, core.Reject(core.Full, fmt.Sprintf("account %q has %d invoices and credit notes, which is the limit: %s", a.ID, maxDocumentsEach, shorten))
	}
	return k, core.RejectBlocked(s.blockers(d))
}

// store gives a document the next number of a series, stores it, and queues its mail.
func (s *State) store(tx *core.Tx, a *ledger.Account, k seriesKey, d Document) *Document {
	n := s.series.Edit(k)
	if n == nil {
		n = s.series.Put(k, series{})
	}
	n.Last++
	s.ix.newest++
	d.ID, d.Number = s.ix.newest, k.number(n.Last)
	stored := s.documents.Put(d.ID, d)
	s.ix.add(stored)
	s.queueMail(a, stored, 0)
	for _, t := range d.texts() {
		s.fonts.Retain(tx, t.text)
	}
	if d.IsCreditNote() {
		tx.Notify(d.notice(core.NoticeInvoiceCredited, d.Corrects))
	} else {
		tx.Notify(d.notice(core.NoticeInvoiceIssued, ""))
	}
	return stored
}

func (d *Document) notice(what core.NoticeType, reason string) core.Notice {
	return core.Notice{Type: what, Account: d.Account, Subject: d.Number, Reason: reason, Amount: d.Total(), Currency: d.Currency}
}
