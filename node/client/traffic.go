package client

import (
	"context"
	"strconv"

	"tandem/billing"
)

// Traffic holds the totals of the calls that ended in a period.
type Traffic struct {
	Name     string  `json:"name,omitempty" doc:"Name of the account or gateway"`
	From     Time    `json:"from" doc:"Start of the period"`
	Attempts uint64  `json:"attempts" doc:"Number of call attempts"`
	Answered uint64  `json:"answered" doc:"Number of answered calls"`
	CPS      float64 `json:"cps" doc:"Call attempts per second"`
	ASR      float64 `json:"asr" doc:"Answer-seizure ratio, in percent"`
	ACD      Seconds `json:"acd" doc:"Average duration of answered calls"`
	PDD      Seconds `json:"pdd" doc:"Average post-dial delay"`
	Talk     Seconds `json:"talk" doc:"Total talk time, in seconds"`

	Loss   *float64 `json:"loss,omitempty" doc:"Percentage of the RTP packets from the gateway that were lost. Only for gateways whose voice was relayed."`
	Jitter Seconds  `json:"jitter,omitzero" doc:"Average variation in the delay of these packets (RFC 3550)"`

	RoundTrip Seconds `json:"round_trip,omitzero" doc:"Average delay from the relay to the gateway and back, in calls where both parties sent RTCP reports"`

	Failures map[string]uint64         `json:"failures,omitempty" doc:"Unanswered attempts by final SIP status and end reason, such as 503 no-route. Status 0 means no response. Present only if you request a single item"`
	Revenue  map[string]billing.Amount `json:"revenue,omitempty" doc:"Amount charged to customers, by currency"`
	Cost     map[string]billing.Amount `json:"cost,omitempty" doc:"Amount owed to carriers, by currency"`

	UnknownCostCalls int64 `json:"unknown_cost_calls,omitzero" doc:"Number of calls that the carrier had no price for. They count in revenue, but not in cost"`
}

// TrafficQuery selects the traffic of a period.
type TrafficQuery struct {
	Minutes int    // length of the period
	To      Time   // end of the period; zero: now
	Step    int    // minutes per item; 0: one item for the whole period
	By      string // account, carrier, mapping_gateway or routing_gateway; empty: all calls together
	Name    string // only this account or gateway; empty: each of them
	Top     int    // only this many accounts or gateways, those with the most attempts; 0: all
}

// Traffic returns traffic totals, ordered by name and time.
func (c *Client) Traffic(ctx context.Context, q TrafficQuery) (List[Traffic], error) {
	v := Page{}.values()
	v.set("minutes", strconv.Itoa(q.Minutes))
	v.set("step", strconv.Itoa(q.Step))
	v.set("to", q.To.String())
	v.set("by", q.By)
	v.set("name", q.Name)
	if q.Top != 0 { // an older node rejects the parameter
		v.set("top", strconv.Itoa(q.Top))
	}
	return fetch[Traffic](ctx, c, "/traffic", v)
}
