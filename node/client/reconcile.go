package client

import (
	"context"
	"encoding/json"

	"tandem/billing"
)

// ReconcileQuery specifies how a carrier's CDR file is read and compared with our CDRs.
type ReconcileQuery struct {
	From              string   `query:"from" maxLength:"40" doc:"Start of the billed period. A date, or a date and time, in the given zone, or an RFC 3339 time; default: the first call in the file"`
	To                string   `query:"to" maxLength:"40" doc:"End of the billed period, exclusive; default: just after the last call in the file"`
	Zone              string   `query:"zone" maxLength:"64" default:"UTC" doc:"Time zone of the times in the file"`
	Prefix            string   `query:"prefix" maxLength:"32" doc:"Tech prefix that we send to the carrier and that the file omits"`
	TimeTolerance     string   `query:"time_tolerance" maxLength:"20" default:"5s" doc:"Maximum difference between the start times of matching calls"`
	DurationTolerance string   `query:"duration_tolerance" maxLength:"20" default:"1s" doc:"Maximum difference in duration that is not reported"`
	CostTolerance     string   `query:"cost_tolerance" maxLength:"20" default:"0.0001" doc:"Maximum difference in cost that is not reported"`
	Columns           []string `query:"column,explode" maxItems:"7" doc:"Assigns a field to a column by title or number, such as cost=Total or cost=5. The fields are caller, callee, start, time, duration, cost and call-id"`
	Sheet             string   `query:"sheet" maxLength:"64" doc:"Sheet of the workbook to read"`
	Separator         string   `query:"separator" enum:"comma,semicolon,tab,pipe"`
	Decimal           string   `query:"decimal" enum:"point,comma"`
	Dates             string   `query:"dates" enum:"day-month-year,month-day-year"`
	Report            string   `query:"report" enum:"csv,xlsx" doc:"File format of the report to include in the response; omit it for no report"`
}

// Reconciliation is the result of comparing a carrier's CDRs with ours.
type Reconciliation struct {
	Currency    string           `json:"currency"`
	From        Time             `json:"from"`
	To          Time             `json:"to"`
	Reading     DeckReading      `json:"reading"`
	Sums        []FindingSum     `json:"sums" nullable:"false" doc:"Totals for each kind of finding, followed by the grand total"`
	Differences []CallDifference `json:"differences" nullable:"false" doc:"The first 100 calls of each kind of finding"`
	Partial     bool             `json:"partial,omitempty" doc:"True if some of our CDRs of the period are lost. Their calls are listed as only theirs"`
	Report      []byte           `json:"report,omitempty" doc:"All differences, as a file for the carrier"`
}

// FindingSum holds the totals of the calls that have the same reconciliation result, such as "matched" or "other
// price".
type FindingSum struct {
	Finding  string         `json:"finding" enum:"matched,only ours,only theirs,other duration,other price,total"`
	Calls    int            `json:"calls"`
	Ours     billing.Amount `json:"our_cost"`
	Theirs   billing.Amount `json:"their_cost"`
	Disputed billing.Amount `json:"disputed" doc:"Amount that the carrier bills above our cost, summed over the calls"`
}

// CallDifference is a call for which the carrier's records and ours disagree.
type CallDifference struct {
	Finding  string         `json:"finding"`
	At       Time           `json:"at,omitzero"`
	Caller   string         `json:"caller,omitempty" doc:"Caller number in the carrier's file"`
	Callee   string         `json:"callee,omitempty"`
	CallID   string         `json:"call_id,omitempty"`
	Ours     *CallSide      `json:"ours,omitempty"`
	Theirs   *CallSide      `json:"theirs,omitempty"`
	Disputed billing.Amount `json:"disputed"`
}

// CallSide is a call as either our records or the carrier's records show it.
type CallSide struct {
	Number   uint64         `json:"number" doc:"Number of our CDR, or row number in the carrier's file"`
	Duration Seconds        `json:"duration"`
	Cost     billing.Amount `json:"cost"`
}

// Reconcile compares a carrier's CDR file with our CDRs. It changes nothing.
func (c *Client) Reconcile(ctx context.Context, carrier string, file []byte, q ReconcileQuery) (out Reconciliation, err error) {
	v := queryOf(map[string]string{
		"from": q.From, "to": q.To, "zone": q.Zone, "prefix": q.Prefix, "sheet": q.Sheet, "decimal": q.Decimal, "dates": q.Dates,
		"separator":      q.Separator,
		"time_tolerance": q.TimeTolerance, "duration_tolerance": q.DurationTolerance, "cost_tolerance": q.CostTolerance, "report": q.Report,
	})
	v.Values["column"] = q.Columns
	body, err := c.upload(ctx, path("accounts", carrier, "reconciliations"), v, file)
	if err != nil {
		return out, err
	}
	return out, json.Unmarshal(body, &out)
}
