package client

import (
	"context"

	"tandem/billing"
)

// Share is a reseller's share of the revenue from a call.
type Share struct {
	Account    string          `json:"account" doc:"Account of the reseller"`
	Rate       *CallRate       `json:"rate,omitempty" doc:"Rate at which the reseller is charged"`
	Fee        billing.Amount  `json:"fee" doc:"Amount charged to the reseller"`
	Tax        billing.Amount  `json:"tax,omitzero" doc:"Tax added to the fee"`
	Commission billing.Percent `json:"commission,omitzero" doc:"The reseller's commission rate, in percent"`
	Profit     billing.Amount  `json:"profit" doc:"The reseller's margin or commission"`
}

// ExternalCall is a call that another switch carried and that is to be charged here.
type ExternalCall struct {
	Account   string  `json:"account" minLength:"1" maxLength:"64" doc:"Customer account that pays"`
	Reference string  `json:"reference" minLength:"1" maxLength:"128" doc:"Unique reference of the call. The account is charged only once for each reference"`
	Caller    string  `json:"caller,omitempty" maxLength:"63" doc:"Caller number"`
	Callee    string  `json:"callee" minLength:"1" maxLength:"63" doc:"Callee number"`
	Answered  Time    `json:"answered" doc:"When the call was answered; must be within the last 7 days"`
	Duration  Seconds `json:"duration" doc:"Talk time, in seconds"`
	Carrier   string  `json:"carrier,omitempty" maxLength:"64" doc:"Carrier account that is credited with the cost, according to its rate table"`
}

// Charged is the API's response to a request to charge for a call that another switch carried (ExternalCall).
type Charged struct {
	CDR       uint64         `json:"cdr" doc:"Number of the call's CDR"`
	Fee       billing.Amount `json:"fee" doc:"Amount charged to the customer"`
	Duplicate bool           `json:"duplicate" doc:"True if the call had already been charged, so nothing changed"`
}

// ChargeExternal charges for a call that another switch carried. It is safe to repeat, because each Reference is
// charged only once.
func (c *Client) ChargeExternal(ctx context.Context, call ExternalCall) (out Charged, r Receipt, err error) {
	r, err = c.post(ctx, "/cdrs", NewKey(), call, &out)
	return out, r, err
}
