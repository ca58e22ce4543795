package target

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode"

	"tandem/billing"
)

// Record is a CDR in the form that is sent to other systems. The variable columns describes each field.
type Record struct {
	ID, Amends                        uint64
	Call, Mode                        string
	Account, Vendor, Ingress, Egress  string
	SourceIP, EgressIP                string
	RawCaller, RawCallee              string
	Caller, Callee                    string
	SentCaller, SentCallee            string
	Prefix, Area                      string
	Started, Answered, Ended, Booked  time.Time
	PDD, Duration, Billed, CostBilled time.Duration
	Count                             uint32
	Reason, EndedBy                   string
	SIPStatus                         uint16
	Q850                              uint8
	Currency, CostCurrency            string
	Fee, Tax, Revenue, Cost, CostTax  billing.Amount
	Estimated                         bool
	Codec                             string
	PacketsA, LostA, PacketsB, LostB  uint64
	SIPCallIDA, SIPCallIDB, Node      string

	// The remaining fields have no columns of their own.
	Failed   bool
	Detail   string
	Attempts []Attempt
}

// firstID returns the ID of the call's original CDR, which is the same for all its amendments.
func (r *Record) firstID() uint64 { return cmp.Or(r.Amends, r.ID) }

// traceID returns an ID of 32 hexadecimal digits: the call ID or, for a rejected request that never became a call, the
// CDR's ID.
func (r *Record) traceID() string { return cmp.Or(r.Call, fmt.Sprintf("%032x", r.ID)) }

// Attempt is one INVITE to a gateway.
type Attempt struct {
	Gateway, Address string
	Start, PDD       time.Duration // Start is relative to the start of the call
	Status           uint16
}

// optional is a time whose zero value is written as null.
type optional time.Time

// column describes one value of a record. The Go type of the value determines the column's type in each output format.
type column struct {
	name, doc string
	of        func(*Record) any
}

// columns is the single definition of the columns in database tables, CSV and JSON. External programs depend on it.
var columns = []column{
	{"id", "the CDR's number, never given out twice", func(r *Record) any { return r.ID }},
	{"amends", "id of the CDR that this one replaces, or 0", func(r *Record) any { return r.Amends }},
	{"call_id", "the cluster's id of the call", func(r *Record) any { return r.Call }},
	{"mode", "what was billed: mapping, phone, external, illegal or none", func(r *Record) any { return r.Mode }},
	{"account", "the customer", func(r *Record) any { return r.Account }},
	{"vendor", "the carrier", func(r *Record) any { return r.Vendor }},
	{"ingress", "gateway or phone that called", func(r *Record) any { return r.Ingress }},
	{"egress", "gateway or phone that was called last", func(r *Record) any { return r.Egress }},
	{"source_ip", "of the ingress", func(r *Record) any { return r.SourceIP }},
	{"egress_ip", "of the egress", func(r *Record) any { return r.EgressIP }},
	{"raw_caller", "as it came", func(r *Record) any { return r.RawCaller }},
	{"raw_callee", "as it came", func(r *Record) any { return r.RawCallee }},
	{"caller", "as it was billed", func(r *Record) any { return r.Caller }},
	{"callee", "as it was billed", func(r *Record) any { return r.Callee }},
	{"sent_caller", "as the egress got it", func(r *Record) any { return r.SentCaller }},
	{"sent_callee", "as the egress got it", func(r *Record) any { return r.SentCallee }},
	{"prefix", "of the customer's rate", func(r *Record) any { return r.Prefix }},
	{"area", "name of the destination", func(r *Record) any { return r.Area }},
	{"started", "the INVITE", func(r *Record) any { return r.Started }},
	{"answered", "null if nobody did", func(r *Record) any { return optional(r.Answered) }},
	{"ended", "the first BYE, or the refusal", func(r *Record) any { return r.Ended }},
	{"booked", "when the CDR was written", func(r *Record) any { return r.Booked }},
	{"pdd_ms", "post-dial delay", func(r *Record) any { return r.PDD.Milliseconds() }},
	{"duration_ms", "from answer to end", func(r *Record) any { return r.Duration.Milliseconds() }},
	{"billed_ms", "to the customer", func(r *Record) any { return r.Billed.Milliseconds() }},
	{"cost_billed_ms", "by the carrier", func(r *Record) any { return r.CostBilled.Milliseconds() }},
	{"calls", "1, or how many refusals of a flood this CDR stands for", func(r *Record) any { return r.Count }},
	{"gateways_tried", "INVITEs that were sent", func(r *Record) any { return uint16(len(r.Attempts)) }},
	{"reason", "why it ended", func(r *Record) any { return r.Reason }},
	{"ended_by", "caller, callee or server", func(r *Record) any { return r.EndedBy }},
	{"sip_status", "the final answer", func(r *Record) any { return r.SIPStatus }},
	{"q850", "the cause, or 0 if nobody gave one", func(r *Record) any { return uint16(r.Q850) }},
	{"currency", "of fee, tax and revenue", func(r *Record) any { return r.Currency }},
	{"fee", "what the customer pays, before tax", func(r *Record) any { return r.Fee }},
	{"tax", "on the fee", func(r *Record) any { return r.Tax }},
	{"revenue", "what resellers leave of it", func(r *Record) any { return r.Revenue }},
	{"cost_currency", "of cost and cost_tax", func(r *Record) any { return r.CostCurrency }},
	{"cost", "what the carrier gets, before tax", func(r *Record) any { return r.Cost }},
	{"cost_tax", "on the cost", func(r *Record) any { return r.CostTax }},
	{"estimated", "the end is the last sign of life", func(r *Record) any { return r.Estimated }},
	{"codec", "of the answer", func(r *Record) any { return r.Codec }},
	{"packets_a", "RTP from the caller", func(r *Record) any { return r.PacketsA }},
	{"lost_a", "RTP from the caller", func(r *Record) any { return r.LostA }},
	{"packets_b", "RTP from the callee", func(r *Record) any { return r.PacketsB }},
	{"lost_b", "RTP from the callee", func(r *Record) any { return r.LostB }},
	{"sip_call_id_a", "of the caller's leg", func(r *Record) any { return r.SIPCallIDA }},
	{"sip_call_id_b", "of the callee's leg", func(r *Record) any { return r.SIPCallIDB }},
	{"node", "that ended it", func(r *Record) any { return r.Node }},
}

const timeLayout = "2006-01-02T15:04:05.000Z"

func columnNames() string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = c.name
	}
	return strings.Join(names, ",")
}

// MarshalJSON encodes the columns as one flat object. Amounts of money are strings, as in the API.
func (r *Record) MarshalJSON() ([]byte, error) {
	b := []byte{'{'}
	for _, c := range columns {
		v := c.of(r)
		switch v.(type) {
		case string, billing.Amount, time.Time, optional:
			if isNull(v) {
				v = nil
			} else {
				v = text(v, timeLayout)
			}
		}
		value, err := json.Marshal(v)
		if err != nil {
			return nil, err
		}
		b = fmt.Appendf(b, `"%s":%s,`, c.name, value)
	}
	b[len(b)-1] = '}'
	return b, nil
}

func isNull(v any) bool {
	t, ok := v.(optional)
	return ok && time.Time(t).IsZero()
}

// text formats the value of a column, using layout for times. It returns "" for null.
func text(v any, layout string) string {
	switch v := v.(type) {
	case string:
		return printable(v)
	case time.Time:
		return v.UTC().Format(layout)
	case optional:
		if isNull(v) {
			return ""
		}
		return text(time.Time(v), layout)
	case bool:
		if v {
			return "1"
		}
		return "0"
	}
	return fmt.Sprint(v)
}

// printable replaces control characters and invalid UTF-8. Some of the text in a CDR comes from the calling party and
// cannot be trusted, and one row that a database rejects would block all later rows.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return unicode.ReplacementChar
		}
		return r
	}, s)
}
