package ledger

import (
	"tandem/billing"
	"tandem/fsm/core"
)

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

// CannotPayArrears reports whether the account has arrears that its balance and credit limit do not cover. It ignores a
// shortfall below the currency's minor unit, such as the rounding difference of an invoice.
func (a *Account) CannotPayArrears() bool {
	return a.Arrears > 0 && a.Arrears-a.payable(a.Arrears) >= billing.MinorUnit(a.Currency)
}

// Covers reports whether the account can pay an amount in addition to its arrears.
func (a *Account) Covers(amount billing.Amount) bool {
	_, err := a.Balance.Post(-amount.Plus(a.Arrears))
	return amount == 0 || err == nil
}

// Collect charges t.Amount to an account. The money is credited to the given ledger account, which belongs to the
// account's seller (its reseller or the switch's operator). Any part that the account cannot pay is recorded as
// arrears. A negative amount is paid from the seller to the account. Collect returns false, without moving anything,
// only if a balance would be out of range.
func (s *State) Collect(tx *core.Tx, a *Account, t Transfer, to Book) bool {
	if _, err := to.balance.Post(t.Amount); err != nil {
		return false
	}
	if !s.advanceShortfall(tx, a, t.Amount, t.Memo) {
		return false
	}
	_, err := s.Post(tx, t, a.Book(), to)
	return err == nil
}

// advanceShortfall credits an account with the part of an amount that it cannot pay, and records that part as arrears.
// The whole amount can then be charged, so that the account's statement shows the full charge. It returns false if a
// balance would be out of range.
func (s *State) advanceShortfall(tx *core.Tx, a *Account, amount billing.Amount, memo string) bool {
	if unpaid := amount - a.payable(amount); unpaid > 0 {
		advance := Transfer{Kind: TransferArrears, Amount: unpaid, Currency: a.Currency, Memo: memo}
		if _, err := s.Post(tx, advance, s.HouseBook(tx, s.SellerOf(a), houseArrears, a.Currency), a.Book()); err != nil {
			return false
		}
		a.Arrears += unpaid
	}
	return true
}

// TakeBack books a refund or a chargeback that a payment provider has already made. b.Amount must be negative, and the
// account must exist. Unlike [State.TopUp], it succeeds even if the customer has spent the money: the shortfall becomes
// arrears. b.Undoes is the payment that is returned in whole or in part. The invoices that it has settled are reopened.
func (s *State) TakeBack(tx *core.Tx, b *TopUp) core.Outcome {
	a := s.accounts.Edit(b.Account)
	if !s.advanceShortfall(tx, a, -b.Amount, b.Memo) {
		return core.Reject(core.Invalid, "the arrears would be out of range")
	}
	return s.pay(tx, a, b, Payment{
		Number: s.NewestPayment() + 1, At: s.env.Now, Account: a.ID, Type: PaymentDebit, Amount: b.Amount, Currency: a.Currency,
		Method: b.Method, Memo: b.Memo,
	})
}

// ChargeFee charges an account an amount that is not for a call, plus tax. Any shortfall becomes arrears.
func (s *State) ChargeFee(tx *core.Tx, a *Account, kind TransferKind, amount billing.Amount, memo string) {
	t := Transfer{Kind: kind, Amount: amount, Currency: a.Currency, Memo: memo}
	if amount > 0 && s.Collect(tx, a, t, s.HouseBook(tx, s.SellerOf(a), HouseRevenue, a.Currency)) {
		s.billTax(tx, a, t)
	}
}

// billTax charges the tax on a ledger transfer other than a call charge.
func (s *State) billTax(tx *core.Tx, a *Account, t Transfer) {
	if t.Kind, t.Amount = TransferTax, a.chargeTax().Of(t.Amount); t.Amount > 0 {
		s.Collect(tx, a, t, s.HouseBook(tx, s.SellerOf(a), HouseTax, a.Currency))
	}
}

// DistributeFunds distributes money that has become available in an account. Expired promotional credit (gift money)
// goes back to the seller first. The remaining money pays arrears and then unpaid subscriptions. Finally, live calls
// may reserve any money that is left.
func (s *State) DistributeFunds(tx *core.Tx, account string) {
	if a := s.accounts.Get(account); a.ExpiredGift > a.Balance.Reserved {
		s.takeBackGift(tx, s.accounts.Edit(account), a.payable(a.ExpiredGift-a.Balance.Reserved), "")
	}
	if a := s.accounts.Get(account); a.Arrears > 0 {
		a = s.accounts.Edit(account)
		t := Transfer{Kind: TransferArrears, Amount: a.payable(a.Arrears), Currency: a.Currency}
		if _, err := s.Post(tx, t, a.Book(), s.HouseBook(tx, s.SellerOf(a), houseArrears, a.Currency)); err == nil {
			a.Arrears -= t.Amount
		}
	}
	for _, id := range s.ix.subscriptions[account] {
		if s.subscriptions.Get(id).Status == SubscriptionWaiting {
			s.openPeriod(tx, s.subscriptions.Edit(id), s.env.Now)
		}
	}
	s.calls.Funded(tx, account)
}
