package invoices

import (
	"cmp"
	"slices"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// maxSettlements is the number of settlements that an invoice lists separately. Further settlements are summed by
// [Means].
const maxSettlements = 32

// Paid implements [ledger.Invoices].
//
// Money that comes in settles the named invoice, then the oldest open invoices. The rest is kept for later invoices.
// Money that goes out is taken from the unallocated money. It reopens an invoice only if it names that invoice, or if
// it returns a payment that has already settled an invoice.
func (s *State) Paid(tx *core.Tx, a *ledger.Account, p ledger.Payment, invoice string) {
	c := s.customer(a)
	c.Unallocated += p.Amount
	named, _ := s.find(a.ID, invoice)
	if p.Amount > 0 {
		// The payment settles invoices even if the customer also owes money outside of invoices.
		left, original := p.Amount, cmp.Or(p.Undoes, p.Number)
		if named != nil {
			left -= s.pay(tx, c, named.ID, left, ByPayment, original)
		}
		for _, id := range c.Open {
			left -= s.pay(tx, c, id, left, ByPayment, original)
		}
	} else {
		s.withdraw(tx, c, &p, named, p.Undoes)
	}
	s.allocate(tx, c)
	s.review(a, c, c.nextVisit())
}

// withdraw reopens the invoices that lose their payment when money goes back to the customer.
func (s *State) withdraw(tx *core.Tx, c *Customer, p *ledger.Payment, named *Document, returns uint64) {
	paid := func(by Settlement) bool { return by.By == ByPayment || by.By == ByBalance }
	left := -p.Amount
	c.Open = slices.Clone(c.Open) // reopen changes the list in place, and snapshots share the old list
	if returns == 0 {
		if named != nil {
			s.reopen(tx, c, named.ID, left, paid)
		}
		return
	}
	ids := s.ix.byAccount[p.Account]
	first, _ := slices.BinarySearch(ids, c.Since)
	for _, id := range ids[first:] {
		left -= s.reopen(tx, c, id, left, func(by Settlement) bool { return by.By == ByPayment && by.Reference == returns })
	}
	// The rest of the payment was unallocated at first, and may have settled later invoices.
	for _, id := range slices.Backward(ids[first:]) {
		missing := min(left, -c.Unallocated).Plus(billing.MinorUnit(p.Currency) - 1) // reopen rounds down
		left -= s.reopen(tx, c, id, missing, func(by Settlement) bool { return paid(by) && by.Reference == 0 })
	}
}

// payable returns the part of an amount that can settle an invoice, which is a multiple of the minor unit and not
// negative.
func payable(amount billing.Amount, currency string) billing.Amount {
	return max(amount-amount%billing.MinorUnit(currency), 0)
}

// allocate settles the oldest open invoices with the customer's unallocated money.
func (s *State) allocate(tx *core.Tx, c *Customer) {
	for _, id := range c.Open {
		s.pay(tx, c, id, c.Unallocated, ByBalance, 0)
	}
}

// pay moves up to the given amount from the unallocated money to an invoice. It returns the amount that it has moved.
func (s *State) pay(tx *core.Tx, c *Customer, id uint64, most billing.Amount, by Means, reference uint64) billing.Amount {
	d := s.documents.Get(id)
	amount := min(payable(most, d.Currency), d.Open())
	c.Unallocated -= amount
	s.settle(tx, c, id, Settlement{By: by, Reference: reference, Amount: amount})
	return amount
}

// settle adds a settlement to an invoice, and closes the invoice if nothing remains open.
func (s *State) settle(tx *core.Tx, c *Customer, id uint64, by Settlement) {
	if by.Amount == 0 {
		return
	}
	d := s.documents.Edit(id)
	by.At, d.Settlements = s.env.Now, slices.Clone(d.Settlements)
	if len(d.Settlements) >= maxSettlements {
		by.Reference = 0
		if i := slices.IndexFunc(d.Settlements, func(o Settlement) bool { return o.By == by.By && o.Reference == 0 }); i >= 0 {
			by.Amount += d.Settlements[i].Amount
			d.Settlements = slices.Delete(d.Settlements, i, i+1)
		}
	}
	d.Settlements = append(d.Settlements, by)
	if d.Open() == 0 {
		if len(c.Open) > 0 && c.Open[0] == id { // needs no copy; one payment can close thousands of invoices, oldest first
			c.Open = c.Open[1:]
		} else {
			c.Open = slices.DeleteFunc(slices.Clone(c.Open), func(open uint64) bool { return open == id })
		}
		s.ix.settled.Add(d.At, id)
		tx.Notify(d.notice(core.NoticeInvoiceSettled, by.By.String()))
		if m := s.mails.Get(id); m != nil && m.Reminder > 0 {
			s.mails.Remove(id)
		}
	}
}

// reopen moves up to the given amount from the matching settlements of an invoice back to the unallocated money, newest
// first. It returns the amount that it has moved. The part of an invoice that has been credited is never reopened.
func (s *State) reopen(tx *core.Tx, c *Customer, id uint64, most billing.Amount, match func(Settlement) bool) (moved billing.Amount) {
	d := s.documents.Get(id)
	if most = payable(min(most, d.Total()-gross(d.Credited)-d.Open()), d.Currency); most == 0 || !slices.ContainsFunc(d.Settlements, match) {
		return 0
	}
	d = s.documents.Edit(id)
	kept := slices.Clone(d.Settlements)
	for i, by := range slices.Backward(kept) {
		if match(by) {
			part := min(by.Amount, most-moved)
			kept[i].Amount -= part
			moved += part
		}
	}
	d.Settlements = slices.DeleteFunc(kept, func(by Settlement) bool { return by.Amount == 0 })
	c.Unallocated += moved
	if i, open := slices.BinarySearch(c.Open, id); !open {
		c.Open = slices.Insert(c.Open, i, id)
		tx.Notify(d.notice(core.NoticeInvoiceReopened, ""))
	}
	return moved
}
