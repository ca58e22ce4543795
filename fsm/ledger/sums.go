package ledger

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/fsm/core"
)

// Sum holds the summed balances of all accounts in one currency. The seconds of a package count as a currency too (see
// [PackageUnit]).
//
// The field Total is always zero, because money is only moved between accounts. This holds even if another field
// overflows and wraps around.
type Sum struct {
	Currency  string
	Customers billing.Amount // balances and call credit, less arrears
	Carriers  billing.Amount
	House     billing.Amount
	Total     billing.Amount // Customers + Carriers + House
	Reserved  billing.Amount // reserved for live calls
}

// Sums returns the total balances of all accounts by currency. The totals are updated with each transfer, so the call
// is cheap.
func (s *State) Sums() []Sum { return s.ix.sums.list() }

// sums holds the running totals by currency.
type sums map[string]*Sum

func (x sums) of(currency string) *Sum {
	if x[currency] == nil {
		x[currency] = &Sum{Currency: currency}
	}
	return x[currency]
}

// move adds an amount to one of three totals: customers, carriers or the operator's own accounts. The name of the
// ledger account selects the total.
func (x sums) move(currency, ledger string, a billing.Amount) {
	sum := x.of(currency)
	switch {
	case strings.HasPrefix(ledger, "customer:"), strings.HasPrefix(ledger, GiftPrefix), strings.HasPrefix(ledger, ArrearsPrefix):
		sum.Customers += a
	case strings.HasPrefix(ledger, "carrier:"):
		sum.Carriers += a
	default:
		sum.House += a
	}
	sum.Total += a
}

// list returns the sums that are not all zero, sorted by currency.
func (x sums) list() []Sum {
	out := make([]Sum, 0, len(x))
	for _, currency := range slices.Sorted(maps.Keys(x)) {
		if sum := x[currency]; *sum != (Sum{Currency: currency}) {
			out = append(out, *sum)
		}
	}
	return out
}

// sumUp computes the sums from the balances of all accounts.
func (s *State) sumUp() sums {
	all := sums{}
	s.houses.Each(func(k houseKey, b *billing.Balance) { all.move(k.Currency, k.Name, b.Funds) })
	s.accounts.Each(func(_ string, a *Account) {
		all.move(a.Currency, a.ledger(), a.Balance.Funds+a.Balance.Gift-a.Arrears)
		all.of(a.Currency).Reserved += a.Balance.Reserved
	})
	s.purchases.Each(func(_ PurchaseKey, p *Purchase) {
		all.move(PackageUnit(p.Package), "customer:"+p.Account, p.Balance.Funds)
		all.of(PackageUnit(p.Package)).Reserved += p.Balance.Reserved
	})
	return all
}

// checkSums verifies that each currency sums to zero and that the running totals match the account balances. The error
// wraps [core.ErrInvariant].
func (s *State) checkSums() error {
	all := s.sumUp().list()
	for _, sum := range all {
		if sum.Total != 0 {
			return fmt.Errorf("the balances in %s add up to %s instead of zero: %w", sum.Currency, sum.Total, core.ErrInvariant)
		}
	}
	if kept := s.Sums(); !slices.Equal(all, kept) {
		return fmt.Errorf("the accounts add up to %+v, but the stored totals are %+v: %w", all, kept, core.ErrInvariant)
	}
	if !maps.Equal(s.operatorSumUp(), s.ix.operator) {
		return fmt.Errorf("the stored totals of the operator's books do not match the accounts: %w", core.ErrInvariant)
	}
	return nil
}
