// Package cards owns calling cards, their batches, and the caller numbers that are bound to a card or an account.
//
// A card counts as sold when it is first activated, and its value is then held in the ledger account house:cards. At its
// first use, the value moves to a new prepaid customer account. Calls with the card are then reserved, charged and
// screened like the calls of any other customer. The package never sees a stored PIN in clear: it knows only keyed hashes.
package cards

import (
	"fmt"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/table"
)

// Limits on the number of records.
const (
	MaxBatchSize = 10_000 // cards in one batch; their hashes fit into one command
	maxBatches   = 1000
	maxCards     = 1_000_000
	maxBound     = 1_000_000
)

// State holds the calling cards, their batches, and the caller numbers that may call without entering a PIN.
type State struct {
	env    *core.Env
	ledger *ledger.State

	batches table.Table[string, Batch]
	cards   table.Table[string, Card]
	bound   table.Table[string, BoundNumber]

	byPIN     map[core.Hash]string // card IDs; derived from the table
	byAccount map[string]string    // IDs of the cards that have been used; derived from the table
}

// New returns an empty state and adds its tables to env.
func New(env *core.Env, books *ledger.State) *State {
	s := &State{env: env, ledger: books}
	s.batches = core.AddStore(env, core.RecordCardBatch, BatchEntity, core.StoreRules[Batch]{
		Limit: maxBatches, ValidID: validBatchID, Admit: s.admitBatch, Release: s.releaseBatch,
	})
	s.cards = table.Add(&env.Tables, core.ByName(core.RecordCard, (*Card).Fields))
	s.bound = core.AddStore(env, core.RecordBoundNumber, BoundNumberEntity, core.StoreRules[BoundNumber]{
		Limit: maxBound, ValidID: ValidNumber, Admit: s.admitBound,
	})
	return s
}

// ValidNumber returns an error unless n is a telephone number in normalised form.
func ValidNumber(n string) error {
	if n == "" {
		return fmt.Errorf("%q is not a telephone number", n)
	}
	return number.Valid(n)
}

// Reindex builds the indexes. It must be called after the tables have been loaded.
func (s *State) Reindex(_ *core.Tx) {
	s.byPIN = make(map[core.Hash]string, s.cards.Len())
	s.byAccount = map[string]string{}
	s.cards.Each(func(id string, c *Card) {
		s.byPIN[c.PIN] = id
		if c.Opened != 0 {
			s.byAccount[c.Account()] = id
		}
	})
}

// Verify checks the loaded records for faults that would make a command panic. The stored cards must match the cards
// that each batch has generated.
func (s *State) Verify() error {
	total := 0
	for _, id := range s.batches.Keys() {
		for serial := range s.batches.Get(id).Cards {
			if c := s.cards.Get(ID(id, serial+1)); c == nil || c.Batch != id || c.Serial != serial+1 {
				return fmt.Errorf("the stored data of calling card %s is missing or invalid", ID(id, serial+1))
			}
			total++
		}
	}
	if total != s.cards.Len() {
		return fmt.Errorf("the card data is inconsistent: the batches count %d calling cards, but %d cards are stored", total, s.cards.Len())
	}
	return nil
}

// Check verifies that the ledger holds the value of the cards that are sold but unused. The error wraps
// [core.ErrInvariant].
func (s *State) Check() error {
	missing, first := map[string]billing.Amount{}, ""
	s.cards.Each(func(_ string, c *Card) {
		if b := s.batches.Get(c.Batch); c.unused() {
			missing[b.Currency] += b.Value
		}
	})
	for _, h := range s.ledger.Houses() {
		if h.Name == ledger.HouseCards {
			missing[h.Currency] -= h.Amount
		}
	}
	for currency, amount := range missing {
		if amount != 0 {
			first = core.MinNonEmpty(first, fmt.Sprintf("%s differs by %s %s from the value of the unused cards", ledger.HouseCards, amount, currency))
		}
	}
	return core.InvariantError(first)
}

// Bounds returns the current number of calling cards and the maximum number allowed.
func (s *State) Bounds() []core.Bound {
	return []core.Bound{{Name: "card", Used: s.cards.Len(), Most: maxCards}}
}

// Status says whether a card can be used.
type Status uint8

// The statuses of a calling card.
const (
	Inactive Status = iota // not activated yet, or locked
	Active
	Expired
	Redeemed // its money has topped up an account
)

// String returns the name of the status, such as "active".
func (s Status) String() string {
	return core.EnumName([]string{"inactive", "active", "expired", "redeemed"}, int(s))
}

// Card is one calling card.
type Card struct {
	Batch    string
	Serial   uint32 // position in the batch, from 1
	PIN      core.Hash
	Status   Status
	Sold     bool           // the card has been activated, even if it was locked later
	Opened   core.Time      // time of the first use, when the card got its account; 0: unused
	Caller   string         // the number that last signed in with the card
	Added    billing.Amount // money that other cards have added
	Redeemed billing.Amount // money that has topped up another account
	Lapsed   billing.Amount // money that became revenue when the card was expired
}

// Fields implements [core.Encodable].
func (k *Card) Fields(c *wire.Codec) {
	core.WireName(c, &k.Batch)
	c.U32(&k.Serial)
	c.Fixed(k.PIN[:])
	wire.Enum(c, &k.Status, Redeemed)
	c.Bool(&k.Sold)
	wire.Int(c, &k.Opened)
	core.WireDigits(c, &k.Caller)
	wire.Int(c, &k.Added)
	wire.Int(c, &k.Redeemed)
	wire.Int(c, &k.Lapsed)
	c.Extra().End()
}

// unused reports whether the card's value is in [ledger.HouseCards].
func (k *Card) unused() bool { return k.Sold && k.Opened == 0 && k.Status < Expired }

// ID returns the ID of a card, such as "spring-00017".
func ID(batch string, serial uint32) string { return fmt.Sprintf("%s-%05d", batch, serial) }

// ID returns the card's ID.
func (k *Card) ID() string { return ID(k.Batch, k.Serial) }

// Account returns the ID of the card's account. The account is created when the card is first used.
func (k *Card) Account() string { return AccountID(k.ID()) }

const accountPrefix = "card."

// AccountID returns the ID of the account of the card with the given ID.
func AccountID(card string) string { return accountPrefix + card }

// OfAccount returns the stored card that has opened an account, or nil.
func (s *State) OfAccount(account string) *Card {
	if id, opened := s.byAccount[account]; opened && s.accountOf(s.cards.Get(id)) != nil {
		return s.cards.Get(id)
	}
	return nil
}

// HashDigit adds one digit to the hash of a PIN. A PIN is hashed digit by digit, so that a partly entered PIN is never
// stored in clear text.
func (s *State) HashDigit(pin core.Hash, digit byte) core.Hash {
	return core.Hash(table.SipHash(s.env.Head.HashKey, append(append([]byte{byte(core.RecordCard)}, pin[:]...), digit)).Hash())
}

// HashPIN returns the hash under which a PIN is stored.
func (s *State) HashPIN(pin string) (h core.Hash) {
	for i := range len(pin) {
		h = s.HashDigit(h, pin[i])
	}
	return h
}

// WithPIN returns the stored card whose PIN has the given hash, or nil.
func (s *State) WithPIN(pin core.Hash) *Card { return s.cards.Get(s.byPIN[pin]) }

// FindCard returns the stored card with the given ID, or nil.
func (s *State) FindCard(id string) *Card { return s.cards.Get(id) }

// accountOf returns the account of a card. It returns nil if the card is unused or its account has been deleted.
func (s *State) accountOf(c *Card) *ledger.Account {
	if a := s.ledger.FindAccount(c.Account()); a != nil && c.Opened != 0 && a.Created == c.Opened {
		return a
	}
	return nil
}

// StatusAt returns the status of a card at the given time, taking the expiry of its batch and its account into account.
func (s *State) StatusAt(c *Card, at core.Time) Status {
	expiry, a := s.batches.Get(c.Batch).Expiry, s.accountOf(c)
	if c.Status < Expired && (expiry != 0 && at >= expiry || c.Opened != 0 && (a == nil || a.Expired(at))) {
		return Expired
	}
	return c.Status
}

// Use checks that a card is active, and creates the card's account on first use. If a caller number is given, it is
// stored as the card's latest user. Use returns Expired for an expired card, and Conflict for any other unusable card.
func (s *State) Use(tx *core.Tx, id, caller string) core.Outcome {
	c := s.cards.Get(id)
	if o := s.usable(c); o.Code != core.OK {
		return o
	}
	if c.Opened == 0 {
		if o := s.open(tx, c); o.Code != core.OK {
			return o
		}
		s.cards.Edit(id).Opened, s.byAccount[c.Account()] = s.env.Now, id
	}
	if caller != "" {
		s.cards.Edit(id).Caller = caller
	}
	return core.Outcome{}
}

func (s *State) usable(c *Card) core.Outcome {
	if c == nil {
		return core.Reject(core.NotFound, "card not found")
	}
	switch status := s.StatusAt(c, s.env.Now); status {
	case Active:
		return core.Outcome{}
	case Expired:
		return core.Reject(core.Expired, fmt.Sprintf("card %s has expired", c.ID()))
	default:
		return core.Reject(core.Conflict, fmt.Sprintf("card %s is %s", c.ID(), status))
	}
}

// open creates the account of a card and pays the card's value into it.
func (s *State) open(tx *core.Tx, c *Card) core.Outcome {
	if s.ledger.FindAccount(c.Account()) != nil {
		return core.Reject(core.Conflict, fmt.Sprintf("card %s cannot be used, because account %q already exists", c.ID(), c.Account()))
	}
	b := s.batches.Get(c.Batch)
	a := &ledger.Account{
		ID: c.Account(), Type: ledger.Customer, Currency: b.Currency, RateTable: b.RateTable, MaxCalls: b.MaxCalls,
	}
	if b.Validity > 0 {
		a.Expiry = min(s.env.Now.Add(b.Validity), core.LatestTime)
	}
	accounts := s.env.Store(core.SubjectAccount)
	if o := accounts.Put(tx, &core.Update{Record: a}); o.Code != core.OK {
		return o
	}
	o := s.ledger.TopUpFromCard(tx, &ledger.TopUp{Account: a.ID, Amount: b.Value, Type: ledger.PaymentOpening, Method: ledger.CardMethod, Reference: c.ID()})
	if o.Code != core.OK {
		accounts.Remove(tx, a.ID)
	}
	return o
}

// Usage holds a card with its status, its remaining balance and the amount that it has spent.
type Usage struct {
	Card
	Status  Status         // at the time of the query
	Balance billing.Amount // money that is left
	Spent   billing.Amount // the value and Added, minus Balance, Redeemed and Lapsed
}

// Usage returns all cards of a batch in order of their serial numbers, with their status at the given time. It returns
// nil if the batch does not exist.
func (s *State) Usage(batch string, at core.Time) (all []Usage) {
	b, _ := table.Copy(s.batches, batch)
	for serial := range b.Cards {
		c := s.cards.Get(ID(batch, serial+1))
		u := Usage{Card: *c, Status: s.StatusAt(c, at)}
		if a := s.accountOf(c); a != nil {
			u.Balance = a.Balance.Funds
		} else if c.unused() || !c.Sold && u.Status < Expired {
			u.Balance = b.Value
		}
		if c.Opened != 0 {
			u.Spent = b.Value - u.Balance - c.Redeemed - c.Lapsed + c.Added
		}
		all = append(all, u)
	}
	return all
}
