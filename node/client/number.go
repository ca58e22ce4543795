package client

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
)

// NumberTable is a large set of phone numbers, each with an optional value.
type NumberTable struct {
	ID string `json:"id" doc:"ID of the number table"`
	NumberTableSettings
	Active   NumberVersion `json:"active,omitzero" doc:"The version that calls use"`
	Previous NumberVersion `json:"previous,omitzero" doc:"The version that a rollback restores"`
	Staged   NumberVersion `json:"staged,omitzero" doc:"Progress of an import that is running or was interrupted"`
	Skipped  []string      `json:"skipped,omitempty" nullable:"false" doc:"Only in the response to an import: the titles and columns of the file that were not imported"`
}

// NumberVersion is one imported version of a number table.
type NumberVersion struct {
	Version uint64 `json:"version" doc:"Version number, which is the log index at which the import began"`
	At      Time   `json:"at" doc:"When the version was imported"`
	Rows    uint32 `json:"rows" doc:"Number of rows in the version"`
	Bytes   uint64 `json:"bytes" doc:"Size of the version on each node, in bytes"`
}

// Area is a call destination and its type.
type Area struct {
	ID string `json:"id" doc:"ID of the area"`
	AreaSettings
}

// Lookup is a table or a server that is queried for ported or blocked numbers.
type Lookup struct {
	ID string `json:"id" doc:"ID of the lookup"`
	LookupSettings
	HasPassword bool `json:"has_password" doc:"True if a password is stored. The password itself is never returned"`
}

// NumberFacts holds everything that the switch knows about a number.
type NumberFacts struct {
	NumberOwner
	Area    string            `json:"area,omitempty" doc:"Area that the number belongs to"`
	Type    string            `json:"type" doc:"Type of the number by its area or its numbering plan, such as mobile"`
	Country string            `json:"country,omitempty" doc:"Country of that area"`
	Lists   []string          `json:"lists" nullable:"false" doc:"Number lists that contain the number, directly or through a group"`
	Tables  map[string]string `json:"tables" doc:"Number tables that contain the number, with its value in each"`
}

// NumberOwner is a number together with the phone or DID that it belongs to.
type NumberOwner struct {
	Number  string `json:"number" doc:"The number after normalization"`
	Phone   string `json:"phone,omitempty" doc:"Phone that has this number or alias"`
	DID     string `json:"did,omitempty" doc:"The DID, or the range of DIDs as FIRST-LAST, that contains the number"`
	Account string `json:"account,omitempty" doc:"Account of the DID or the phone"`
}

// ImportNumbers imports a file as the new version of a number table. The file may be compressed with gzip. The mode is
// "replace" or "update".
func (c *Client) ImportNumbers(ctx context.Context, table, mode string, file *io.SectionReader, l FileLayout) (out NumberTable, r Receipt, err error) {
	q := l.values()
	q.set("mode", mode)
	body, r, err := c.send(ctx, request{method: http.MethodPost, path: path("number-tables", table, "imports"), query: q.Values, key: NewKey(), file: file})
	if err == nil {
		err = json.Unmarshal(body, &out)
	}
	return out, r, err
}

// ExportNumbers returns the active version of a number table as CSV.
func (c *Client) ExportNumbers(ctx context.Context, table string) ([]byte, error) {
	file, _, err := c.send(ctx, request{method: http.MethodGet, path: path("number-tables", table, "export"), accept: "text/csv"})
	return file, err
}

// NumberActivation selects the version of a number table that calls will use.
type NumberActivation struct {
	Version uint64 `json:"version" minimum:"1" doc:"The version to restore; must be the previous version"`
}

// RollBackNumbers reactivates the previous version of a number table.
func (c *Client) RollBackNumbers(ctx context.Context, table string, version uint64) (out NumberTable, r Receipt, err error) {
	r, err = c.put(ctx, path("number-tables", table, "active"), NumberActivation{version}, &out)
	return out, r, err
}

// NumberFacts returns what the switch knows about a phone number from its areas, number lists, number tables and
// phones.
func (c *Client) NumberFacts(ctx context.Context, number string) (out NumberFacts, err error) {
	_, err = c.get(ctx, path("numbers", number), nil, &out)
	return out, err
}

// NumberOwners returns a function that lists the numbers in a range that belong to phones or DIDs. The range has the form
// FIRST-LAST.
func (c *Client) NumberOwners(numbers string) func(context.Context, Page) (List[NumberOwner], error) {
	return func(ctx context.Context, p Page) (List[NumberOwner], error) {
		q := p.values()
		q.set("range", numbers)
		return fetch[NumberOwner](ctx, c, "/numbers", q)
	}
}
