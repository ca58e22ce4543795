package client

import (
	"context"

	"tandem/billing"
)

// Share is a reseller's share in the money for a call.
type Share struct {
	Account    string          `json:"account"`
	Rate       *CallRate       `json:"rate,omitempty" doc:"That a reseller pays by"`
	Fee        billing.Amount  `json:"fee" doc:"What a reseller has paid"`
	Tax        billing.Amount  `json:"tax,omitzero" doc:"On top of that"`
	Commission billing.Percent `json:"commission,omitzero"`
	Profit     billing.Amount  `json:"profit" doc:"The agent's margin or commission"`
}

// ExternalCall is a call that another switch carried and that is to be charged here.
type ExternalCall struct {
	Account   string  `json:"account" minLength:"1" maxLength:"64" doc:"The client that pays"`
	Reference string  `json:"reference" minLength:"1" maxLength:"128" doc:"Idempotency key: the account is charged once for it, whoever repeats it and whenever"`
	Caller    string  `json:"caller,omitempty" maxLength:"63"`
	Callee    string  `json:"callee" minLength:"1" maxLength:"63"`
	Answered  Time    `json:"answered" doc:"Within the last 7 days"`
	Duration  Seconds `json:"duration"`
	Vendor    string  `json:"vendor,omitempty" maxLength:"64" doc:"Is owed the cost, by its rate table"`
}

// Charged is the response to an ExternalCall.
type Charged struct {
	CDR       uint64         `json:"cdr"`
	Fee       billing.Amount `json:"fee"`
	Duplicate bool           `json:"duplicate" doc:"It had been charged before, and nothing has changed"`
}

// ChargeExternal charges for a call that another switch carried. It is safe to repeat, because each Reference is
// charged only once.
func (c *Client) ChargeExternal(ctx context.Context, call ExternalCall) (out Charged, r Receipt, err error) {
	r, err = c.post(ctx, "/cdrs", NewKey(), call, &out)
	return out, r, err
}
