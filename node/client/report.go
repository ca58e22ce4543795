package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
)

// Report is a report or an account statement. It consists of tables that cover a period.
type Report struct {
	Name      string        `json:"name" doc:"For its file, without an extension"`
	Title     string        `json:"title"`
	Number    string        `json:"number,omitempty" doc:"Of a statement whose period is over"`
	From      Time          `json:"from"`
	To        Time          `json:"to" doc:"The first moment after the period"`
	Partial   bool          `json:"partial,omitempty" doc:"This node has not counted all records of the period"`
	Language  string        `json:"language"`
	Issuer    Party         `json:"issuer,omitzero"`
	Recipient Party         `json:"recipient,omitzero"`
	Facts     []ReportFact  `json:"facts" doc:"What stands above the tables, the period first"`
	Tables    []ReportTable `json:"tables"`
	Notes     []string      `json:"notes,omitempty"`
}

// Party is the sender or the recipient of a statement.
type Party struct {
	Name    string   `json:"name,omitempty"`
	Address []string `json:"address,omitempty"`
	Footer  string   `json:"footer,omitempty"`
	Logo    string   `json:"-"` // base64-encoded image
}

// ReportFact is one line of a report's header.
type ReportFact struct {
	Label string `json:"label"`
	Value string `json:"value"`
}

// ReportTable is one table of a report. All cells are text, so that money stays exact.
type ReportTable struct {
	Key     string         `json:"key"`
	Title   string         `json:"title"`
	Columns []ReportColumn `json:"columns"`
	Rows    [][]string     `json:"rows" doc:"A cell for each column; empty: there is no value"`
	Totals  [][]string     `json:"totals,omitempty" doc:"One for each currency; rows beyond the limit count, too"`
}

// ReportColumn describes a column of a [ReportTable].
type ReportColumn struct {
	Key     string `json:"key" doc:"The same in all languages"`
	Title   string `json:"title"`
	Numeric bool   `json:"numeric,omitempty" doc:"Its cells are decimal numbers"`
}

// ReportKind describes an available type of report.
type ReportKind struct {
	Name       string   `json:"name"`
	Title      string   `json:"title"`
	Help       string   `json:"help"`
	By         []string `json:"by,omitempty" doc:"What its rows can be, the usual one first"`
	Selections []string `json:"selections,omitempty" doc:"The parameters of which one may select calls"`
	Period     string   `json:"period" doc:"The usual one"`
}

// ReportQuery holds the parameters of a report. At most one of Account, Agent, Ingress, Gateway and Destination may be
// used to filter the calls.
type ReportQuery struct {
	By          string `query:"by" maxLength:"32" doc:"What the rows are; see the list of reports"`
	Period      string `query:"period" maxLength:"40" doc:"today, yesterday, this-week, last-week, this-month, last-month, 2026-11, 2026-11-21, or an age such as 24h"`
	From        string `query:"from" maxLength:"40" doc:"In place of period: 2026-11-21, 2026-11-21T10:00, RFC 3339 or an age"`
	To          string `query:"to" maxLength:"40" doc:"The first moment after the period, as from; absent: now"`
	Zone        string `query:"zone" maxLength:"64" doc:"Of days and times; absent: TIME_ZONE, but the account's for its statement, bill or settlement"`
	Account     string `query:"account" maxLength:"64" doc:"Only this customer, agent or carrier"`
	Agent       string `query:"agent" maxLength:"64" doc:"The profit of this agent in place of ours"`
	Ingress     string `query:"ingress" maxLength:"80" doc:"Only calls from this mapping gateway or phone"`
	Gateway     string `query:"gateway" maxLength:"80" doc:"Only attempts at this routing gateway"`
	Destination string `query:"destination" maxLength:"256" doc:"Only calls to this area"`
	Sort        string `query:"sort" maxLength:"32" doc:"The key of a column; with - before it, descending"`
	Limit       int    `query:"limit" minimum:"0" doc:"Most rows; 0: as usual for the report"`
}

func (q *ReportQuery) values() url.Values {
	v := query{url.Values{}}
	for name, value := range map[string]string{
		"by": q.By, "period": q.Period, "from": q.From, "to": q.To, "zone": q.Zone, "account": q.Account, "agent": q.Agent,
		"ingress": q.Ingress, "gateway": q.Gateway, "destination": q.Destination, "sort": q.Sort, "limit": strconv.Itoa(q.Limit),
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

// RebuildStatistics makes one node recompute its statistics from its records. Done.Count is the number of records,
// which the node processes in the background.
func (c *Client) RebuildStatistics(ctx context.Context) (d Done, r Receipt, err error) {
	r, err = c.remove(ctx, "/statistics", nil, &d)
	return d, r, err
}

// ReportSchedule is a report that is sent by email on a schedule.
type ReportSchedule struct {
	ID string `json:"id"`
	ReportScheduleSettings
	Next        Time     `json:"next,omitzero" doc:"When the next mail is due"`
	Sent        uint64   `json:"sent"`
	LastSent    Time     `json:"last_sent,omitzero"`
	Error       string   `json:"error,omitempty" doc:"Why the next mail has failed; it is tried again"`
	Undelivered []string `json:"undelivered,omitempty" doc:"Mail of the latest period that was given up, and why"`
}

// Letterhead holds the seller's details that are printed on statements.
type Letterhead struct {
	ID string `json:"id"`
	LetterheadSettings
}
