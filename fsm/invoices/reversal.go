package invoices

import (
	"slices"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// Commission is the amount that a reseller on commission has earned on the calls of an invoice at one tax rate. The
// customer never sees it.
type Commission struct {
	Reseller  string
	Rate      billing.Percent
	Amount    billing.Amount
	Transfers ledger.Span
}

// reverse books a credit note by reversing the transfers behind its invoice. The argument before holds the amounts that
// earlier credit notes have credited, and invoice.Credited already includes this credit note.
func (s *State) reverse(tx *core.Tx, a *ledger.Account, c *Customer, invoice *Document, before []Total, memo string) {
	type part struct {
		house                  string
		charged, before, total billing.Amount
	}
	var parts []part
	for i, t := range invoice.Totals {
		if !t.Untaxed {
			parts = append(parts, part{ledger.HouseRevenue, t.Net, before[i].Net, invoice.Credited[i].Net},
				part{ledger.HouseTax, t.Tax, before[i].Tax, invoice.Credited[i].Tax})
		}
	}
	for _, l := range invoice.Lines {
		switch {
		case !l.Item.Untaxed() || !invoice.Cancelled(): // only the last credit note includes the untaxed lines
		case l.Item == ItemCommission: // reversed only with the calls that earned it, which are on another invoice
			s.rebillLine(c, invoice, l)
		case l.Item == ItemBonus:
			parts = append(parts, part{ledger.HouseGifts, l.Net, 0, l.Net})
		default:
			parts = append(parts, part{ledger.HouseRevenue, l.Net, 0, l.Net})
		}
	}
	for _, p := range parts {
		o := ledger.Original{Transfers: invoice.Transfers, House: p.house, Amount: -p.charged, Reversed: -p.before}
		if !s.ledger.Reverse(tx, a, o, -p.total, ledger.Transfer{Kind: ledger.TransferCreditNote, Memo: memo}) {
			c.Unallocated -= p.total - p.before // a balance would overflow, so the amount could not be booked
		}
	}
}

// reverseCommissions takes back the same share of each commission as has been credited of the invoice's charges at that
// tax rate. It skips a reseller that has since been deleted, or has changed its seller, type or currency.
func (s *State) reverseCommissions(tx *core.Tx, invoice *Document, before []Total, memo string) {
	for _, earned := range invoice.Commissions {
		i := slices.IndexFunc(invoice.Totals, func(t Total) bool { return !t.Untaxed && t.Rate == earned.Rate })
		if c := s.customers.Get(earned.Reseller); i < 0 || c == nil || c.FirstTransfer > earned.Transfers.First {
			continue
		}
		share := func(credited []Total) billing.Amount {
			switch {
			case credited[i].Net == 0:
				return 0
			case credited[i].Net == invoice.Totals[i].Net:
				return earned.Amount
			}
			part, _ := billing.Scale(earned.Amount, billing.Price(credited[i].Net), billing.Price(invoice.Totals[i].Net)) // less than the whole
			return part
		}
		o := ledger.Original{Transfers: earned.Transfers, House: ledger.HouseRevenue, Amount: earned.Amount, Reversed: share(before)}
		s.ledger.Reverse(tx, s.ledger.EditAccount(tx, earned.Reseller), o, share(invoice.Credited), ledger.Transfer{Kind: ledger.TransferCommission, Memo: memo})
	}
}

// rebill puts the lines and commissions of a cancelled invoice back among the waiting charges.
func (s *State) rebill(c *Customer, invoice *Document) {
	for _, l := range invoice.Lines {
		s.rebillLine(c, invoice, l)
	}
	for _, earned := range invoice.Commissions {
		s.accrual(c, commissionKey(invoice.Account, earned.Reseller, earned.Rate)).Earlier.add(subtotal{invoice.First, 1, 0, earned.Amount, earned.Transfers})
	}
	_, tax := Sum(invoice.Totals)
	c.Tax.Earlier.Amount += tax
}

func (s *State) rebillLine(c *Customer, invoice *Document, l Row) {
	k := chargeKey{Account: invoice.Account, Item: l.Item, Label: l.Label, Rate: l.Rate}
	s.accrual(c, k).Earlier.add(subtotal{invoice.First, l.Count, l.Billed, l.Net, invoice.Transfers})
}
