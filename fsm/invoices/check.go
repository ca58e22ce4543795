package invoices

import (
	"fmt"
	"slices"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
)

// Check verifies that each customer's invoices, credit notes, payments and waiting charges add up to its balance in the
// ledger, that each document adds up, and that no series has a missing or repeated number. The error wraps
// [core.ErrInvariant].
func (s *State) Check() error {
	first := ""
	bad := func(format string, args ...any) { first = core.MinNonEmpty(first, fmt.Sprintf(format, args...)) }
	owed, open, kept := map[string]billing.Amount{}, map[string]int{}, map[seriesKey]uint64{}
	s.charges.Each(func(k chargeKey, a *accrual) {
		if k.Reseller == "" {
			owed[k.Account] += a.Earlier.Amount + a.Latest.Amount
		}
	})
	s.documents.Each(func(_ uint64, d *Document) {
		if why := s.checkDocument(d); why != "" {
			bad("document %s: %s", d.Number, why)
		}
		if kept[seriesOf(d)]++; d.Open() != 0 {
			owed[d.Account] += d.Open()
			open[d.Account]++
		}
	})
	s.series.Each(func(k seriesKey, n *series) {
		if kept[k]+n.Deleted != n.Last {
			bad("the series of %s has %d documents and %d deleted ones", k.number(n.Last), kept[k], n.Deleted)
		}
	})
	s.ledger.EachAccount(func(a *ledger.Account) {
		c, _ := table.Copy(s.customers, a.ID)
		sum := c.Unallocated - owed[a.ID] - c.Tax.Earlier.Amount - c.Tax.Latest.Amount
		if a.Type == ledger.Customer && sum != a.Balance.Funds-a.Arrears {
			bad("the invoices, payments and waiting charges of account %s add up to %s, but its balance less arrears is %s", a.ID, sum, a.Balance.Funds-a.Arrears)
		}
		if len(c.Open) != open[a.ID] || a.Overdue && len(c.Open) == 0 {
			bad("account %s lists %d open invoices, but has %d (locked as overdue: %t)", a.ID, len(c.Open), open[a.ID], a.Overdue)
		}
	})
	return core.InvariantError(first)
}

// checkDocument returns what is wrong with a document, or "".
func (s *State) checkDocument(d *Document) string {
	k, unit := seriesOf(d), billing.MinorUnit(d.Currency)
	_, n, _ := parseNumber(d.Number)
	net, tax := Sum(d.Totals)
	lines := billing.Amount(0)
	for _, l := range d.Lines {
		lines += l.Net
	}
	switch series, _ := table.Copy(s.series, k); {
	case n == 0 || n > series.Last || k.number(n) != d.Number || s.ix.numbers[d.Number] != d.ID:
		return "the number is repeated or outside its series"
	case lines != net || net%unit != 0 || tax%unit != 0:
		return fmt.Sprintf("the lines add up to %s, but the net amount is %s and the tax %s", lines, net, tax)
	case d.Open() < 0 || d.Open()%unit != 0:
		return fmt.Sprintf("the open amount is %s", d.Open())
	case d.Open() > 0 && (!s.Current(d) || !slices.Contains(s.customers.Get(d.Account).Open, d.ID)):
		return "it is open, but its account does not list it"
	case gross(d.Credited) > max(d.Total(), 0):
		return "its credit notes exceed its total"
	}
	return ""
}
