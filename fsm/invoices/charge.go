package invoices

import (
	"cmp"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
)

// Item is the kind of a line of an invoice.
type Item uint8

// The kinds of lines, in the order in which an invoice shows them.
const (
	ItemCalls Item = 1 + iota
	ItemCorrections
	ItemRent
	ItemNumberSetup
	ItemNumberRent
	ItemPackage
	ItemMinimum
	ItemBonus
	ItemExpiry
	ItemCommission
	ItemCredit // the line of a credit note for a part of an invoice
	ItemOther

	itemTax  // the invoice computes the tax from its lines, and books the difference
	itemNone // the transfer is not a charge
)

// String returns the name of the kind, such as "calls".
func (i Item) String() string {
	return core.EnumName([]string{
		ItemCalls: "calls", ItemCorrections: "corrections", ItemRent: "rent", ItemNumberSetup: "number-setup", ItemNumberRent: "number-rent",
		ItemPackage: "package", ItemMinimum: "minimum", ItemBonus: "bonus", ItemExpiry: "expiry", ItemCommission: "commission",
		ItemCredit: "credit", ItemOther: "other",
	}, int(i))
}

// Untaxed reports whether lines of this kind are outside the scope of tax.
func (i Item) Untaxed() bool { return i == ItemBonus || i == ItemExpiry || i == ItemCommission }

// itemOf says how a kind of transfer appears on an invoice. A test fails if it returns ItemOther for any kind.
func itemOf(kind ledger.TransferKind) Item {
	switch kind {
	case ledger.TransferCharge:
		return ItemCalls
	case ledger.TransferAmendment:
		return ItemCorrections
	case ledger.TransferRent:
		return ItemRent
	case ledger.TransferPackage:
		return ItemPackage
	case ledger.TransferMinimum:
		return ItemMinimum
	case ledger.TransferGiftUse:
		return ItemBonus
	case ledger.TransferLapse:
		return ItemExpiry
	case ledger.TransferCommission:
		return ItemCommission
	case ledger.TransferTax:
		return itemTax
	case ledger.TransferPayment, ledger.TransferAdjustment, // reported through State.Paid
		ledger.TransferArrears,                                                     // changes the balance and the arrears by the same amount
		ledger.TransferRounding, ledger.TransferCreditNote, ledger.TransferNetting, // booked by this package
		ledger.TransferCost, ledger.TransferLoss, ledger.TransferUse, ledger.TransferGift, ledger.TransferCards: // never touch a customer's balance
		return itemNone
	}
	return ItemOther
}

// chargeKey identifies the charges that will share a line of an invoice.
type chargeKey struct {
	Account  string
	Item     Item
	Label    string
	Rate     billing.Percent
	Reseller string // if set, the record holds this reseller's [Commission] on the account's calls instead of charges
}

func commissionKey(account, reseller string, rate billing.Percent) chargeKey {
	return chargeKey{Account: account, Item: ItemCommission, Rate: rate, Reseller: reseller}
}

func (k chargeKey) compare(o chargeKey) int {
	return cmp.Or(strings.Compare(k.Account, o.Account), cmp.Compare(k.Item, o.Item), strings.Compare(k.Label, o.Label), cmp.Compare(k.Rate, o.Rate),
		strings.Compare(k.Reseller, o.Reseller))
}

// subtotal is the exact sum of some charges. Its sums wrap around on overflow, so that the ledger's equation still holds.
type subtotal struct {
	First     int32 // the first day of the period in which they were booked; 0: no charges
	Count     uint64
	Billed    time.Duration
	Amount    billing.Amount
	Transfers ledger.Span
}

func (t *subtotal) add(o subtotal) {
	if t.First == 0 || o.First != 0 && o.First < t.First {
		t.First = o.First
	}
	t.Count, t.Billed, t.Amount = t.Count+o.Count, t.Billed+o.Billed, t.Amount+o.Amount
	t.Transfers = t.Transfers.With(o.Transfers)
}

// accrual holds charges that have not been invoiced yet. It keeps the charges of the latest period apart from earlier
// ones. A period therefore ends exactly at midnight, even if its invoice is issued some log entries later.
type accrual struct {
	Period          uint32 // the value of Customer.Period when Latest was booked
	Earlier, Latest subtotal
}

// in returns the accrual for the given period. If Latest belongs to another period, it is added to Earlier.
func (a accrual) in(period uint32) accrual {
	if a.Period != period {
		a.Earlier.add(a.Latest)
		a.Period, a.Latest = period, subtotal{}
	}
	return a
}

// take divides the accrual into the charges for an invoice and the rest. The charges of the current period are put on the
// invoice only if all is true.
func (a accrual) take(period uint32, all bool) (taken subtotal, rest accrual) {
	rest = a.in(period)
	taken, rest.Earlier = rest.Earlier, (subtotal{})
	if all {
		taken.add(rest.Latest)
		rest.Latest = subtotal{}
	}
	return taken, rest
}

// Booked implements [ledger.Invoices].
func (s *State) Booked(_ *core.Tx, a *ledger.Account, b ledger.Booking) {
	k := chargeKey{Account: a.ID, Item: itemOf(b.Kind)}
	if k.Item == itemNone {
		return
	}
	if k.Item == ItemRent && strings.HasPrefix(b.Memo, ledger.DIDMemo) {
		k.Item = ItemNumberRent
		if strings.HasSuffix(b.Memo, ledger.DIDSetup) {
			k.Item = ItemNumberSetup
		}
	}
	c := s.customer(a)
	to := &c.Tax
	if k.Item != itemTax {
		switch {
		case k.Item == ItemCalls:
			k.Rate, k.Label = b.Call.Tax, b.Call.Destination
		case k.Item == ItemCorrections:
			k.Rate, b.Call.Billed = b.Call.Tax, 0
		case !k.Item.Untaxed():
			k.Rate, k.Label = billing.TaxRate(a.Taxes, "", false), b.Memo
		}
		if !a.Invoicing.Itemised {
			k.Label = ""
		}
		to = s.accrual(c, k)
	}
	to.book(c, &b)
}

// Earned implements [ledger.Invoices].
func (s *State) Earned(_ *core.Tx, a *ledger.Account, reseller string, b ledger.Booking) {
	c := s.customer(a)
	s.accrual(c, commissionKey(a.ID, reseller, b.Call.Tax)).book(c, &b)
}

// book adds a transfer to the customer's current period.
func (a *accrual) book(c *Customer, b *ledger.Booking) {
	*a = a.in(c.Period)
	a.Latest.add(subtotal{c.FirstDay, 1, b.Call.Billed, b.Charge, ledger.Span{First: b.Transfer, Last: b.Transfer}})
}

// accrual returns the waiting charges with the given key for modification, and creates the record on first use.
func (s *State) accrual(c *Customer, k chargeKey) *accrual {
	if found := s.charges.Edit(k); found != nil {
		return found
	}
	if k.Label != "" {
		if c.Itemised >= maxItemisedEach || s.ix.lineShares.UsedUp(c.Branch, maxItemised-s.ix.itemised) {
			k.Label = ""
			return s.accrual(c, k)
		}
		c.Itemised++
		s.ix.countLines(c.Branch, 1)
	}
	return s.charges.Put(k, accrual{Period: c.Period})
}

// dropCharge deletes a record of waiting charges.
func (s *State) dropCharge(c *Customer, k chargeKey) {
	if s.charges.Remove(k); k.Label != "" {
		c.Itemised--
		s.ix.countLines(c.Branch, -1)
	}
}

// chargesOf returns the keys of an account's waiting charges, in the order of the lines of an invoice.
func (s *State) chargesOf(account string) (keys []chargeKey) {
	table.Ranked(s.charges).Above(&chargeKey{Account: account}, func(k chargeKey) bool {
		if k.Account == account {
			keys = append(keys, k)
		}
		return k.Account == account
	})
	return keys
}
