package client

import (
	"context"
	"net/http"

	"tandem/billing"
)

// RateColumns lists the columns of an exported rate table, in order.
var RateColumns = [...]string{"prefix", "area", "price", "connect_fee", "first", "next", "minimum", "free", "from", "until", "period"}

// RateTable is a named, versioned table of rates by prefix.
type RateTable struct {
	ID string `json:"id"`
	RateTableSettings
	Version  uint64 `json:"version,omitempty" doc:"Version that new calls are priced by; absent: none yet"`
	Rows     uint32 `json:"rows" doc:"Rates of that version"`
	Previous uint64 `json:"previous,omitempty" doc:"Version before it"`
	Pending  int    `json:"pending,omitempty" doc:"Versions that are to come"`
}

// Rate is one row of a rate table.
type Rate struct {
	Prefix     string         `json:"prefix"`
	Area       string         `json:"area,omitempty"`
	Price      billing.Price  `json:"price" doc:"Per minute"`
	ConnectFee billing.Amount `json:"connect_fee,omitzero" doc:"For each call of at least a second"`
	First      uint16         `json:"first" doc:"First increment, seconds"`
	Next       uint16         `json:"next" doc:"Later increments, seconds"`
	Minimum    uint16         `json:"minimum,omitempty" doc:"Billed at least, seconds"`
	Free       uint16         `json:"free,omitempty" doc:"Not billed at the start, seconds"`
	From       Time           `json:"from,omitzero" doc:"In force from then on; absent: always was"`
	Until      Time           `json:"until,omitzero" doc:"In force until then"`
	Period     string         `json:"period,omitempty" doc:"Hours that it is for; absent: all that no other rate of the prefix is for"`
	Version    uint64         `json:"version,omitempty" doc:"That has it; only of the rate of a number"`
	Assumed    bool           `json:"assumed,omitempty" doc:"The time that was asked for is before the oldest version that is kept, which answers instead"`
}

// RateQuery selects the rates of a table's active version, by prefix.
type RateQuery struct {
	Page
	Table  string
	Prefix string // selects prefixes that start with these digits; empty selects all
}

// At returns a copy of the query with its cursor set to cursor.
func (q RateQuery) At(cursor string) RateQuery {
	q.Cursor = cursor
	return q
}

// Rates returns a page of rates in order of their prefixes.
func (c *Client) Rates(ctx context.Context, q RateQuery) (List[Rate], error) {
	v := q.values()
	v.set("prefix", q.Prefix)
	return fetch[Rate](ctx, c, path("rate-tables", q.Table, "rates"), v)
}

// RateOf returns the rate that applies to a number at the given time, or now if at is empty. See [RateChange] for the
// time formats.
func (c *Client) RateOf(ctx context.Context, table, number, at string) (rate Rate, r Receipt, err error) {
	v := Page{}.values()
	v.set("at", at)
	r, err = c.get(ctx, path("rate-tables", table, "rates", number), v.Values, &rate)
	return rate, r, err
}

// ExportRates returns the current rates of a table as CSV, with the columns in [RateColumns].
func (c *Client) ExportRates(ctx context.Context, table string) ([]byte, Receipt, error) {
	return c.send(ctx, request{method: http.MethodGet, path: path("rate-tables", table, "export"), accept: "text/csv"})
}
