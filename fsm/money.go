package fsm

import (
	"cmp"
	"fmt"

	"tandem/billing"
)

// house returns the balance of an account of the house, to be changed. It is
// made when it is first needed; the house may always owe.
func (s *State) house(name, currency string) *billing.Balance {
	k := houseKey{name, currency}
	if b := s.houses.edit(k); b != nil {
		return b
	}
	return s.houses.put(k, billing.Balance{Overdraft: true})
}

// ledger returns an account's name in the ledger.
func (a *Account) ledger() string {
	if a.Type == Vendor {
		return "vendor:" + a.ID
	}
	return "client:" + a.ID
}

// transfer moves t.Amount from the debited balance to the credited one, both or
// none, and writes the transfer. It returns its sequence, 0 for no money.
func (s *State) transfer(t Transfer, debit, credit *billing.Balance) (uint64, error) {
	if t.Amount == 0 {
		return 0, nil
	}
	from, err := debit.Post(-t.Amount)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", t.Debit, err)
	}
	to, err := credit.Post(t.Amount)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", t.Credit, err)
	}
	*debit, *credit = from, to
	s.ix.sums.move(t.Currency, t.Debit, -t.Amount)
	s.ix.sums.move(t.Currency, t.Credit, t.Amount)
	s.head.Transfers++
	t.Seq, t.At, t.Index = s.head.Transfers, s.now, s.index
	d := s.today()
	d.FirstTransfer, d.LastTransfer = cmp.Or(d.FirstTransfer, t.Seq), t.Seq
	s.out.Transfers = append(s.out.Transfers, t)
	return t.Seq, nil
}

// funded tells the owners of an account's last grants that money came in.
func (s *State) funded(account string) {
	if s.ix.lastGrants[account] > 0 {
		s.event(Event{Kind: EventAccountFunded, ID: account})
	}
	if len(s.ix.starved[account]) > 0 {
		s.fundedBranch(account)
	}
}

// clip bounds a text that this package made, for results and records.
func clip(s string) string {
	if len(s) > maxDetail {
		return s[:maxDetail]
	}
	return s
}
