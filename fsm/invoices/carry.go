package invoices

import (
	"cmp"
	"maps"
	"slices"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
)

// Carry stores an open invoice that another billing system has issued. It moves no money, because the account's
// balance must already include the open amount. The invoices of one series must be carried in ascending order.
//
// The invoice needs its number, account, dates and totals. Its other fields get the values of a new invoice. Nothing
// is mailed for it until its next reminder falls due.
func (s *State) Carry(tx *core.Tx, given *Document) core.Outcome {
	a := s.ledger.FindAccount(given.Account)
	if a == nil || a.Type != ledger.Customer {
		return core.Invalidf("account", "%q is not a customer account", given.Account)
	}
	d := s.carried(a, given)
	k, n, ok := parseNumber(d.Number)
	used, _ := table.Copy(s.series, k)
	switch owed := -s.Customer(a).Unallocated; {
	case !ok || k.Reseller != d.Reseller:
		return core.Invalidf("number", "%q must be a prefix and at least six digits, such as %s", d.Number, seriesKey{d.Reseller, "INV-2027-"}.number(18))
	case n <= used.Last:
		return core.Invalidf("number", "%s has already been used", d.Number)
	case d.Currency != a.Currency:
		return core.Invalidf("currency", "the account is in %s", a.Currency)
	case d.Date <= 0 || d.Due < d.Date:
		return core.Invalidf("due", "the invoice needs a date, and a due date that is not earlier")
	case d.IsCreditNote() || len(d.Credited) > 0 || d.Open() <= 0:
		return core.Invalidf("totals", "only an invoice with an open amount can be brought from another system")
	case d.Open() > owed:
		return core.Invalidf("totals", "%s is open, but the balance of account %q leaves a debt of only %s for this invoice: the balance must include "+
			"all open invoices", d.Open().Format(a.Currency), a.ID, max(owed, 0).Format(a.Currency))
	}
	if o := checkTotals(&d); o.Code != core.OK {
		return o
	}
	a = s.ledger.EditAccount(tx, a.ID)
	c := s.customer(a)
	s.series.Put(k, series{Last: n, Deleted: used.Deleted + n - 1 - used.Last})
	s.ix.newest += n - used.Last
	d.ID = s.ix.newest
	s.ix.add(s.documents.Put(d.ID, d))
	c.Open, c.Unallocated = append(slices.Clip(c.Open), d.ID), c.Unallocated+d.Open()
	s.review(a, c, c.nextVisit())
	s.mails.Remove(d.ID) // the other system has sent the reminders that are already due
	s.documents.Edit(d.ID).Mails = 0
	return core.Outcome{}
}

// checkTotals rejects an invoice whose credit notes could not be booked, because its lines, rates and totals disagree.
func checkTotals(d *Document) core.Outcome {
	unit, left := billing.MinorUnit(d.Currency), map[billing.Percent]billing.Amount{}
	for _, l := range d.Lines {
		if l.Item.Untaxed() {
			return core.Invalidf("lines", "only charges can be brought from another system: use the rate 0 for those without tax")
		}
		left[l.Rate] = left[l.Rate].Plus(l.Net)
	}
	for _, t := range d.Totals {
		sum, found := left[t.Rate]
		switch delete(left, t.Rate); {
		case t.Untaxed:
			return core.Invalidf("totals", "only charges can be brought from another system: use the rate 0 for those without tax")
		case t.Rate > billing.Whole || t.Net < 0 && t.Rate != 0 || t.Net%unit != 0:
			return core.Invalidf("totals", "each total needs a rate from 0 to 100, and a net amount that is a multiple of %s, and is negative only at the rate 0", unit.Format(d.Currency))
		case !found || sum != t.Net:
			return core.Invalidf("totals", "the rate %s needs exactly one total, whose net amount is the sum of its lines", t.Rate)
		case t.Tax != taxOn(t.Net, t.Rate, unit):
			return core.Invalidf("totals", "the tax at the rate %s must be %s: put a rounding difference into a line with the rate 0",
				t.Rate, taxOn(t.Net, t.Rate, unit).Format(d.Currency))
		}
	}
	if len(left) > 0 {
		return core.Invalidf("totals", "the rate %s needs exactly one total, whose net amount is the sum of its lines", slices.Min(slices.Collect(maps.Keys(left))))
	}
	return core.Outcome{}
}

// carried returns an invoice of another system with the defaults of its missing fields.
func (s *State) carried(a *ledger.Account, given *Document) Document {
	d, usual := *given, s.heading(a)
	d.At, d.Reseller, d.Branch = usual.At, usual.Reseller, usual.Branch
	d.Currency, d.Language = cmp.Or(d.Currency, usual.Currency), cmp.Or(d.Language, usual.Language)
	d.Seller, d.Buyer = cmp.Or(d.Seller, usual.Seller), cmp.Or(d.Buyer, usual.Buyer)
	d.Footer, d.PaymentDetails = cmp.Or(d.Footer, usual.Footer), cmp.Or(d.PaymentDetails, usual.PaymentDetails)
	d.First, d.Last = cmp.Or(d.First, d.Date), cmp.Or(d.Last, d.Date)
	d.Transfers, d.Commissions, d.Lines = ledger.Span{}, nil, slices.Clone(d.Lines)
	if len(d.Lines) == 0 {
		for _, t := range d.Totals {
			d.Lines = append(d.Lines, Row{Rate: t.Rate, Net: t.Net})
		}
	}
	for i := range d.Lines {
		l := &d.Lines[i]
		l.Item, l.Count = cmp.Or(l.Item, ItemOther), max(l.Count, 1)
		l.Price = cmp.Or(l.Price, subtotal{Count: l.Count, Billed: l.Billed, Amount: l.Net}.price())
	}
	return d
}
