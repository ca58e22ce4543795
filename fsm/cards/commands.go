package cards

import (
	"cmp"
	"fmt"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// Command is an operator's command about cards.
type Command interface {
	core.Body
	// Subject returns the batch or account under which the audit trail records the command.
	Subject() core.Subject
	apply(tx *core.Tx, s *State) core.Outcome
}

// Apply executes an administrative command on calling cards, such as [Generate].
func (s *State) Apply(tx *core.Tx, b Command) core.Outcome { return b.apply(tx, s) }

// Generate adds inactive cards to a batch. The node that proposes the command chooses the PINs, and only their hashes
// enter the log. Result.Count is the serial number of the first new card.
type Generate struct {
	Batch string
	PINs  []core.Hash // from [State.HashPIN]
}

// Kind returns [core.KindGenerateCards].
func (*Generate) Kind() core.Kind { return core.KindGenerateCards }

// Subject implements [Command].
func (b *Generate) Subject() core.Subject { return (&Batch{ID: b.Batch}).Subject() }

// Fields implements [core.Encodable].
func (b *Generate) Fields(c *wire.Codec) {
	core.WireName(c, &b.Batch)
	wire.Slice(c, &b.PINs, MaxBatchSize, func(c *wire.Codec, h *core.Hash) { c.Fixed(h[:]) })
	c.Extra().End()
}

func (b *Generate) apply(_ *core.Tx, s *State) core.Outcome {
	batch := s.batches.Get(b.Batch)
	switch {
	case batch == nil:
		return core.Missing(b.Subject())
	case len(b.PINs) == 0 || int(batch.Cards)+len(b.PINs) > MaxBatchSize:
		return core.Invalidf("count", "invalid number of cards: batch %q can take between 1 and %d more cards", b.Batch, MaxBatchSize-batch.Cards)
	case s.cards.Len()+len(b.PINs) > maxCards:
		return core.Reject(core.Full, fmt.Sprintf("at most %d cards can exist: delete batches that have expired", maxCards))
	}
	seen := make(map[core.Hash]bool, len(b.PINs))
	for _, pin := range b.PINs {
		if seen[pin] || s.byPIN[pin] != "" {
			return core.Reject(core.Conflict, "one of the random PINs is already in use: try again")
		}
		seen[pin] = true
	}
	batch = s.batches.Edit(b.Batch)
	first := batch.Cards + 1
	for _, pin := range b.PINs {
		batch.Cards++
		id := ID(b.Batch, batch.Cards)
		s.cards.Put(id, Card{Batch: b.Batch, Serial: batch.Cards, PIN: pin})
		s.byPIN[pin] = id
	}
	return core.Outcome{Count: uint64(first)}
}

// SetStatus activates, locks or expires the cards of a batch whose serial numbers are in a range. Expired and redeemed
// cards keep their status. The money that is left on an expired card becomes revenue. Result.Count is the number of
// cards that have changed.
type SetStatus struct {
	Batch       string
	First, Last uint32 // 0: the first or the last card of the batch
	Status      Status
}

// Kind returns [core.KindSetCardStatus].
func (*SetStatus) Kind() core.Kind { return core.KindSetCardStatus }

// Subject implements [Command].
func (b *SetStatus) Subject() core.Subject { return (&Batch{ID: b.Batch}).Subject() }

// Fields implements [core.Encodable].
func (b *SetStatus) Fields(c *wire.Codec) {
	core.WireName(c, &b.Batch)
	c.U32(&b.First)
	c.U32(&b.Last)
	wire.Enum(c, &b.Status, Expired)
	c.Extra().End()
}

func (b *SetStatus) apply(tx *core.Tx, s *State) (o core.Outcome) {
	batch := s.batches.Get(b.Batch)
	if batch == nil {
		return core.Missing(b.Subject())
	}
	first, last := max(b.First, 1), cmp.Or(b.Last, batch.Cards)
	if first > last || last > batch.Cards {
		return core.Invalidf("last", "batch %q has only %d cards: the range %d to %d is invalid", b.Batch, batch.Cards, first, last)
	}
	if err := b.book(tx, s, first, last); err != nil {
		return core.Reject(core.Invalid, fmt.Sprintf("the value of the cards cannot be booked: %v", err))
	}
	for serial := first; serial <= last; serial++ {
		c := s.cards.Edit(ID(b.Batch, serial))
		if c.Status < Expired && c.Status != b.Status {
			if b.Status == Expired && c.unused() {
				c.Lapsed = batch.Value
			}
			c.Status, c.Sold = b.Status, c.Sold || b.Status == Active
			o.Count++
		}
		if b.Status == Expired {
			s.lapse(tx, c)
		}
	}
	return o
}

// book posts one transfer for all cards that the command sells, or that it expires before their first use.
func (b *SetStatus) book(tx *core.Tx, s *State, first, last uint32) error {
	batch, value := s.batches.Get(b.Batch), billing.Amount(0)
	for serial := first; serial <= last; serial++ {
		if c := s.cards.Get(ID(b.Batch, serial)); b.Status == Active && c.Status == Inactive && !c.Sold || b.Status == Expired && c.unused() {
			var fits bool
			if value, fits = value.Add(batch.Value); !fits {
				return billing.ErrOverflow
			}
		}
	}
	switch memo := fmt.Sprintf("cards %s to %s", ID(b.Batch, first), ID(b.Batch, last)); {
	case value == 0:
		return nil
	case b.Status == Active:
		return s.ledger.SellCards(tx, value, batch.Currency, memo)
	default:
		return s.ledger.ExpireCards(tx, value, batch.Currency, memo)
	}
}

// lapse books the money that is left on a card as revenue. Money that a live call has reserved stays on the card.
func (s *State) lapse(tx *core.Tx, c *Card) {
	a := s.accountOf(c)
	if a == nil || a.Balance.Funds <= a.Balance.Reserved {
		return
	}
	a = s.ledger.EditAccount(tx, a.ID)
	t := ledger.Transfer{Kind: ledger.TransferLapse, Amount: a.Balance.Funds - a.Balance.Reserved, Currency: a.Currency, Memo: "expired card"}
	if _, err := s.ledger.Post(tx, t, a.Book(), s.ledger.HouseBook(tx, s.ledger.SellerOf(a), ledger.HouseRevenue, a.Currency)); err == nil {
		c.Lapsed += t.Amount
	}
}

// Redeem tops up an account with all the money on a calling card. The ID of the new payment is returned in
// Result.Count.
type Redeem struct {
	PIN     core.Hash
	Account string
	Actor   string // token name, for the ledger
}

// Kind returns [core.KindRedeemCard].
func (*Redeem) Kind() core.Kind { return core.KindRedeemCard }

// Subject implements [Command].
func (b *Redeem) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectAccount, ID: b.Account}
}

// Fields implements [core.Encodable].
func (b *Redeem) Fields(c *wire.Codec) {
	c.Fixed(b.PIN[:])
	core.WireName(c, &b.Account)
	core.WireName(c, &b.Actor)
	c.Extra().End()
}

func (b *Redeem) apply(tx *core.Tx, s *State) core.Outcome {
	c, to := s.WithPIN(b.PIN), s.ledger.FindAccount(b.Account)
	if to == nil {
		return core.Missing(b.Subject())
	}
	if o := s.usable(c); o.Code != core.OK {
		return core.Invalidf("pin", "%s", o.Detail)
	}
	batch, from := s.batches.Get(c.Batch), s.accountOf(c)
	amount, currency := batch.Value, batch.Currency
	if from != nil {
		amount, currency = from.Balance.Funds, from.Currency
	}
	switch {
	case to.Type != ledger.Customer || to.Currency != currency || to.ID == c.Account():
		return core.Invalidf("account", "card %s can top up only a customer account that is not the card's own account and has the currency %s", c.ID(), currency)
	case s.ledger.SellerOf(to) != "": // the reseller would pay for the calls, but the operator has sold the card
		return core.Invalidf("account", "card %s cannot top up a customer of a reseller", c.ID())
	case from != nil && (from.Live > 0 || from.Locked || from.Balance.Reserved > 0 || amount <= 0):
		return core.Reject(core.Conflict, fmt.Sprintf("card %s is in a call, is locked or has no money left", c.ID()))
	}
	if _, err := to.Balance.Post(amount); err != nil {
		return core.Invalidf("account", "%v", err)
	}
	pay := ledger.TopUp{Method: ledger.CardMethod, Memo: "card " + c.ID() + " to account " + to.ID, Actor: b.Actor}
	topUp := s.ledger.TopUpFromCard
	if from != nil {
		topUp = s.ledger.TopUp
		pay.Account, pay.Amount = from.ID, -amount
		if s.ledger.TopUp(tx, &pay).Code != core.OK {
			return core.Reject(core.Conflict, fmt.Sprintf("the money on card %s cannot be paid out", c.ID()))
		}
	}
	pay.Account, pay.Amount = b.Account, amount
	o := topUp(tx, &pay)
	if o.Code != core.OK {
		return o
	}
	c = s.cards.Edit(c.ID())
	c.Status, c.Redeemed = Redeemed, amount
	if to := s.OfAccount(b.Account); to != nil {
		s.cards.Edit(to.ID()).Added += amount
	}
	return o
}
