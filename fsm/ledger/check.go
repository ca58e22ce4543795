package ledger

import (
	"errors"
	"fmt"

	"tandem/billing"
	"tandem/fsm/core"
)

// Check verifies that the balances of each currency sum to zero, that no balance is below its limit, and that
// reseller hierarchies and call credit are consistent. The error wraps [core.ErrInvariant].
func (s *State) Check() error {
	return errors.Join(s.checkSums(), s.checkLimitsKept(), s.checkSellers())
}

// checkLimitsKept verifies that no balance is below its limit.
func (s *State) checkLimitsKept() error {
	first := ""
	s.accounts.Each(func(id string, a *Account) {
		if b := a.Balance; !b.Overdraft && b.Payable() < 0 {
			first = core.MinNonEmpty(first, fmt.Sprintf("account %s has %s available", id, b.Payable()))
		}
	})
	return core.InvariantError(first)
}

// checkSellers verifies that the reseller hierarchies are valid. It also verifies that the call credit of each
// account equals the unused credit of its subscriptions.
func (s *State) checkSellers() error {
	first := ""
	bad := func(format string, args ...any) { first = core.MinNonEmpty(first, fmt.Sprintf(format, args...)) }
	s.accounts.Each(func(id string, a *Account) {
		if r := s.admitBranch(a, a); r.Code != core.OK {
			bad("account %s: %s", id, r.Detail)
		}
		left := a.ExpiredGift
		for _, u := range s.ix.subscriptions[id] {
			left += s.subscriptions.Get(u).Current.GiftLeft()
		}
		if left != a.Balance.Gift {
			bad("account %s has %s of call credit, but its subscriptions have %s left", id, a.Balance.Gift, left)
		}
	})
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
