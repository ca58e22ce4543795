package ledger

import (
	"cmp"
	"errors"
	"math/bits"
	"strings"

	"tandem/billing"
)

// OperatorSums returns the operator's own ledger totals for each currency. It excludes the balances of resellers'
// customers, and the resellers' cash and revenue accounts. Only the field Total still includes those balances. It
// returns an error if a sum overflows.
func (s *State) OperatorSums() (all []Sum, err error) {
	all = s.Sums()
	for i := range all {
		sum := &all[i]
		if !IsMoney(sum.Currency) {
			continue
		}
		for column, to := range [...]*billing.Amount{
			columnCustomers: &sum.Customers, columnCarriers: &sum.Carriers, columnHouse: &sum.House, columnReserved: &sum.Reserved,
		} {
			t := s.ix.operator[columnKey{sum.Currency, column}]
			if *to = billing.Amount(t.positive.low - t.negative.low); t.positive.overflows() || t.negative.overflows() {
				err = errors.New("the balances add up to more than the largest possible amount of money")
			}
		}
	}
	return all, err
}

// operatorSums holds the ledger's running totals per currency, from which [State.OperatorSums] is computed. Totals of
// zero are not stored.
type operatorSums map[columnKey]total

// columnKey identifies one running total: a currency and one field of its [Sum].
type columnKey struct {
	currency string
	column   int
}

const (
	columnCustomers = iota
	columnCarriers
	columnHouse
	columnReserved
)

// total keeps separate sums of positive and negative amounts, so that the order of the amounts cannot cause an
// overflow.
type total struct{ positive, negative wide }

// wide is an unsigned 128-bit number.
type wide struct{ high, low uint64 }

func (w wide) overflows() bool { return w.high != 0 || w.low >= uint64(billing.MaxAmount) }

// replace updates the sum when one of its amounts changes: it subtracts the old amount and adds the new amount.
// Negative amounts count as zero.
func (w *wide) replace(before, after billing.Amount) {
	low, carry := bits.Add64(w.low, uint64(max(after, 0)), 0)
	low, borrow := bits.Sub64(low, uint64(max(before, 0)), 0)
	w.high, w.low = w.high+carry-borrow, low
}

// change updates the total with key k after one of the amounts that it sums has changed from one value to another.
func (x operatorSums) change(k columnKey, before, after billing.Amount) {
	t := x[k]
	t.positive.replace(before, after)
	t.negative.replace(-before, -after)
	x[k] = t
	if t == (total{}) {
		delete(x, k)
	}
}

// countFunds updates the operator's totals after the funds of a ledger account have changed by the given amount.
func (s *State) countFunds(x operatorSums, currency string, b Book, change billing.Amount) {
	k := columnKey{currency, columnHouse}
	switch a := cmp.Or(b.account, b.owner); {
	case a == nil && strings.HasPrefix(b.name, "house:"):
	case a != nil && a.Type == Carrier:
		k.column = columnCarriers
	case a != nil && s.SellerOf(a) == "":
		k.column = columnCustomers
	default:
		return
	}
	x.change(k, b.balance.Funds-change, b.balance.Funds)
}

// countReserved updates the operator's total of reserved money after an account's reservation has changed by the given
// amount.
func (s *State) countReserved(x operatorSums, a *Account, change billing.Amount) {
	if a.Type != Carrier && s.SellerOf(a) == "" {
		x.change(columnKey{a.Currency, columnReserved}, a.Balance.Reserved-change, a.Balance.Reserved)
	}
}

// operatorSumUp computes the operator's totals from scratch, by adding up the balances of all accounts.
//
// A change of an account's type, currency or seller does not affect the totals, because such a change is allowed only
// while the account has no funds and no reservations.
func (s *State) operatorSumUp() operatorSums {
	x := operatorSums{}
	s.houses.Each(func(k houseKey, b *billing.Balance) {
		if IsMoney(k.Currency) {
			s.countFunds(x, k.Currency, Book{name: k.Name, balance: b}, b.Funds)
		}
	})
	s.accounts.Each(func(_ string, a *Account) {
		if a.Balance.Gift != 0 || a.Arrears != 0 {
			s.countFunds(x, a.Currency, a.giftBook(), a.Balance.Gift)
			s.countFunds(x, a.Currency, a.arrearsBook(), -a.Arrears)
		}
		if a.Balance.Funds != 0 || a.Balance.Reserved != 0 {
			s.countFunds(x, a.Currency, Book{balance: &a.Balance, account: a}, a.Balance.Funds)
			s.countReserved(x, a, a.Balance.Reserved)
		}
	})
	return x
}
