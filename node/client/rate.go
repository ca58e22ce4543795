package client

import (
	"context"
	"net/http"

	"tandem/billing"
)

// RateColumns lists the columns of an exported rate table, in order. The last four columns are left out if no row
// uses them.
var RateColumns = [...]string{
	"prefix", "area", "price", "connect_fee", "first", "next", "minimum", "free", "from", "until", "period",
	"sections", "rate_kind", "rate_class", "origin_prefixes",
}

// RateTable is a named, versioned table of rates by prefix.
type RateTable struct {
	ID string `json:"id" doc:"ID of the rate table"`
	RateTableSettings
	Version  uint64        `json:"version,omitempty" doc:"Version that prices new calls; absent if no rates have been imported"`
	Rows     uint32        `json:"rows" doc:"Number of rates in that version"`
	Previous uint64        `json:"previous,omitempty" doc:"The previous version"`
	Pending  int           `json:"pending,omitempty" doc:"Versions that are scheduled for later"`
	Groups   []OriginGroup `json:"groups,omitempty" nullable:"false" doc:"The origin groups of the version that prices new calls"`
}

// Rate is one row of a rate table.
type Rate struct {
	Prefix     string         `json:"prefix" doc:"Prefix of the callee numbers"`
	Area       string         `json:"area,omitempty" doc:"Name of the destination"`
	Price      billing.Price  `json:"price" doc:"Price per minute"`
	ConnectFee billing.Amount `json:"connect_fee,omitzero" doc:"Fee for each call that lasts at least one second"`
	First      uint16         `json:"first" doc:"First billing increment in seconds"`
	Next       uint16         `json:"next" doc:"Further billing increments in seconds"`
	Minimum    uint16         `json:"minimum,omitempty" doc:"Minimum billed duration in seconds"`
	Free       uint16         `json:"free,omitempty" doc:"Seconds at the start of a call that are not billed"`
	From       Time           `json:"from,omitzero" doc:"When the rate takes effect; absent if it has no start date"`
	Until      Time           `json:"until,omitzero" doc:"When the rate expires"`
	Period     string         `json:"period,omitempty" doc:"Hours in which the rate applies; absent for all hours that no other rate of the prefix covers"`
	Version    uint64         `json:"version,omitempty" doc:"Version that contains the rate; present only when you look up the rate of a number"`
	Assumed    bool           `json:"assumed,omitempty" doc:"True if the requested time is before the oldest stored version, so that version was used instead"`
	Undo       *RateUndo      `json:"undo,omitempty" doc:"Only in the response to a change, and only if a single request restores the previous rates exactly"`
	NotBarred  string         `json:"not_barred,omitempty" doc:"Only in the response to a lock at feature level 1: the first prefixes in its range whose prices still apply"`
	RateTerms
}

// RateTerms holds the terms that most rates do not have.
type RateTerms struct {
	Class    string `json:"class,omitempty" maxLength:"64" doc:"The calls that the rate applies to: an origin group, interstate, intrastate, indeterminate, invalid or other; absent for the base price"`
	Origins  string `json:"origins,omitempty" maxLength:"32768" doc:"The caller prefixes of the origin group, such as 33, 43, 49. If the list starts with not, the group holds all other callers"`
	Kind     string `json:"kind,omitempty" enum:"price,surcharge,locked" doc:"A surcharge is added to the base price, and a locked rate bars calls; default: price"`
	Sections string `json:"sections,omitempty" maxLength:"400" doc:"Time spans at the start of a call that have their own fees, as SECONDS=FEE, such as 60=0.05,30=0.02"`
}

// RateQuery selects the rates of a table's active version, by prefix.
type RateQuery struct {
	Page
	Table  string
	Prefix string // selects prefixes that start with these digits; empty selects all
	// Scheduled adds the rates of the scheduled versions, and shows when each rate begins and ends.
	Scheduled bool
}

// At returns a copy of the query with its cursor set to cursor.
func (q RateQuery) At(cursor string) RateQuery {
	q.Cursor = cursor
	return q
}

// Rates returns a page of rates in order of their prefixes.
func (c *Client) Rates(ctx context.Context, q RateQuery) (List[Rate], error) {
	v := q.values()
	if v.set("prefix", q.Prefix); q.Scheduled {
		v.set("scheduled", "true")
	}
	return fetch[Rate](ctx, c, path("rate-tables", q.Table, "rates"), v)
}

// RateOf returns the rate that applies to a number at the given time, or now if at is empty. See [RateChange] for the
// time formats.
func (c *Client) RateOf(ctx context.Context, table, number, at string) (rate Rate, r Receipt, err error) {
	return c.RateFor(ctx, table, number, "", at)
}

// RateFor is like [Client.RateOf], for a call from the given caller. The rate includes any surcharge.
func (c *Client) RateFor(ctx context.Context, table, number, caller, at string) (rate Rate, r Receipt, err error) {
	v := Page{}.values()
	v.set("at", at)
	v.set("caller", caller)
	r, err = c.get(ctx, path("rate-tables", table, "rates", number), v.Values, &rate)
	return rate, r, err
}

// ExportRates returns the current rates of a table as CSV, with the columns in [RateColumns].
func (c *Client) ExportRates(ctx context.Context, table string) ([]byte, Receipt, error) {
	return c.send(ctx, request{method: http.MethodGet, path: path("rate-tables", table, "export"), accept: "text/csv"})
}
