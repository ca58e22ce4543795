package target

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/stir"
	"tandem/node/office/tabular"
)

// Record is a CDR in the form that is sent to other systems. Each field is described in the package variable named
// columns.
type Record struct {
	ID, Amends                                       uint64
	Call, Mode, Method                               string
	Account, Carrier, MappingGateway, RoutingGateway string
	SourceIP, DestinationIP                          string
	RawCaller, RawCallee                             string
	Caller, Callee                                   string
	SentCaller, SentCallee                           string
	Prefix, Area                                     string
	Started, Answered, Ended, Booked                 time.Time
	PDD, Duration, Billed, CostBilled                time.Duration
	Unrelayed, Unsold                                time.Duration
	Count                                            uint32
	Reason, EndedBy                                  string
	SIPStatus                                        uint16
	Q850                                             uint8
	Currency, CostCurrency                           string
	Fee, Tax, Revenue, Cost, CostTax                 billing.Amount
	Estimated                                        bool
	Codec, CallerCodec                               string
	PacketsA, LostA, PacketsB, LostB                 uint64
	SIPCallIDA, SIPCallIDB, Node                     string
	Stored                                           string // a JSON object, or empty
	Identity                                         stir.Record
	Signed                                           stir.Signature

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
	{"id", "CDR number; never reused", func(r *Record) any { return r.ID }},
	{"amends", "id of the CDR that this CDR replaces, or 0", func(r *Record) any { return r.Amends }},
	{"call_id", "the call's id in the cluster", func(r *Record) any { return r.Call }},
	{"mode", "billing mode: mapping, phone, bound, card, external, illegal or none", func(r *Record) any { return r.Mode }},
	{"account", "the customer", func(r *Record) any { return r.Account }},
	{"carrier", "the carrier", func(r *Record) any { return r.Carrier }},
	{"mapping_gateway", "mapping gateway or phone that placed the call", func(r *Record) any { return r.MappingGateway }},
	{"routing_gateway", "routing gateway or phone that was tried last", func(r *Record) any { return r.RoutingGateway }},
	{"source_ip", "IP address of the caller", func(r *Record) any { return r.SourceIP }},
	{"destination_ip", "IP address of the routing gateway or called phone", func(r *Record) any { return r.DestinationIP }},
	{"raw_caller", "as received", func(r *Record) any { return r.RawCaller }},
	{"raw_callee", "as received", func(r *Record) any { return r.RawCallee }},
	{"caller", "as billed", func(r *Record) any { return r.Caller }},
	{"callee", "as billed", func(r *Record) any { return r.Callee }},
	{"sent_caller", "as sent to the routing gateway", func(r *Record) any { return r.SentCaller }},
	{"sent_callee", "as sent to the routing gateway", func(r *Record) any { return r.SentCallee }},
	{"prefix", "prefix of the customer's rate", func(r *Record) any { return r.Prefix }},
	{"area", "name of the destination", func(r *Record) any { return r.Area }},
	{"started", "when the INVITE arrived", func(r *Record) any { return r.Started }},
	{"answered", "when the call was answered, or null", func(r *Record) any { return optional(r.Answered) }},
	{"ended", "time of the first BYE or of the rejection", func(r *Record) any { return r.Ended }},
	{"booked", "when the CDR was written", func(r *Record) any { return r.Booked }},
	{"pdd_ms", "post-dial delay", func(r *Record) any { return r.PDD.Milliseconds() }},
	{"duration_ms", "talk time, from answer to end", func(r *Record) any { return r.Duration.Milliseconds() }},
	{"billed_ms", "time billed to the customer", func(r *Record) any { return r.Billed.Milliseconds() }},
	{"cost_billed_ms", "time billed by the carrier", func(r *Record) any { return r.CostBilled.Milliseconds() }},
	{"calls", "1, or the number of rejected calls that this CDR summarizes", func(r *Record) any { return r.Count }},
	{"gateways_tried", "number of INVITEs sent", func(r *Record) any { return uint16(len(r.Attempts)) }},
	{"reason", "why the call ended", func(r *Record) any { return r.Reason }},
	{"ended_by", "caller, callee or server", func(r *Record) any { return r.EndedBy }},
	{"sip_status", "final SIP status", func(r *Record) any { return r.SIPStatus }},
	{"q850", "Q.850 cause, or 0 if there was none", func(r *Record) any { return uint16(r.Q850) }},
	{"currency", "currency of fee, tax and revenue", func(r *Record) any { return r.Currency }},
	{"fee", "what the customer pays, before tax", func(r *Record) any { return r.Fee }},
	{"tax", "tax on the fee", func(r *Record) any { return r.Tax }},
	{"revenue", "the provider's share of the fee, after resellers", func(r *Record) any { return r.Revenue }},
	{"cost_currency", "currency of cost and cost_tax", func(r *Record) any { return r.CostCurrency }},
	{"cost", "what the carrier is owed, before tax", func(r *Record) any { return r.Cost }},
	{"cost_tax", "tax on the cost", func(r *Record) any { return r.CostTax }},
	{"estimated", "the end time is estimated from the call's last activity", func(r *Record) any { return r.Estimated }},
	{"codec", "codec in the SDP answer", func(r *Record) any { return r.Codec }},
	{"caller_codec", "codec of the caller, if the call was transcoded", func(r *Record) any { return r.CallerCodec }},
	{"packets_a", "RTP packets received from the caller", func(r *Record) any { return r.PacketsA }},
	{"lost_a", "RTP packets from the caller that were lost", func(r *Record) any { return r.LostA }},
	{"packets_b", "RTP packets received from the callee", func(r *Record) any { return r.PacketsB }},
	{"lost_b", "RTP packets from the callee that were lost", func(r *Record) any { return r.LostB }},
	{"sip_call_id_a", "Call-ID of the caller's leg", func(r *Record) any { return r.SIPCallIDA }},
	{"sip_call_id_b", "Call-ID of the callee's leg", func(r *Record) any { return r.SIPCallIDB }},
	{"node", "node that ended the call", func(r *Record) any { return r.Node }},
	{"method", "billing method: caller, callee (a call to a DID), external, or empty if nobody pays", func(r *Record) any { return r.Method }},
	{"unrelayed_ms", "part of the duration without voice, which the customer does not pay for", func(r *Record) any { return r.Unrelayed.Milliseconds() }},
	{"unsold_ms", "time beyond the duration that the carrier is paid for", func(r *Record) any { return r.Unsold.Milliseconds() }},
	{"stored", "values that header rules have stored, as a JSON object in a string, or empty", func(r *Record) any { return r.Stored }},
	{"identity_result", "result of STIR/SHAKEN verification, such as passed", func(r *Record) any { return r.Identity.Result.String() }},
	{"identity_attestation", "attestation in the caller's signature: A, B or C", func(r *Record) any { return r.Identity.Attest.String() }},
	{"identity_origid", "origid in the caller's signature", func(r *Record) any { return r.Identity.OrigID }},
	{"identity_x5u", "URL of the signer's certificate", func(r *Record) any { return r.Identity.URL }},
	{"identity_signer", "service provider code in the signer's certificate", func(r *Record) any { return r.Identity.Signer }},
	{"signed_attestation", "attestation with which we signed the call", func(r *Record) any { return r.Signed.Attest.String() }},
	{"signed_origid", "origid with which we signed the call", func(r *Record) any { return r.Signed.OrigID }},
	{"categories", "categories from external blacklists, separated by spaces", func(r *Record) any { return strings.Join(r.Identity.Categories, " ") }},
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
		return tabular.Clean(v) // a row that a database rejects would block all later rows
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
