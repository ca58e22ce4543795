package ledger

import (
	"tandem/billing"
	"tandem/fsm/core"
)

// Call credit (gift money) is kept in the ledger account "gift:ID", apart from the customer's balance. It reaches the
// balance only at the moment when a call is charged, so no fee, payout or reversal can spend it.

// giveGift adds call credit to an account. It returns false if a balance would be out of range.
func (s *State) giveGift(tx *core.Tx, a *Account, amount billing.Amount, memo string) bool {
	return s.postGift(tx, a, Transfer{Kind: TransferGift, Amount: -amount, Memo: memo}, s.HouseBook(tx, s.SellerOf(a), HouseGifts, a.Currency))
}

// expireGift returns up to the given amount of expired call credit to the seller. It leaves the credit that live calls
// have reserved.
func (s *State) expireGift(tx *core.Tx, a *Account, amount billing.Amount, memo string) {
	if !a.Balance.Overdraft {
		amount = min(amount, a.Balance.Available())
	}
	t := Transfer{Kind: TransferLapse, Amount: amount, Memo: memo}
	if amount > 0 && s.postGift(tx, a, t, s.HouseBook(tx, s.SellerOf(a), HouseGifts, a.Currency)) {
		a.ExpiredGift -= amount
	}
}

// chargesCall reports whether a transfer from a customer is the fee or the tax of a call.
func (t *Transfer) chargesCall() bool {
	return t.CDR != 0 && (t.Kind == TransferCharge || t.Kind == TransferAmendment || t.Kind == TransferTax)
}

// useGift moves call credit to the balance, to pay for a call's charge that is about to be posted. Expired credit is
// used first, and then the credit of each subscription in order of priority.
func (s *State) useGift(tx *core.Tx, a *Account, charge *Transfer) {
	if used := min(a.Balance.Gift, charge.Amount); used > 0 &&
		!s.postGift(tx, a, Transfer{Kind: TransferGiftUse, Amount: used, Call: charge.Call}, a.Book()) {
		return
	}
	expired := min(a.ExpiredGift, charge.Amount)
	a.ExpiredGift -= expired
	s.drawGifts(a.ID, charge.Amount-expired, s.env.Now)
}

// drawGifts counts a call's charge, or its refund if the amount is negative, against the call credit of the periods
// that had begun at the time of the charge. It returns by how much their unused credit has fallen.
func (s *State) drawGifts(account string, amount billing.Amount, charged core.Time) (drawn billing.Amount) {
	for _, id := range s.ix.subscriptions[account] {
		if u := s.subscriptions.Get(id); u.Current.Gift > 0 && charged >= u.Current.Began {
			period := &s.subscriptions.Edit(id).Current
			left := period.GiftLeft()
			period.Drawn = max(period.Drawn.Plus(amount-drawn), 0)
			drawn += left - period.GiftLeft()
		}
	}
	return drawn
}

// postGift moves t.Amount from an account's call credit to another ledger account, and reports whether it could.
func (s *State) postGift(tx *core.Tx, a *Account, t Transfer, to Book) bool {
	from := a.giftBook()
	t.Currency = a.Currency
	_, err := s.Post(tx, t, from, to)
	a.Balance.Gift = from.balance.Funds
	return err == nil
}

// giftBook returns a copy of the ledger account that holds an account's call credit.
func (a *Account) giftBook() Book {
	return Book{name: GiftPrefix + a.ID, balance: &billing.Balance{Funds: a.Balance.Gift}, owner: a}
}
