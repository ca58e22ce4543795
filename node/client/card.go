package client

import (
	"context"

	"tandem/billing"
)

// Menu is a voice menu.
type Menu struct {
	ID string `json:"id" doc:"ID of the menu"`
	MenuSettings
}

// AccessNumber is a number that the switch answers itself.
type AccessNumber struct {
	Number string `json:"number" doc:"The number that callers dial"`
	AccessNumberSettings
}

// BoundNumber is a caller number whose calls are charged to a calling card or an account without asking for a PIN.
type BoundNumber struct {
	Number string `json:"number" doc:"The caller number that needs no PIN"`
	BoundNumberSettings
}

// CardBatch is a set of calling cards with the same terms.
type CardBatch struct {
	ID string `json:"id" doc:"ID of the card batch"`
	CardBatchSettings
	Cards  uint32      `json:"cards" doc:"Number of cards that have been generated"`
	Income *CardIncome `json:"income,omitempty" doc:"Totals of all cards; not included in lists"`
}

// CardIncome shows what happened to the money on a calling card or on a batch of cards.
type CardIncome struct {
	Balance  billing.Amount `json:"balance" doc:"Money that is left on the cards"`
	Spent    billing.Amount `json:"spent" doc:"Money that was spent on calls"`
	Redeemed billing.Amount `json:"redeemed" doc:"Money that has topped up other accounts"`
	Lapsed   billing.Amount `json:"lapsed" doc:"Money that became revenue when cards were expired"`
}

// Card is a calling card. Its PIN cannot be read.
type Card struct {
	ID        string `json:"id" doc:"ID of the card, made of its batch and serial number"`
	Serial    uint32 `json:"serial" doc:"Serial number of the card within its batch, from 1"`
	Status    string `json:"status" enum:"inactive,active,expired,redeemed" doc:"Status of the card. Only an active card can be used"`
	Account   string `json:"account,omitempty" doc:"The account that the card got at its first use"`
	FirstUsed Time   `json:"first_used,omitzero" doc:"When the card was first used"`
	Caller    string `json:"caller,omitempty" doc:"The number that last signed in with the card"`
	Currency  string `json:"currency" doc:"Currency of the amounts, such as USD"`
	CardIncome
}

// CardOrder is a request to generate calling cards.
type CardOrder struct {
	Count int `json:"count" minimum:"1" maximum:"10000" doc:"Number of cards to generate"`
}

// NewCard is a card that has just been generated, with its PIN.
type NewCard struct {
	ID     string `json:"id" doc:"ID of the card, made of its batch and serial number"`
	Serial uint32 `json:"serial" doc:"Serial number of the card within its batch, from 1"`
	PIN    string `json:"pin" doc:"PIN of the card. It cannot be shown again"`
}

// NewCards is the only response that contains PINs.
type NewCards struct {
	Items []NewCard `json:"items" nullable:"false" doc:"The new cards"`
	Index uint64    `json:"index" doc:"Log index at which the cards were generated"`
}

// CardStatus is a request to change the status of a range of calling cards.
type CardStatus struct {
	Status string `json:"status" enum:"active,inactive,expired" doc:"Expiring a card is final, and books its balance as revenue"`
	First  uint32 `json:"first,omitempty" doc:"Serial number of the first card; default: 1"`
	Last   uint32 `json:"last,omitempty" doc:"Serial number of the last card; default: the last card of the batch"`
}

// Redemption tops up an account with all the money on a card.
type Redemption struct {
	PIN string `json:"pin" minLength:"1" maxLength:"64" doc:"PIN of the card. Spaces and dashes are ignored"`
}

// GenerateCards adds inactive cards to a batch, and returns their PINs.
func (c *Client) GenerateCards(ctx context.Context, batch string, count int) (out NewCards, err error) {
	_, err = c.post(ctx, path("card-batches", batch, "cards"), NewKey(), CardOrder{Count: count}, &out)
	return out, err
}

// Cards returns all cards of a batch. It reads as many pages as necessary.
func (c *Client) Cards(ctx context.Context, batch string) (all List[Card], err error) {
	for more := true; more && err == nil; more = all.Next != "" {
		earlier := all.Items
		all, err = fetch[Card](ctx, c, path("card-batches", batch, "cards"), Page{Cursor: all.Next, Limit: 1000}.values())
		all.Items = append(earlier, all.Items...)
	}
	return all, err
}

// SetCardStatus activates, locks or expires calling cards. The Count field of the result says how many cards were
// changed.
func (c *Client) SetCardStatus(ctx context.Context, batch string, s CardStatus) (d Done, err error) {
	_, err = c.post(ctx, path("card-batches", batch, "status"), NewKey(), s, &d)
	return d, err
}

// RedeemCard tops up an account with the card that has the given PIN. The result's Count field holds the ID of the new
// payment.
func (c *Client) RedeemCard(ctx context.Context, account, pin string) (d Done, err error) {
	_, err = c.post(ctx, path("accounts", account, "card-payments"), NewKey(), Redemption{PIN: pin}, &d)
	return d, err
}
