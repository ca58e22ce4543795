package client

import (
	"context"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
)

// PriceListQuery says what a customer gets of a rate table.
type PriceListQuery struct {
	Percent   string `query:"percent" maxLength:"20" default:"0" doc:"Markup on prices and connect fees"`
	Fixed     string `query:"fixed" maxLength:"20" default:"0" doc:"Markup on the price of a minute"`
	MinMargin string `query:"min_margin" maxLength:"20" default:"0" doc:"Least markup on the price of a minute"`
	Decimals  string `query:"decimals" pattern:"^[0-9]$" default:"9" doc:"Prices are rounded up to so many"`
	From      string `query:"from" maxLength:"40" doc:"The list has the prices in force then, and dates its changes so: a day, or a day and a time, where the table's calendar is, or RFC 3339; absent: now"`
	Format    string `query:"format" enum:"csv,xlsx" default:"csv"`
}

// PriceList returns the file that a customer gets of a table. Changes are marked against the
// previous one, which may be nil.
func (c *Client) PriceList(ctx context.Context, table string, previous []byte, q PriceListQuery) ([]byte, error) {
	return c.upload(ctx, path("rate-tables", table, "price-lists"), queryOf(map[string]string{
		"percent": q.Percent, "fixed": q.Fixed, "min_margin": q.MinMargin, "decimals": q.Decimals, "from": q.From, "format": q.Format,
	}), previous)
}

// FormatOf returns the format that the name of a file asks for; for no name, none.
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

// upload sends a file to an operation that changes nothing.
func (c *Client) upload(ctx context.Context, path string, q query, file []byte) ([]byte, error) {
	body, _, err := c.send(ctx, request{method: http.MethodPost, path: path, query: q.Values, kind: "application/octet-stream", body: file})
	return body, err
}
