package ledger

import (
	"errors"
	"fmt"
	"strings"

	"tandem/billing"
	"tandem/fsm/core"
)

// Check verifies that the balances of each currency sum to zero, that no balance is below its limit, and that
// reseller hierarchies and arrears are consistent. The error wraps [core.ErrInvariant].
func (s *State) Check() error {
	return errors.Join(s.checkSums(), s.checkLimitsKept(), s.checkSellers())
}

// checkLimitsKept verifies that no balance is below its limit.
func (s *State) checkLimitsKept() error {
	first := ""
	s.accounts.Each(func(id string, a *Account) {
		if b := a.Balance; !b.Overdraft && b.Available() < 0 {
			first = core.MinNonEmpty(first, fmt.Sprintf("account %s has %s available", id, b.Available()))
		}
	})
	return core.InvariantError(first)
}

// checkSellers verifies that the reseller hierarchies are valid. It also verifies that the arrears recorded on the
// accounts add up to the arrears in the ledger of their seller, which is a reseller or the operator.
func (s *State) checkSellers() error {
	first := ""
	bad := func(format string, args ...any) { first = core.MinNonEmpty(first, fmt.Sprintf(format, args...)) }
	owed := map[houseKey]billing.Amount{}
	s.accounts.Each(func(id string, a *Account) {
		if r := s.admitBranch(a, a); r.Code != core.OK {
			bad("account %s: %s", id, r.Detail)
		}
		if a.Arrears != 0 {
			owed[houseKey{bookName(s.SellerOf(a), houseArrears), a.Currency}] += a.Arrears
		}
	})
	s.houses.Each(func(k houseKey, b *billing.Balance) {
		if strings.HasSuffix(k.Name, ":arrears") {
			owed[k] += b.Funds
		}
	})
	for k, difference := range owed {
		if difference != 0 {
			bad("%s differs by %s %s from the arrears of its accounts", k.Name, difference, k.Currency)
		}
	}
	return core.InvariantError(first)
}

// CheckAccounts verifies that each account's reserved amount and number of live calls match the given maps, which are
// keyed by account ID. The error wraps [core.ErrInvariant].
func (s *State) CheckAccounts(reserved map[string]billing.Amount, live map[string]uint32) error {
	first := ""
	s.accounts.Each(func(id string, a *Account) {
		b := a.Balance
		switch {
		case b.Reserved != reserved[id]:
			first = core.MinNonEmpty(first, fmt.Sprintf("account %s has reserved %s, but its calls have reserved %s", id, b.Reserved, reserved[id]))
		case a.Live != live[id]:
			first = core.MinNonEmpty(first, fmt.Sprintf("account %s counts %d live calls, but has %d", id, a.Live, live[id]))
		}
	})
	for id := range reserved {
		if s.accounts.Get(id) == nil {
			first = core.MinNonEmpty(first, fmt.Sprintf("a live call is charged to account %s, which does not exist", id))
		}
	}
	return core.InvariantError(first)
}

// CheckPurchases verifies that the reserved seconds of each purchase match the given map, and that no purchase is
// overdrawn. It deletes the entries that it has checked from the map. The error wraps [core.ErrInvariant].
func (s *State) CheckPurchases(reserved map[PurchaseKey]billing.Amount) error {
	first := ""
	s.purchases.Each(func(k PurchaseKey, p *Purchase) {
		if p.Balance.Reserved != reserved[k] || p.Balance.Available() < 0 || p.Balance.Overdraft {
			first = core.MinNonEmpty(first, fmt.Sprintf("account %s has reserved %s of %s of package %s, but its calls have reserved %s",
				k.Account, p.Balance.Reserved, p.Balance.Funds, p.Package, reserved[k]))
		}
		delete(reserved, k)
	})
	for k := range reserved {
		first = core.MinNonEmpty(first, fmt.Sprintf("a live call of account %s has a reservation on purchase %d, which does not exist", k.Account, k.ID))
	}
	return core.InvariantError(first)
}
