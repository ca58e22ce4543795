package fsm

import "tandem/billing"

// Some charges, such as a minimum spend, fall due whether or not the account can pay them. They never take a balance
// below its credit limit. The shortfall is recorded as arrears and collected from the next money that becomes
// available.

// payable returns how much of an amount the account can pay now.
func (a *Account) payable(amount billing.Amount) billing.Amount {
	if a.Balance.Overdraft {
		return amount
	}
	return min(amount, max(a.Balance.Available(), 0))
}

// covers reports whether the account can pay an amount in addition to its arrears.
func (a *Account) covers(amount billing.Amount) bool {
	_, err := a.Balance.Post(-amount.Plus(a.Arrears))
	return amount == 0 || err == nil
}

// demand moves t.Amount from an account to one of its seller's ledger accounts, recording any shortfall as arrears. A
// negative amount moves the other way. It reports false, without moving anything, only if a balance would be out of
// range.
func (s *State) demand(a *Account, t Transfer, to book) bool {
	if _, err := to.balance.Post(t.Amount); err != nil {
		return false
	}
	if unpaid := t.Amount - a.payable(t.Amount); unpaid > 0 {
		// The seller advances the shortfall, so that the account's statement shows the full charge.
		advance := Transfer{Kind: TransferArrears, Amount: unpaid, Currency: a.Currency, Memo: t.Memo}
		if _, err := s.post(advance, s.bookOf(s.sellerOf(a), houseArrears, a.Currency), a.book()); err != nil {
			return false
		}
		a.Arrears += unpaid
	}
	_, err := s.post(t, a.book(), to)
	return err == nil
}

// bill charges an account an amount that is not for a call, plus tax. Any shortfall becomes arrears.
func (s *State) bill(a *Account, kind TransferKind, amount billing.Amount, memo string) {
	t := Transfer{Kind: kind, Amount: amount, Currency: a.Currency, Memo: memo}
	if amount > 0 && s.demand(a, t, s.bookOf(s.sellerOf(a), houseRevenue, a.Currency)) {
		s.billTax(a, t)
	}
}

// billTax charges the tax on a transfer that is not for a call.
func (s *State) billTax(a *Account, t Transfer) {
	if t.Kind, t.Amount = TransferTax, s.taxRate(a, "").Of(t.Amount); t.Amount > 0 {
		s.demand(a, t, s.bookOf(s.sellerOf(a), houseTax, a.Currency))
	}
}

// replenished distributes money that has become available in an account: first to arrears, then to unpaid
// subscriptions, and then to calls.
func (s *State) replenished(account string) {
	if a := s.accounts.get(account); a.Arrears > 0 {
		a = s.accounts.edit(account)
		t := Transfer{Kind: TransferArrears, Amount: a.payable(a.Arrears), Currency: a.Currency}
		if _, err := s.post(t, a.book(), s.bookOf(s.sellerOf(a), houseArrears, a.Currency)); err == nil {
			a.Arrears -= t.Amount
		}
	}
	for _, id := range s.ix.subscriptions[account] {
		if s.subscriptions.get(id).Status == SubscriptionWaiting {
			s.openPeriod(s.subscriptions.edit(id), s.now)
		}
	}
	s.funded(account)
}
