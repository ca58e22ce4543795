package fsm

import (
	"fmt"
	"strings"

	"tandem/billing"
)

// checkSellers verifies that the agent hierarchy is valid, that each reseller's reservations cover its customers'
// grants, and that the arrears of accounts match their sellers' ledger accounts.
func (s *State) checkSellers() error {
	first := ""
	bad := func(format string, args ...any) { first = earlier(first, fmt.Sprintf(format, args...)) }
	owed := map[houseKey]billing.Amount{}
	s.accounts.each(func(id string, a *Account) {
		if r := s.admitBranch(a, a); r.Code != OK {
			bad("account %s: %s", id, r.Detail)
		}
		if a.Arrears != 0 {
			owed[houseKey{bookName(s.sellerOf(a), houseArrears), a.Currency}] += a.Arrears
		}
	})
	s.houses.each(func(k houseKey, b *billing.Balance) {
		if strings.HasSuffix(k.Name, ":arrears") {
			owed[k] += b.Funds
		}
	})
	for k, difference := range owed {
		if difference != 0 {
			bad("%s differs by %s %s from the arrears of its accounts", k.Name, difference, k.Currency)
		}
	}
	s.calls.each(func(id CallID, c *Call) {
		for payer := range c.payers {
			if x := s.ix.surplus[payer]; x != nil && (x.keys[id] != c.surplusKey(payer) || len(x.keys) != len(s.ix.paidBy[payer])) {
				bad("call %x is out of its place among the surpluses of %s", id, payer)
			}
		}
		for _, h := range c.Agents {
			// A price may rise unexpectedly while a call is ringing, so reservations are exact only for constant
			// prices.
			steady := len(h.Rate.Changes) == 0 && c.Answered.Sub(c.Started) < longestSetUp/2
			if steady && c.Flags&FlagEmergency == 0 && h.Reserved != h.Rate.Cost(c.Granted) {
				bad("call %x may talk for %s, agent %s has reserved %s", id, c.Granted, h.Account, h.Reserved)
			}
		}
	})
	if first != "" {
		return fmt.Errorf("%s: %w", first, ErrInvariant)
	}
	return nil
}
