package fsm

import (
	"cmp"
	"fmt"

	"tandem/billing"
	"tandem/cluster/wire"
)

// MaxPayments is the number of payments that the state keeps. Older payments remain only in the ledger. They cannot be
// reversed by number, and their references can be reused.
const MaxPayments = 200_000

// PaymentType says why money moved between an account and the house's cash.
type PaymentType uint8

// The types of payments.
const (
	PaymentRecharge   PaymentType = 1 + iota // money paid in
	PaymentDebit                             // money paid to a carrier or refunded to a customer
	PaymentOpening                           // opening balance of an account
	PaymentAdjustment                        // a correction
	PaymentZeroing                           // the amount that brings the balance to zero
	PaymentReversal                          // the counter-entry of another payment
)

func (t PaymentType) String() string {
	return named([]string{"", "recharge", "debit", "opening", "adjustment", "zeroing", "reversal"}, int(t))
}

// Payment is the record of a [TopUp]. It is kept even after the ledger entries of its day are deleted.
type Payment struct {
	Number    uint64 // consecutive, starting at 1
	At        Time
	Account   string
	Type      PaymentType
	Amount    billing.Amount // added to the balance
	Currency  string
	Method    string
	Reference string // optional; unique among the account's payments
	Memo      string
	Actor     string
	Undoes    uint64
	UndoneBy  uint64
}

// paymentIndex finds payments by their references.
type paymentIndex struct {
	newest     uint64
	references map[paymentReference]uint64
}

type paymentReference struct{ account, reference string }

func (x *paymentIndex) add(number uint64, p *Payment) {
	x.newest = max(x.newest, number)
	if k := (paymentReference{p.Account, p.Reference}); p.Reference != "" {
		x.references[k] = max(x.references[k], number)
	}
}

// Payment returns a payment by its number.
func (s *State) Payment(number uint64) (Payment, bool) { return one(s.payments, number) }

// NewestPayment returns the number of the most recent payment.
func (s *State) NewestPayment() uint64 { return s.ix.payments.newest }

// PaymentWith returns the number of the account's payment with the given reference, or 0 if there is none.
func (s *State) PaymentWith(account, reference string) uint64 {
	p := s.payments.get(s.ix.payments.references[paymentReference{account, reference}])
	if a := s.accounts.get(account); p == nil || a == nil || !p.belongsTo(a) {
		return 0
	}
	return p.Number
}

// belongsTo reports whether the payment belongs to account a. It returns false for payments of a deleted account that
// had the same ID.
func (p *Payment) belongsTo(a *Account) bool {
	return p.Account == a.ID && p.At >= a.Created && p.Currency == a.Currency
}

// topUp moves money between the house's cash and an account. Result.Count is the number of
// the payment.
func (s *State) topUp(b *TopUp) Result {
	a := s.accounts.edit(b.Account)
	if a == nil {
		return refuse(NotFound, fmt.Sprintf("account %q is not there", b.Account))
	}
	p, r := s.paymentOf(b, a)
	if r.Code != OK {
		return r
	}
	if _, err := a.Balance.Post(p.Amount); err != nil { // checked first, because bookOf may create a ledger account
		return refuse(Invalid, clip(a.ledger()+": "+err.Error()))
	}
	t := Transfer{Kind: TransferPayment, Currency: a.Currency, Memo: b.Memo, Actor: b.Actor}
	if p.Type >= PaymentAdjustment {
		t.Kind = TransferAdjustment
	}
	t.Amount = p.Amount
	if _, err := s.post(t, s.bookOf(s.sellerOf(a), houseCash, a.Currency), a.book()); err != nil {
		return refuse(Invalid, clip(err.Error()))
	}
	if p.Amount > 0 {
		s.replenished(b.Account)
	}
	s.keepPayment(&p)
	return Result{Count: p.Number}
}

// paymentOf validates a TopUp command and returns the payment that it would make.
func (s *State) paymentOf(b *TopUp, a *Account) (Payment, Result) {
	p := Payment{
		Number: s.NewestPayment() + 1, At: s.now, Account: a.ID, Type: b.Type, Amount: b.Amount, Currency: a.Currency,
		Method: b.Method, Reference: b.Reference, Memo: b.Memo, Actor: b.Actor,
	}
	switch {
	case b.Type == PaymentReversal:
		was := s.payments.get(b.Undoes)
		switch {
		case was == nil || !was.belongsTo(a):
			return p, refuse(NotFound, fmt.Sprintf("account %q has no payment %d", a.ID, b.Undoes))
		case was.UndoneBy != 0:
			return p, refuse(Conflict, fmt.Sprintf("payment %d was undone already, by payment %d", was.Number, was.UndoneBy))
		}
		p.Amount, p.Undoes, p.Method = -was.Amount, was.Number, was.Method
	case b.Type == PaymentZeroing:
		p.Amount = -a.Balance.Funds
	case b.Adjust:
		p.Type = PaymentAdjustment
	case b.Amount < 0:
		p.Type = cmp.Or(b.Type, PaymentDebit)
	default:
		p.Type = cmp.Or(b.Type, PaymentRecharge)
	}
	if n := s.PaymentWith(a.ID, b.Reference); n != 0 {
		return p, refuse(Conflict, fmt.Sprintf("account %q has payment %d with the reference %q already", a.ID, n, b.Reference))
	}
	if p.Amount == 0 {
		return p, refuse(Invalid, "amount 0.00: nothing to move")
	}
	return p, Result{}
}

// keepPayment stores a payment and deletes the oldest payment if there are more than MaxPayments.
func (s *State) keepPayment(p *Payment) {
	s.payments.put(p.Number, *p)
	s.ix.payments.add(p.Number, p)
	if p.Undoes != 0 {
		s.payments.edit(p.Undoes).UndoneBy = p.Number
	}
	if p.Number <= MaxPayments {
		return
	}
	old := s.payments.get(p.Number - MaxPayments)
	if k := (paymentReference{old.Account, old.Reference}); s.ix.payments.references[k] == old.Number {
		delete(s.ix.payments.references, k)
	}
	s.payments.remove(old.Number)
}

func paymentType(c *wire.Codec, t *PaymentType) { wire.Enum(c, t, PaymentReversal) }

func (p *Payment) fields(c *wire.Codec) {
	c.Uint(&p.Number)
	wire.Int(c, &p.At)
	name(c, &p.Account)
	paymentType(c, &p.Type)
	wire.Int(c, &p.Amount)
	name(c, &p.Currency)
	name(c, &p.Method)
	name(c, &p.Reference)
	memo(c, &p.Memo)
	name(c, &p.Actor)
	c.Uint(&p.Undoes)
	c.Uint(&p.UndoneBy)
	c.Extra().End()
}
