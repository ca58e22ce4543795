package client

import (
	"context"
	"net/url"
	"time"

	"tandem/billing"
)

// Profit is what some calls have brought and cost, before tax.
type Profit struct {
	Name     string         `json:"name" doc:"Of the customer, vendor, destination or day"`
	Currency string         `json:"currency" doc:"BASE_CURRENCY, by the exchange rates at each call's end; money without such a rate has a row of its own"`
	Calls    int            `json:"calls"`
	Talk     Seconds        `json:"talk"`
	Revenue  billing.Amount `json:"revenue" doc:"Fees less commissions; rents and the prices of packages are not in it"`
	Cost     billing.Amount `json:"cost"`
	Profit   billing.Amount `json:"profit"`
}

// ProfitQuery selects calls and says what they are summed up by.
type ProfitQuery struct {
	By       string // customer, vendor, destination or day
	From, To Time   // of their ends; zero: 24 hours ago, and now
	Account  string // client, agent or vendor
	Agent    string // whose profit; empty: the house's
}

// Profits returns the sums, the worst first; days are in their order.
func (c *Client) Profits(ctx context.Context, q ProfitQuery) (List[Profit], error) {
	v := query{url.Values{}}
	v.set("by", q.By)
	v.set("account", q.Account)
	v.set("agent", q.Agent)
	for name, t := range map[string]Time{"from": q.From, "to": q.To} {
		if !t.IsZero() {
			v.set(name, t.Format(time.RFC3339Nano))
		}
	}
	return fetch[Profit](ctx, c, "/profit", v)
}
