package client

import (
	"context"
	"encoding/json"

	"tandem/billing"
)

// ReconcileQuery specifies how a carrier's CDR file is read and compared with our CDRs.
type ReconcileQuery struct {
	From              string   `query:"from" maxLength:"40" doc:"Begin of the billed period: a day, or a day and a time, in the zone, or RFC 3339; absent: the file's first call"`
	To                string   `query:"to" maxLength:"40" doc:"Its end, which is no part of it; absent: after the file's last call"`
	Zone              string   `query:"zone" maxLength:"64" default:"UTC" doc:"Of the times in the file"`
	Prefix            string   `query:"prefix" maxLength:"32" doc:"Tech prefix that we send and the file leaves out"`
	TimeTolerance     string   `query:"time_tolerance" maxLength:"20" default:"5s" doc:"How far the two clocks may differ"`
	DurationTolerance string   `query:"duration_tolerance" maxLength:"20" default:"1s" doc:"How far two durations may differ"`
	CostTolerance     string   `query:"cost_tolerance" maxLength:"20" default:"0.0001" doc:"How far two costs may differ"`
	Columns           []string `query:"column,explode" maxItems:"7" doc:"Title of a column, such as cost=Total: caller, callee, start, time, duration, cost, call-id"`
	Sheet             string   `query:"sheet" maxLength:"64" doc:"Of a workbook"`
	Decimal           string   `query:"decimal" enum:"point,comma"`
	Dates             string   `query:"dates" enum:"day-month-year,month-day-year"`
	Report            string   `query:"report" enum:"csv,xlsx" doc:"Format of the report in the answer; absent: none"`
}

// Reconciliation is the result of comparing a carrier's CDRs with ours.
type Reconciliation struct {
	Currency    string           `json:"currency"`
	From        Time             `json:"from"`
	To          Time             `json:"to"`
	Reading     DeckReading      `json:"reading"`
	Sums        []FindingSum     `json:"sums" nullable:"false" doc:"Of each finding, and then of all"`
	Differences []CallDifference `json:"differences" nullable:"false" doc:"The first 100 of each finding"`
	Report      []byte           `json:"report,omitempty" doc:"All differences, as a file for the carrier"`
}

// FindingSum holds the totals of the calls that have the same reconciliation result, such as "matched" or "other
// price".
type FindingSum struct {
	Finding  string         `json:"finding" enum:"matched,only ours,only theirs,other duration,other price,total"`
	Calls    int            `json:"calls"`
	Ours     billing.Amount `json:"our_cost"`
	Theirs   billing.Amount `json:"their_cost"`
	Disputed billing.Amount `json:"disputed" doc:"What they bill above our cost, call by call"`
}

// CallDifference is a call for which the carrier's records and ours disagree.
type CallDifference struct {
	Finding  string         `json:"finding"`
	At       Time           `json:"at,omitzero"`
	Caller   string         `json:"caller,omitempty" doc:"As the carrier has it"`
	Callee   string         `json:"callee,omitempty"`
	CallID   string         `json:"call_id,omitempty"`
	Ours     *CallSide      `json:"ours,omitempty"`
	Theirs   *CallSide      `json:"theirs,omitempty"`
	Disputed billing.Amount `json:"disputed"`
}

// CallSide is a call as either our records or the carrier's records show it.
type CallSide struct {
	Number   uint64         `json:"number" doc:"Of our CDR, or of the row in their file"`
	Duration Seconds        `json:"duration"`
	Cost     billing.Amount `json:"cost"`
}

// Reconcile compares a carrier's CDR file with our CDRs. It changes nothing.
func (c *Client) Reconcile(ctx context.Context, vendor string, file []byte, q ReconcileQuery) (out Reconciliation, err error) {
	v := queryOf(map[string]string{
		"from": q.From, "to": q.To, "zone": q.Zone, "prefix": q.Prefix, "sheet": q.Sheet, "decimal": q.Decimal, "dates": q.Dates,
		"time_tolerance": q.TimeTolerance, "duration_tolerance": q.DurationTolerance, "cost_tolerance": q.CostTolerance, "report": q.Report,
	})
	v.Values["column"] = q.Columns
	body, err := c.upload(ctx, path("accounts", vendor, "reconciliations"), v, file)
	if err != nil {
		return out, err
	}
	return out, json.Unmarshal(body, &out)
}
