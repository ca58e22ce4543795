package client

import (
	"context"
	"strconv"

	"tandem/billing"
)

// Traffic holds the totals of the calls that ended in a period.
type Traffic struct {
	Name     string  `json:"name,omitempty" doc:"Of the account or gateway"`
	From     Time    `json:"from"`
	Attempts uint64  `json:"attempts"`
	Answered uint64  `json:"answered"`
	CPS      float64 `json:"cps" doc:"Attempts a second"`
	ASR      float64 `json:"asr" doc:"Answer-seizure ratio, in percent"`
	ACD      Seconds `json:"acd" doc:"Average duration of answered calls"`
	PDD      Seconds `json:"pdd" doc:"Average post-dial delay"`
	Talk     Seconds `json:"talk"`

	Failures map[uint16]uint64         `json:"failures,omitempty" doc:"Unanswered attempts by final SIP status; 0: none came. Only where one item is asked for"`
	Revenue  map[string]billing.Amount `json:"revenue,omitempty" doc:"Charged to clients, by currency"`
	Cost     map[string]billing.Amount `json:"cost,omitempty" doc:"Owed to vendors, likewise"`
}

// TrafficQuery selects the traffic of a period that ends now.
type TrafficQuery struct {
	Minutes int    // length of the period
	Step    int    // minutes per item; 0: one item for the whole period
	By      string // account, vendor, ingress or egress; empty: all calls together
	Name    string // only this account or gateway; empty: each of them
}

// Traffic returns traffic totals, ordered by name and time.
func (c *Client) Traffic(ctx context.Context, q TrafficQuery) (List[Traffic], error) {
	v := Page{}.values()
	v.set("minutes", strconv.Itoa(q.Minutes))
	v.set("step", strconv.Itoa(q.Step))
	v.set("by", q.By)
	v.set("name", q.Name)
	return fetch[Traffic](ctx, c, "/traffic", v)
}
