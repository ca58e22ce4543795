package client

import (
	"context"

	"tandem/billing"
)

// FraudRule limits each customer's calls to risky destinations.
type FraudRule struct {
	ID string `json:"id"`
	FraudRuleSettings
}

// NetworkList is a named list of IP networks. It is used to block those networks, or to restrict the networks that
// calls may come from (a geofence).
type NetworkList struct {
	ID string `json:"id"`
	NetworkListSettings
}

// Incident records that a customer has violated a fraud rule.
type Incident struct {
	Account  string `json:"account"`
	Rule     string `json:"rule"`
	Action   string `json:"action"`
	Since    Time   `json:"since"`
	Until    Time   `json:"until,omitzero" doc:"Absent: until it is cleared"`
	Evidence string `json:"evidence"`
	Caller   string `json:"caller,omitempty" doc:"Of the call that broke the rule"`
	Callee   string `json:"callee"`
	Refused  uint64 `json:"refused" doc:"Calls refused since"`
	Ended    uint32 `json:"ended" doc:"Live calls that were ended"`
}

// DryRun reports how a fraud rule would have affected the calls of the last day.
type DryRun struct {
	Since    Time      `json:"since" doc:"Later than a day ago if there were too many records"`
	Records  int       `json:"records" doc:"How many were read"`
	Watched  int       `json:"watched" doc:"Of them, calls that the rule counts"`
	Findings []Finding `json:"findings" nullable:"false"`
}

// Finding is a customer that would have violated a fraud rule, according to a dry run.
type Finding struct {
	Account  string         `json:"account"`
	At       Time           `json:"at" doc:"The first time"`
	Evidence string         `json:"evidence"`
	Callee   string         `json:"callee"`
	Refused  int            `json:"refused" doc:"Watched calls that would have been refused"`
	Fees     billing.Amount `json:"fees" doc:"What the customer paid for them"`
}

// Incidents returns the open fraud incidents.
func (c *Client) Incidents(ctx context.Context) (List[Incident], error) {
	return fetch[Incident](ctx, c, "/fraud-incidents", query{})
}

// ClearIncidents clears all fraud incidents of a customer.
func (c *Client) ClearIncidents(ctx context.Context, account string) (d Done, err error) {
	_, err = c.remove(ctx, path("fraud-incidents", account), nil, &d)
	return d, err
}

// DryRunFraudRule tests a fraud rule against the calls of the last day. The rule may be disabled.
func (c *Client) DryRunFraudRule(ctx context.Context, id string) (out DryRun, err error) {
	_, err = c.get(ctx, path("fraud-rules", id, "dry-run"), nil, &out)
	return out, err
}
