package client

import (
	"context"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
)

// PriceListQuery holds the markup and format of a customer rate deck that is generated from a rate table.
type PriceListQuery struct {
	Percent   string `query:"percent" maxLength:"20" default:"0" doc:"Markup on prices and connect fees"`
	Fixed     string `query:"fixed" maxLength:"20" default:"0" doc:"Markup on the price of a minute"`
	MinMargin string `query:"min_margin" maxLength:"20" default:"0" doc:"Least markup on the price of a minute"`
	Decimals  string `query:"decimals" pattern:"^[0-9]$" default:"9" doc:"Prices are rounded up to so many"`
	From      string `query:"from" maxLength:"40" doc:"The list has the prices in force then, and dates its changes so: a day, or a day and a time, where the table's calendar is, or RFC 3339; absent: now"`
	Format    string `query:"format" enum:"csv,xlsx" default:"csv"`
}

// PriceList generates a rate deck for a customer from a rate table and returns the file. Changes are marked relative to
// the previous deck, which may be nil.
func (c *Client) PriceList(ctx context.Context, table string, previous []byte, q PriceListQuery) ([]byte, error) {
	return c.upload(ctx, path("rate-tables", table, "price-lists"), queryOf(map[string]string{
		"percent": q.Percent, "fixed": q.Fixed, "min_margin": q.MinMargin, "decimals": q.Decimals, "from": q.From, "format": q.Format,
	}), previous)
}

// FormatOf returns the format that a file name implies: "xlsx" for the extension .xlsx, "" for an empty name, and
// otherwise "csv".
func FormatOf(file string) string {
	switch {
	case file == "":
		return ""
	case strings.EqualFold(filepath.Ext(file), ".xlsx"):
		return "xlsx"
	}
	return "csv"
}

func queryOf(values map[string]string) query {
	q := query{url.Values{}}
	for name, value := range values {
		q.set(name, value)
	}
	return q
}

// upload posts a file to a read-only operation and returns the response body.
func (c *conn) upload(ctx context.Context, path string, q query, file []byte) ([]byte, error) {
	body, _, err := c.send(ctx, request{method: http.MethodPost, path: path, query: q.Values, kind: "application/octet-stream", body: file})
	return body, err
}
