package client

import (
	"context"

	"tandem/billing"
)

// CarriedCall is the vendor's side of an answered call: what a comparison with its bill needs.
type CarriedCall struct {
	CDR      uint64         `json:"cdr"`
	Amends   uint64         `json:"amends,omitempty" doc:"It replaces this record"`
	CallID   string         `json:"call_id" doc:"Of the leg to the vendor"`
	Caller   string         `json:"caller" doc:"As it was sent"`
	Callee   string         `json:"callee" doc:"As it was sent"`
	Started  Time           `json:"started"`
	Answered Time           `json:"answered"`
	Duration Seconds        `json:"duration"`
	Billed   Seconds        `json:"billed" doc:"By the vendor's increments"`
	Cost     billing.Amount `json:"cost"`
}

// CarriedCalls returns a page of the calls that the vendor q.Account has carried, newest first.
func (c *Client) CarriedCalls(ctx context.Context, q CDRQuery) (List[CarriedCall], error) {
	return fetch[CarriedCall](ctx, c, "/carried-calls", q.values())
}
