package ledger

import (
	"fmt"
	"iter"

	"tandem/fsm/core"
)

// A reseller is a customer that has customers of its own. There are two kinds of reseller. The usual kind pays for its
// customers' calls at the prices of its own rate table, and charges each customer at the prices of that customer's rate
// table. A commission reseller does not pay for its customers' calls. Instead, those customers pay the reseller's own seller
// directly, and the reseller earns a share of the fees.
//
// A seller is either a reseller or the operator of the switch (the house). Each seller has its own accounts in the
// ledger. The payments and charges of a reseller's customers never touch the reseller's balance, so a reseller cannot
// create money by crediting its customers.

// MaxResellers is the maximum number of resellers between a customer and the house (the operator of the switch).
const MaxResellers = 4

// Resells reports whether the account buys calls and sells them to its customers, unlike a
// commission reseller, which only earns a commission on them.
func (a *Account) Resells() bool { return a.IsReseller && a.Commission == 0 }

// CustomerSince returns when the account was created or last moved to another reseller. Older
// records with this account ID must be hidden from the account's current resellers. Those records
// date from before the move, or belong to a deleted account that had the same ID.
func (a *Account) CustomerSince() core.Time { return max(a.Created, a.Moved) }

// ResellersOf yields the resellers above an account, starting with the nearest.
func (s *State) ResellersOf(a *Account) iter.Seq[*Account] {
	return func(yield func(*Account) bool) {
		for i, at := 0, a; i < MaxResellers && at.Reseller != ""; i++ {
			if at = s.accounts.Get(at.Reseller); at == nil || !yield(at) {
				return
			}
		}
	}
}

// InBranch reports whether an account is in the branch of a reseller. A branch consists of that
// reseller and all its direct and indirect customers.
func (s *State) InBranch(reseller, account string) bool {
	a := s.accounts.Get(account)
	if a == nil {
		return false
	}
	for above := range s.ResellersOf(a) {
		if above.ID == reseller {
			return true
		}
	}
	return account == reseller
}

// SellerOf returns the reseller that an account buys from, or "" if it buys directly from the switch's operator.
func (s *State) SellerOf(a *Account) string {
	for above := range s.ResellersOf(a) {
		if above.Resells() {
			return above.ID
		}
	}
	return ""
}

// admitBranch validates the position of an account in the hierarchy of resellers. To rule out
// cycles and chains that are too long, it only needs to check the ancestors of the account. The reason is that an
// account with customers can neither move to another parent nor switch between paying for calls and earning a commission.
func (s *State) admitBranch(a, old *Account) core.Outcome {
	switch {
	case (a.IsReseller || a.Reseller != "") && a.Type != Customer:
		return core.Invalidf("type", "only a customer account can be a reseller or belong to one")
	case a.Commission != 0 && !a.IsReseller:
		return core.Invalidf("commission", "applies only to resellers: also set is_reseller")
	case a.Reseller == a.ID:
		return core.Invalidf("reseller", "an account cannot be its own reseller")
	}
	if old.IsReseller && (!a.IsReseller || a.Resells() != old.Resells() || a.Reseller != old.Reseller || a.Currency != old.Currency) {
		if customer := s.env.FirstReferrer(a.Subject(), func(by core.Subject) bool { return by.Kind == core.SubjectAccount }); customer != "" {
			return core.Reject(core.Conflict, fmt.Sprintf("reseller %q has customers, such as %s, so its reseller settings and currency cannot be changed",
				a.ID, customer))
		}
	}
	depth := 0
	for above := range s.ResellersOf(a) {
		switch depth++; {
		case !above.IsReseller:
			return core.Invalidf("reseller", "%q is not a reseller: set is_reseller on that account first", above.ID)
		case above.Currency != a.Currency:
			return core.Invalidf("currency", "reseller %q uses %s, and its customers must use the same currency", above.ID, above.Currency)
		case depth == MaxResellers && a.IsReseller:
			return core.Invalidf("is_reseller", "the account already has %d levels of resellers above it, which is the limit", depth)
		}
	}
	if a.Reseller != old.Reseller && (s.paysForCalls(old) || s.SellerOf(a) != s.SellerOf(old) && old.holdsMoney()) {
		return core.Reject(core.Conflict, fmt.Sprintf("cannot move account %q to another reseller while it has live calls, a balance, call credit or arrears", a.ID))
	}
	if a.Reseller != old.Reseller && s.incompatibleReferrer(a) != "" {
		return core.Reject(core.Conflict, fmt.Sprintf("%s of account %q uses a rate table of the current reseller: assign another rate table first", s.incompatibleReferrer(a), a.ID))
	}
	return s.checkOwnPrices(a, a.RateTable)
}

// checkOwnPrices returns Invalid if the rate table belongs to a reseller and the account is not a direct or indirect
// customer of that reseller. Otherwise a reseller could set the prices that it pays, or the prices of unrelated
// accounts.
func (s *State) checkOwnPrices(a *Account, table string) core.Outcome {
	if t := s.rates.FindRateTable(table); t != nil && t.Reseller != "" && !s.InBranch(t.Reseller, a.Reseller) {
		return core.Invalidf("rate_table", "%q belongs to reseller %q, and only that reseller's customers can use it", table, t.Reseller)
	}
	return core.Outcome{}
}
