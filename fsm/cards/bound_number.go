package cards

import (
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
)

// BoundNumber links a caller number to a calling card or an account, so that calls from the number need no PIN.
type BoundNumber struct {
	Number  string
	Account string
	Card    string
	Memo    string

	// Opened is the time of the card's first use. It distinguishes the card from a later card with the same ID.
	Opened core.Time
}

// BoundNumberEntity describes [BoundNumber] records for the API, the command line and the manual.
var BoundNumberEntity = core.Entity{
	Kind: core.SubjectBoundNumber, Path: "/bound-numbers", Key: "number",
	Help: "A bound number is a caller number that uses a calling card or an account without a PIN, and that can request callbacks",
	New:  func(id string) core.Record { return &BoundNumber{Number: id} },
}

// Subject implements [core.Record].
func (b *BoundNumber) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectBoundNumber, ID: b.Number}
}

// Describe implements [core.Record].
func (b *BoundNumber) Describe(d *schema.Description) {
	d.Group("calling cards")
	schema.Add(d, 1, "account", &b.Account, core.AccountRef,
		"The customer account that pays for this caller's calls. Leave empty if a card pays").
		Label("Paying account").Naming("customer").Basic()
	schema.Add(d, 2, "card", &b.Card, core.NameText,
		"The ID of the active calling card that pays for this caller's calls. Entering a card here counts as its first use, which starts its validity period").
		Label("Paying card").Example("spring-00017").Basic()
	schema.Add(d, 10, "memo", &b.Memo, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note").Basic()
}

// Fields implements [core.Encodable].
func (b *BoundNumber) Fields(c *wire.Codec) {
	core.WireName(c, &b.Number)
	schema.Wire(c, b)
	wire.Int(c, &b.Opened)
	c.Extra().End()
}

func (s *State) admitBound(tx *core.Tx, b, old *BoundNumber) core.Outcome {
	switch {
	case (b.Account == "") == (b.Card == ""):
		return core.Invalidf("account", "enter either an account or a card")
	case b.Account != "":
		return s.ledger.CheckPayer(s.ledger.FindAccount(b.Account), "")
	case old != nil && old.Card == b.Card:
		return core.Outcome{}
	}
	if o := s.Use(tx, b.Card, ""); o.Code != core.OK {
		return core.Invalidf("card", "%s", o.Detail)
	}
	b.Opened = s.cards.Get(b.Card).Opened
	return core.Outcome{}
}

// PayerOf returns the account that pays for calls from a [BoundNumber]. If that account belongs to a calling card, it
// also returns the card's ID. The account is empty if the number is not bound or its card cannot be used.
func (s *State) PayerOf(caller string) (account, card string) {
	b := s.bound.Get(caller)
	if b == nil {
		return "", ""
	}
	if c := s.cards.Get(b.Card); s.usable(c).Code == core.OK && c.Opened == b.Opened {
		return c.Account(), b.Card
	}
	if a := s.ledger.FindAccount(b.Account); a != nil && a.Type == ledger.Customer {
		return a.ID, ""
	}
	return "", ""
}
