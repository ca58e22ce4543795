package ledger

import (
	"cmp"
	"fmt"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Span is a range of sequence numbers of transfers, including both ends. The zero value is empty.
type Span struct{ First, Last uint64 }

// With returns the smallest range that contains both ranges.
func (p Span) With(o Span) Span {
	return Span{min(cmp.Or(p.First, o.First), cmp.Or(o.First, p.First)), max(p.Last, o.Last)}
}

// Fields implements [core.Encodable].
func (p *Span) Fields(c *wire.Codec) {
	c.Uint(&p.First)
	c.Uint(&p.Last)
}

// Original describes transfers between an account and its seller that can be reversed, such as a payment or the charges
// behind an invoice.
type Original struct {
	Transfers Span
	House     string         // the seller's side of the transfers, such as [HouseRevenue]
	Amount    billing.Amount // added to the account's balance; negative for charges
	Reversed  billing.Amount // the part of Amount that has been reversed so far
}

// Reverse books every undo, refund, chargeback and credit note. The argument total is the part of o.Amount that must be
// reversed afterwards, and Reverse books only its difference from o.Reversed. Two reasons for one reversal therefore
// move the money once. The new transfer takes its kind, memo and actor from t, and names the original transfers.
//
// An amount that the account cannot pay becomes arrears. Reverse returns false and books nothing if a balance would be
// out of range. It panics if total is not between 0 and o.Amount.
func (s *State) Reverse(tx *core.Tx, a *Account, o Original, total billing.Amount, t Transfer) bool {
	if total < min(o.Amount, 0) || total > max(o.Amount, 0) {
		panic(fmt.Sprintf("fsm: a reversal of %s exceeds the original amount of %s", total, o.Amount))
	}
	t.Amount, t.Currency, t.Reverses = total-o.Reversed, a.Currency, o.Transfers
	return t.Amount == 0 || s.Collect(tx, a, t, s.HouseBook(tx, s.SellerOf(a), o.House, a.Currency))
}

// Reversed returns the part of a payment that an operator has undone or that its provider has returned.
func (p *Payment) Reversed() billing.Amount {
	if p.UndoneBy != 0 {
		return p.Amount
	}
	return p.Returned
}

// undo reverses the part of a payment that still stands. If b.Undoes is itself an undo, it restores the original
// payment, except for the part that the provider has returned.
func (s *State) undo(tx *core.Tx, a *Account, b *TopUp) core.Outcome {
	var next Payment
	if o := s.planUndo(a, b.Undoes, &next); o.Code != core.OK {
		return o
	}
	return s.reversePayment(tx, a, &next, Payment{Type: PaymentReversal, Memo: b.Memo, Actor: b.Actor}, b.Invoice)
}

// UndoOf returns the amount that the undo of a payment would add to its account's balance, or the reason why the payment cannot
// be undone.
func (s *State) UndoOf(p *Payment) (billing.Amount, core.Outcome) {
	a := s.accounts.Get(p.Account)
	if a == nil {
		return 0, core.Missing(core.Subject{Kind: core.SubjectAccount, ID: p.Account})
	}
	var next Payment
	if o := s.planUndo(a, p.Number, &next); o.Code != core.OK {
		return 0, o
	}
	return s.payments.Get(next.Number).Reversed() - next.Reversed(), core.Outcome{}
}

// planUndo checks the undo of a payment, and sets next to the original payment as it will be afterwards.
func (s *State) planUndo(a *Account, number uint64, next *Payment) core.Outcome {
	named, _ := s.Payment(number)
	was := s.payments.Get(cmp.Or(named.Undoes, number))
	if was == nil || !was.belongsTo(a) {
		return core.Reject(core.NotFound, fmt.Sprintf("account %q has no payment %d", a.ID, cmp.Or(named.Undoes, number)))
	}
	*next = *was
	switch {
	case was.Method == CardMethod:
		return core.Reject(core.Conflict, fmt.Sprintf("payment %d cannot be undone, because its calling card cannot become unused again: "+
			"expire the card, or book an adjustment", was.Number))
	case named.Undoes != 0 && named.Type != PaymentReversal:
		return core.Reject(core.Conflict, fmt.Sprintf("payment %d is a refund or dispute that the payment provider has reported, "+
			"so it cannot be undone: book an adjustment instead", named.Number))
	case was.UndoneBy == named.Number && s.PaymentWith(a.ID, was.Reference) > was.Number && s.env.Since(core.LevelFreedReferences):
		return core.Reject(core.Conflict, fmt.Sprintf("payment %d cannot be restored, because payment %d has taken its reference %q",
			was.Number, s.PaymentWith(a.ID, was.Reference), was.Reference))
	case was.UndoneBy == named.Number:
		next.UndoneBy = 0
	case named.Amount < 0 != (was.Amount < 0):
		return core.Reject(core.Conflict, fmt.Sprintf("payment %d was already undone", named.Number))
	case was.UndoneBy != 0:
		return core.Reject(core.Conflict, fmt.Sprintf("payment %d was already undone by payment %d", named.Number, was.UndoneBy))
	default:
		next.UndoneBy = s.NewestPayment() + 1
	}
	change := was.Reversed() - next.Reversed()
	if change == 0 {
		return core.Reject(core.Conflict, fmt.Sprintf("the payment provider has already returned all of payment %d, so there is nothing to book", was.Number))
	}
	if _, err := a.Balance.Post(change); err != nil {
		return core.Reject(core.Invalid, a.ledger()+": "+err.Error())
	}
	return core.Outcome{}
}

// Return records that a provider has returned b.Amount of the payment b.Undoes in total, by refunds and chargebacks.
// The total falls when a dispute is won. Return books nothing while an operator has undone the payment. If the customer
// has spent the money, the shortfall becomes arrears. The account must exist.
func (s *State) Return(tx *core.Tx, b *TopUp) core.Outcome {
	next, found := s.Payment(b.Undoes)
	if !found {
		return core.Reject(core.NotFound, fmt.Sprintf("payment %d not found", b.Undoes))
	}
	p := Payment{Type: PaymentTopUp, Memo: b.Memo}
	if b.Amount > next.Returned {
		p.Type, p.Memo = PaymentDebit, "refund or chargeback of "+b.Memo
	}
	next.Returned = b.Amount
	return s.funded(tx, s.reversePayment(tx, s.accounts.Edit(b.Account), &next, p, b.Invoice))
}

// reversePayment replaces a stored payment with next, and books the change of its reversed part as the new payment p.
func (s *State) reversePayment(tx *core.Tx, a *Account, next *Payment, p Payment, invoice string) core.Outcome {
	o := Original{Span{next.Transfer, next.Transfer}, houseCash, next.Amount, s.payments.Get(next.Number).Reversed()}
	p.Amount, p.Undoes, p.Method = o.Reversed-next.Reversed(), next.Number, next.Method
	if !s.Reverse(tx, a, o, next.Reversed(), p.transfer()) {
		return core.Reject(core.Invalid, "a balance or the arrears would be out of range")
	}
	if s.payments.Put(next.Number, *next); p.Amount == 0 {
		return core.Outcome{}
	}
	return s.recordPayment(tx, a, p, invoice)
}
