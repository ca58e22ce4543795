package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
)

// Report is a report or an account statement. It consists of tables that cover a period.
type Report struct {
	Name      string        `json:"name" doc:"Suggested file name, without an extension"`
	Title     string        `json:"title" doc:"Title of the report"`
	Number    string        `json:"number,omitempty" doc:"Statement number; present only after the statement's period has ended"`
	From      Time          `json:"from" doc:"Start of the period"`
	To        Time          `json:"to" doc:"End of the period, exclusive"`
	Partial   bool          `json:"partial,omitempty" doc:"True if this node has not yet counted all CDRs of the period, or if some are lost"`
	Lost      bool          `json:"lost,omitempty" doc:"True if the report is partial only because CDRs are lost, so that waiting does not help"`
	Language  string        `json:"language" doc:"Language of the report's texts, such as en"`
	Issuer    Party         `json:"issuer,omitzero" doc:"The seller that issues the statement"`
	Recipient Party         `json:"recipient,omitzero" doc:"The customer or carrier that receives the statement"`
	Facts     []ReportFact  `json:"facts" doc:"Labels and values shown above the tables, starting with the period"`
	Tables    []ReportTable `json:"tables" doc:"The tables of the report"`
	Notes     []string      `json:"notes,omitempty" doc:"Remarks that explain the tables"`
	Remarks   []string      `json:"-"` // paragraphs that follow the tables
	Created   Time          `json:"-"` // the date of a PDF file; zero: the time at which the file is written
	Fonts     [][]string    `json:"-"` // the parts of each uploaded font file
}

// Party is the sender or the recipient of a statement.
type Party struct {
	Name    string   `json:"name,omitempty" doc:"Name of the company or person"`
	Address []string `json:"address,omitempty" doc:"Lines of the postal address"`
	Footer  string   `json:"footer,omitempty" doc:"Text at the bottom of the statement"`
	Logo    string   `json:"-"` // base64-encoded image
}

// ReportFact is one line of a report's header.
type ReportFact struct {
	Label string `json:"label" doc:"Caption of the line"`
	Value string `json:"value" doc:"Value, formatted as text"`
}

// ReportTable is one table of a report. All cells are text, so that money stays exact.
type ReportTable struct {
	Key     string         `json:"key" doc:"Table identifier, which is the same in all languages"`
	Title   string         `json:"title" doc:"Heading of the table"`
	Columns []ReportColumn `json:"columns" doc:"The columns, from left to right"`
	Rows    [][]string     `json:"rows" doc:"Rows with one cell per column. An empty cell has no value"`
	Totals  [][]string     `json:"totals,omitempty" doc:"One row of totals per currency, including rows beyond the limit"`
}

// ReportColumn describes a column of a [ReportTable].
type ReportColumn struct {
	Key     string `json:"key" doc:"Column identifier, which is the same in all languages"`
	Title   string `json:"title" doc:"Heading of the column"`
	Numeric bool   `json:"numeric,omitempty" doc:"True if the cells are decimal numbers"`
}

// ReportKind describes an available type of report.
type ReportKind struct {
	Name       string   `json:"name" doc:"ID of the report, for use in its path"`
	Title      string   `json:"title" doc:"Title of the report"`
	Help       string   `json:"help" doc:"What the report shows"`
	By         []string `json:"by,omitempty" doc:"Allowed values of the parameter by, starting with the default"`
	Selections []string `json:"selections,omitempty" doc:"Filter parameters that the report accepts; only one can be used at a time"`
	Period     string   `json:"period" doc:"Default period"`
}

// ReportQuery holds the parameters of a report. At most one of Account, Reseller, MappingGateway, Gateway and Destination may be
// used to filter the calls.
type ReportQuery struct {
	By             string `query:"by" maxLength:"32" doc:"How to group the rows; the list of reports gives the allowed values"`
	Period         string `query:"period" maxLength:"40" doc:"today, yesterday, this-week, last-week, this-month, last-month, 2026-11, 2026-11-21, or an age such as 24h"`
	From           string `query:"from" maxLength:"40" doc:"Start of the period, instead of the parameter period: 2026-11-21, 2026-11-21T10:00, RFC 3339 or an age such as 24h"`
	To             string `query:"to" maxLength:"40" doc:"End of the period, exclusive, in the same formats as from; default: now"`
	Zone           string `query:"zone" maxLength:"64" doc:"Time zone of dates and times; default: the account's time zone for its statement, bill or settlement, otherwise TIME_ZONE"`
	Account        string `query:"account" maxLength:"64" doc:"Only this customer, reseller or carrier"`
	Reseller       string `query:"reseller" maxLength:"64" doc:"Show this reseller's profit instead of the provider's"`
	MappingGateway string `query:"mapping_gateway" maxLength:"80" doc:"Only calls from this mapping gateway or phone"`
	Gateway        string `query:"gateway" maxLength:"80" doc:"Only attempts at this routing gateway"`
	Destination    string `query:"destination" maxLength:"256" doc:"Only calls to this area"`
	Batch          string `query:"batch" maxLength:"64" doc:"Only calls that the calling cards of this batch have paid for"`
	Card           string `query:"card" maxLength:"64" doc:"Only calls that this calling card has paid for, such as spring-00017"`
	Sort           string `query:"sort" maxLength:"32" doc:"Key of the column to sort by; prefix it with - for descending order"`
	Limit          int    `query:"limit" minimum:"0" doc:"Maximum number of rows; 0 uses the report's default"`
}

func (q *ReportQuery) values() url.Values {
	v := query{url.Values{}}
	for name, value := range map[string]string{
		"by": q.By, "period": q.Period, "from": q.From, "to": q.To, "zone": q.Zone, "account": q.Account, "reseller": q.Reseller,
		"mapping_gateway": q.MappingGateway, "gateway": q.Gateway, "destination": q.Destination, "batch": q.Batch, "card": q.Card,
		"sort": q.Sort, "limit": strconv.Itoa(q.Limit),
	} {
		v.set(name, value)
	}
	return v.Values
}

// Report returns a report of the given kind.
func (c *Client) Report(ctx context.Context, kind string, q ReportQuery) (r Report, err error) {
	_, err = c.get(ctx, path("reports", kind), q.values(), &r)
	return r, err
}

// ReportFile returns a report as csv, xlsx or pdf.
func (c *Client) ReportFile(ctx context.Context, kind string, q ReportQuery, format string) ([]byte, error) {
	v := q.values()
	v.Set("format", format)
	file, _, err := c.send(ctx, request{method: http.MethodGet, path: path("reports", kind, "file"), query: v})
	return file, err
}

// RebuildStatistics makes one node recompute its statistics from its stored records in the background. The response
// says in Done.Count how many records the node will process.
func (c *Client) RebuildStatistics(ctx context.Context) (d Done, r Receipt, err error) {
	r, err = c.remove(ctx, "/statistics", nil, &d)
	return d, r, err
}

// ReportSchedule is a report that is sent by email on a schedule.
type ReportSchedule struct {
	ID string `json:"id" doc:"ID of the report schedule"`
	ReportScheduleSettings
	Next        Time     `json:"next,omitzero" doc:"When the next mail is due"`
	Sent        uint64   `json:"sent" doc:"Number of mails sent so far"`
	LastSent    Time     `json:"last_sent,omitzero" doc:"When the last mail was sent"`
	Error       string   `json:"error,omitempty" doc:"Why the last attempt to send the mail failed; it will be retried"`
	Undelivered []string `json:"undelivered,omitempty" doc:"Mails of the latest period that could not be delivered, with the reasons"`
}

// Letterhead holds the seller's details that are printed on statements.
type Letterhead struct {
	ID string `json:"id" doc:"ID of the letterhead"`
	LetterheadSettings
}
