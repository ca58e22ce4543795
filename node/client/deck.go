package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"

	"tandem/billing"
)

// DeckLayout specifies how to read a rate deck where the file itself is unclear or ambiguous. Empty fields are detected
// from each file.
type DeckLayout struct {
	Sheet      string      `json:"sheet,omitempty" maxLength:"64" doc:"Of a workbook"`
	Heading    int         `json:"heading,omitempty" minimum:"1" maximum:"10000" doc:"Row that names the columns"`
	Separator  string      `json:"separator,omitempty" enum:"comma,semicolon,tab,pipe"`
	Decimal    string      `json:"decimal,omitempty" enum:"point,comma"`
	Dates      string      `json:"dates,omitempty" enum:"day-month-year,month-day-year"`
	Codes      string      `json:"codes,omitempty" enum:"range,joined" doc:"What a dash in a code means: 44-49 all codes from 44 to 49, or 4449"`
	Increments string      `json:"increments,omitempty" maxLength:"20" doc:"Of files that have none, such as 60/1; default 1/1"`
	Columns    DeckColumns `json:"columns,omitzero" doc:"Columns by their title or their number"`
}

// DeckColumns identifies the columns of a rate deck, each by its title or its number.
type DeckColumns struct {
	Code        string `json:"code,omitempty" maxLength:"64"`
	CountryCode string `json:"country_code,omitempty" maxLength:"64"`
	AreaCode    string `json:"area_code,omitempty" maxLength:"64"`
	Name        string `json:"name,omitempty" maxLength:"64"`
	Price       string `json:"price,omitempty" maxLength:"64"`
	ConnectFee  string `json:"connect_fee,omitempty" maxLength:"64"`
	Increments  string `json:"increments,omitempty" maxLength:"64"`
	First       string `json:"first,omitempty" maxLength:"64"`
	Next        string `json:"next,omitempty" maxLength:"64"`
	Minimum     string `json:"minimum,omitempty" maxLength:"64"`
	Free        string `json:"free,omitempty" maxLength:"64"`
	From        string `json:"from,omitempty" maxLength:"64"`
	Until       string `json:"until,omitempty" maxLength:"64"`
	Period      string `json:"period,omitempty" maxLength:"64"`
	Change      string `json:"change,omitempty" maxLength:"64"`
}

// DeckReading describes how the import interpreted a rate deck.
type DeckReading struct {
	Encoding  string       `json:"encoding,omitempty"`
	Separator string       `json:"separator,omitempty"`
	Sheet     string       `json:"sheet,omitempty"`
	Heading   int          `json:"heading" doc:"Row that names the columns"`
	Columns   []DeckColumn `json:"columns" nullable:"false"`
	Ignored   []string     `json:"ignored,omitempty" doc:"Titles of the columns that were not read"`
	Currency  string       `json:"currency,omitempty" doc:"That the file names"`
	Notes     int          `json:"notes,omitempty" doc:"Rows left out that have neither code nor price"`
}

// DeckColumn gives the field that a column of a rate deck was mapped to.
type DeckColumn struct {
	Field string `json:"field"`
	Title string `json:"title" doc:"In the file"`
}

// ImportQuery holds the options for importing a rate deck into a rate table.
type ImportQuery struct {
	Mode   string // replace (default), update, close
	From   string // effective time, see [RateChange]; default: now or each row's date
	DryRun bool   // only report the changes or errors, without importing
	Accept bool   // import even if over a fifth of the prefixes would lose their rate
	Memo   string // where the file came from
	Layout *DeckLayout
	Key    string // idempotency key; if empty, a new key is generated
}

// PriceMove is a price change caused by an import.
type PriceMove struct {
	Prefix string        `json:"prefix"`
	Area   string        `json:"area,omitempty"`
	Old    billing.Price `json:"old"`
	New    billing.Price `json:"new"`
	From   Time          `json:"from,omitzero"`
	Row    int           `json:"row" doc:"Of the file"`
	Column string        `json:"column" doc:"Its title"`
}

// CodeCalls gives the number of calls made to a prefix.
type CodeCalls struct {
	Prefix string `json:"prefix"`
	Calls  int    `json:"calls"`
}

// Import summarizes the changes that a rate deck import made or, in a dry run, would make.
type Import struct {
	Table      string      `json:"table"`
	Version    uint64      `json:"version,omitempty" doc:"Version that was made; absent in a dry run, and when nothing changes"`
	Rows       int         `json:"rows" doc:"Rates that the table has then"`
	Codes      int         `json:"codes" doc:"Codes in the file"`
	Added      int         `json:"added" doc:"Codes that the table did not have"`
	Removed    int         `json:"removed" doc:"Codes that lose their price"`
	Raised     int         `json:"raised" doc:"Prices that go up"`
	Lowered    int         `json:"lowered" doc:"Prices that go down"`
	Altered    int         `json:"altered" doc:"The same price with other terms"`
	Unchanged  int         `json:"unchanged" doc:"Codes that stay wholly as they are"`
	Later      int         `json:"later" doc:"Codes whose price changes at a time to come"`
	Moves      []PriceMove `json:"moves" nullable:"false" doc:"The ten largest"`
	Tenfold    []PriceMove `json:"tenfold" nullable:"false" doc:"Prices of ten times the old one, or a tenth: often a lost decimal sign"`
	Lost       []string    `json:"lost" nullable:"false" doc:"Some of the codes that lose their price"`
	Superseded []string    `json:"superseded,omitzero" nullable:"false" doc:"Some of the codes with a price to come that the file takes back"`
	Called     []CodeCalls `json:"called" nullable:"false" doc:"Codes that lose their price although calls went there in the last 7 days"`
	Reading    DeckReading `json:"reading"`
	DryRun     bool        `json:"dry_run,omitempty"`
	Index      uint64      `json:"index,omitempty" doc:"Log index at which the import was complete"`
	Previous   uint64      `json:"previous,omitempty" doc:"Version that was in force before"`
	From       Time        `json:"from,omitzero" doc:"When all of it comes into force; absent: at once, or at the dates of the rows"`
	Pending    bool        `json:"pending,omitempty" doc:"The version is still to come. That of an amendment takes the place of the previous one"`
	Until      Time        `json:"until,omitzero" doc:"When a price list that was imported earlier replaces all of this"`
}

// ImportRates imports a rate deck in any supported format into a rate table. If any row is invalid, nothing changes,
// and the returned [*Problem] lists each invalid row.
func (c *Client) ImportRates(ctx context.Context, table string, file []byte, q ImportQuery) (out Import, err error) {
	if q.Key == "" {
		q.Key = NewKey()
	}
	v := query{url.Values{}}
	v.set("mode", q.Mode)
	v.set("memo", q.Memo)
	if q.DryRun {
		v.set("dry_run", strconv.FormatBool(q.DryRun))
	}
	if q.Accept {
		v.set("accept", strconv.FormatBool(q.Accept))
	}
	v.set("from", q.From)
	if q.Layout != nil {
		text, err := json.Marshal(q.Layout)
		if err != nil {
			return out, err
		}
		v.set("layout", string(text))
	}
	body, _, err := c.send(ctx, request{
		method: http.MethodPost, path: path("rate-tables", table, "imports"), key: q.Key, kind: "application/octet-stream", body: file, query: v.Values,
	})
	if err != nil {
		return out, err
	}
	return out, json.Unmarshal(body, &out)
}
