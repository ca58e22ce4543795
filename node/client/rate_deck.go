package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
)

// RateDeckQuery holds the markup and format of a customer rate deck that is generated from a rate table.
type RateDeckQuery struct {
	Percent   string `query:"percent" maxLength:"20" default:"0" doc:"Percentage added to prices and connect fees"`
	Fixed     string `query:"fixed" maxLength:"20" default:"0" doc:"Fixed amount added to each price per minute"`
	MinMargin string `query:"min_margin" maxLength:"20" default:"0" doc:"Minimum amount added to each price per minute"`
	Decimals  string `query:"decimals" pattern:"^[0-9]$" default:"9" doc:"Number of decimals to which prices are rounded up"`
	From      string `query:"from" maxLength:"40" doc:"Effective date of the deck, which contains the prices in force at that time. A date, or a date and time, in the time zone of the table's calendar, or an RFC 3339 time; default: now"`
	Format    string `query:"format" enum:"csv,xlsx" default:"csv"`
}

// RateDeck generates a rate deck for a customer from a rate table and returns the file. Changes are marked relative to
// the previous deck, which may be nil.
func (c *Client) RateDeck(ctx context.Context, table string, previous []byte, q RateDeckQuery) ([]byte, error) {
	return c.upload(ctx, path("rate-tables", table, "rate-decks"), queryOf(map[string]string{
		"percent": q.Percent, "fixed": q.Fixed, "min_margin": q.MinMargin, "decimals": q.Decimals, "from": q.From, "format": q.Format,
	}), FileOf(previous))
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

// upload sends a file in a POST request and returns the response body. It is for API operations that process a file
// without changing anything.
func (c *conn) upload(ctx context.Context, path string, q query, file *io.SectionReader) ([]byte, error) {
	body, _, err := c.send(ctx, request{method: http.MethodPost, path: path, query: q.Values, file: file})
	return body, err
}
