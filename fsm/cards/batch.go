package cards

import (
	"fmt"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/schema"
)

// maxBatchID is the maximum length of a batch's ID. A card's account ID consists of a prefix, the batch ID and a serial
// number, and must fit within the length limit for names.
const maxBatchID = 40

// Batch is a batch of calling cards. It holds the settings that all its cards share.
type Batch struct {
	ID        string
	Value     billing.Amount
	Currency  string
	RateTable string
	Expiry    core.Time     // 0: never
	Validity  time.Duration // counted from the first use; 0: unlimited
	MaxCalls  uint32
	Policy    lists.Policy
	Memo      string

	Cards uint32 // number of cards that were generated; maintained by the state machine
}

// BatchEntity describes the card batch as an entity.
var BatchEntity = core.Entity{
	Kind: core.SubjectCardBatch, Path: "/card-batches", Key: "id",
	Help:  "A card batch is a set of prepaid calling cards with the same value, prices and expiry",
	New:   func(id string) core.Record { return &Batch{ID: id} },
	Roles: []schema.Role{{Name: "card-batch"}},
}

// Subject implements [core.Record].
func (b *Batch) Subject() core.Subject { return core.Subject{Kind: core.SubjectCardBatch, ID: b.ID} }

// Describe implements [core.Record].
func (b *Batch) Describe(d *schema.Description) {
	d.Group("calling cards")
	schema.Add(d, 1, "value", &b.Value, core.MoneyAmount,
		"The money on each new card. It cannot be changed after cards have been generated").
		Label("Card value").Example("10.00").Required()
	schema.Add(d, 2, "currency", &b.Currency, core.CurrencyCode,
		"The ISO 4217 currency of the cards. The rate table must use the same currency").
		Label("Card currency").Example("USD").Required()
	schema.Add(d, 3, "rate_table", &b.RateTable, core.RateTableRef,
		"The rate table that prices calls made with these cards. A change applies only to cards that have not been used yet").
		Label("Rate table").Required()
	schema.Add(d, 4, "expiry", &b.Expiry, core.PointInTime,
		"No card of the batch can be used after this time").
		Label("Expiry time").Example("2030-01-01").Default("never").Basic()
	schema.Add(d, 5, "validity", &b.Validity, schema.Duration,
		"A card expires this long after its first use").
		Label("Validity after first use").Default("no limit").Basic()
	d.Group("call limits")
	schema.Add(d, 20, "max_calls", &b.MaxCalls, core.CallCount,
		"The highest number of calls that one card may have at the same time").
		Label("Concurrent call limit").Default("no limit")
	schema.Add(d, 30, "memo", &b.Memo, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note")
	b.Policy.Describe(d, 40)
}

// Fields implements [core.Encodable].
func (b *Batch) Fields(c *wire.Codec) {
	core.WireName(c, &b.ID)
	schema.Wire(c, b)
	c.U32(&b.Cards)
	c.Extra().End()
}

// BatchOf returns the batch of the card that an account belongs to, or nil. The batch must not be modified.
func (s *State) BatchOf(account string) *Batch {
	if c := s.OfAccount(account); c != nil {
		return s.batches.Get(c.Batch)
	}
	return nil
}

func validBatchID(id string) error {
	if len(id) > maxBatchID {
		return fmt.Errorf("%q is too long: the limit is %d characters", id, maxBatchID)
	}
	return core.ValidName(id)
}

func (s *State) admitBatch(_ *core.Tx, b, old *Batch) core.Outcome {
	switch err := b.Policy.Rights.Check(); {
	case err != nil:
		return core.Reject(core.Invalid, err.Error())
	case b.Value <= 0:
		return core.Invalidf("value", "must be more than 0")
	case b.Cards > 0 && (b.Value != old.Value || b.Currency != old.Currency):
		return core.Reject(core.Conflict, fmt.Sprintf("batch %q has cards, so its value and currency cannot be changed: create another batch", b.ID))
	}
	return s.ledger.CheckPayer(&ledger.Account{ID: accountPrefix + b.ID, Type: ledger.Customer, Currency: b.Currency}, b.RateTable)
}

func (s *State) releaseBatch(_ *core.Tx, b *Batch) core.Outcome {
	all := s.Usage(b.ID, s.env.Now)
	for _, u := range all {
		if u.Status == Active || u.Sold && u.Balance != 0 {
			return core.Reject(core.Conflict, fmt.Sprintf("card %s is active or has money left: expire the cards first", u.ID()))
		}
	}
	for _, u := range all {
		delete(s.byPIN, u.PIN)
		delete(s.byAccount, u.Account())
		s.cards.Remove(u.ID())
	}
	return core.Outcome{}
}
