package segment

import (
	"slices"
	"strings"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/access"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// CDRs returns the format of CDR files. The serials give the public numbers of the rows, and matter only for writing.
func CDRs(serials core.Serials) *Format[cdrs.CDR] {
	type R = cdrs.CDR
	ids := []column[R]{
		derivedNumber("id", Serial, "Number of the CDR, as in the API", func(r *R) uint64 { return serials.CDR(r.Seq) }),
		derivedNumber("amends", Serial, "For a correction, the id of the call's first CDR. The call's highest id is valid",
			func(r *R) uint64 { return serials.CDR(r.Amends) }),
		numberField("log_index", Serial, "Entry of the Raft log that wrote the row", func(r *R) *uint64 { return &r.Index }),
		callField("Tandem's ID of the call", func(r *R) *core.CallID { return &r.Call }),
		textField("inbound_call_id", Text, "SIP Call-ID of the caller's leg", func(r *R) *string { return &r.SIPCallIDA }),
		textField("outbound_call_id", Text, "SIP Call-ID of the callee's leg", func(r *R) *string { return &r.SIPCallIDB }),
	}
	return &Format[R]{
		columns: slices.Concat(ids, partyColumns(), outcomeColumns(), moneyColumns()),
		indexed: []string{
			"call_id", "inbound_call_id", "outbound_call_id", "caller", "callee", "customer", "resellers", "carrier",
			"mapping_gateway", "routing_gateway",
		},
		seq: func(r *R) *uint64 { return &r.Seq }, remainder: cdrRemainder,
	}
}

func partyColumns() []column[cdrs.CDR] {
	type R = cdrs.CDR
	caller := textField("caller", Text, "Caller number after normalization", func(r *R) *string { return &r.Caller })
	callee := textField("callee", Text, "Called number after normalization", func(r *R) *string { return &r.Callee })
	caller.text = func(r *R) string { n, _ := r.Numbers(); return n }
	callee.text = func(r *R) string { _, n := r.Numbers(); return n }
	return []column[R]{
		textField("customer", Name, "Account that pays for the call", func(r *R) *string { return &r.Account }),
		derivedText("resellers", Names, "The customer's resellers, nearest first and separated by commas", func(r *R) string {
			var names []string
			for i := range r.Resellers {
				names = append(names, r.Resellers[i].Account)
			}
			return strings.Join(names, ",")
		}),
		derivedText("direct_customer", Name, "Account that buys the call from you: the customer or its topmost reseller",
			func(r *R) string { return r.Buyer("") }),
		textField("carrier", Name, "Account that you pay for the call", func(r *R) *string { return &r.Carrier }),
		textField("mapping_gateway", Name, "Inbound trunk or phone", func(r *R) *string { return &r.MappingGateway }),
		textField("routing_gateway", Name, "Outbound trunk or phone", func(r *R) *string { return &r.RoutingGateway }),
		derivedText("source_ip", Name, "Address that the call came from", func(r *R) string { return core.Addr{IP: r.Source.IP}.String() }),
		caller, callee,
		textField("received_caller", Text, "Caller number as received", func(r *R) *string { return &r.RawCaller }),
		textField("received_callee", Text, "Called number as received", func(r *R) *string { return &r.RawCallee }),
		textField("sent_caller", Text, "Caller number as sent to the carrier", func(r *R) *string { return &r.SentCaller }),
		textField("sent_callee", Text, "Called number as sent to the carrier", func(r *R) *string { return &r.SentCallee }),
	}
}

func outcomeColumns() []column[cdrs.CDR] {
	type R = cdrs.CDR
	return []column[R]{
		numberField("started_at", Timestamp, "When the call arrived", func(r *R) *core.Time { return &r.Started }),
		numberField("answered_at", Timestamp, "When the call was answered; null if it was not", func(r *R) *core.Time { return &r.Answered }),
		numberField("ended_at", Timestamp, "When the call ended", func(r *R) *core.Time { return &r.Ended }),
		numberField("booked_at", Timestamp, "When the CDR was written. Reports use this time", func(r *R) *core.Time { return &r.At }),
		secondsField("post_dial_delay", "Seconds until the callee rang", func(r *R) *time.Duration { return &r.PDD }),
		secondsField("duration", "Talk time in seconds", func(r *R) *time.Duration { return &r.Duration }),
		derivedNumber("calls", Integer, "Calls that the row stands for; more than 1 for a flood of rejected calls",
			func(r *R) int64 { return int64(max(r.Aggregate, 1)) }),
		derivedText("end_reason", Name, "Why the call ended", func(r *R) string { return r.Reason.String() }),
		numberField("sip_status", Integer, "Final SIP status", func(r *R) *uint16 { return &r.SIPStatus }),
		numberField("q850_cause", Integer, "Q.850 cause", func(r *R) *uint8 { return &r.Q850 }),
		textField("codec", Name, "Audio codec", func(r *R) *string { return &r.Codec }),
	}
}

func moneyColumns() []column[cdrs.CDR] {
	type R = cdrs.CDR
	return []column[R]{
		derivedText("billing_mode", Name, "How the call was billed; \"purged\" for the placeholder of a removed CDR",
			func(r *R) string { return r.Mode.String() }),
		textField("rate_table", Name, "The customer's rate table", func(r *R) *string { return &r.RateTable }),
		textField("prefix", Name, "Prefix of the customer's rate", func(r *R) *string { return &r.RatePrefix }),
		textField("destination", Name, "Destination name of the customer's rate", func(r *R) *string { return &r.Area }),
		secondsField("billed_duration", "Seconds that the customer pays for", func(r *R) *time.Duration { return &r.Billed }),
		textField("currency", Name, "Currency of charge, tax and revenue", func(r *R) *string { return &r.Currency }),
		numberField("charge", Decimal, "What the customer pays, before tax", func(r *R) *billing.Amount { return &r.Fee }),
		derivedNumber("tax", Decimal, "Tax on the charge", (*R).Tax),
		derivedNumber("revenue", Decimal, "What you earn from the direct customer, after commissions and before tax", (*R).Revenue),
		textField("cost_currency", Name, "Currency of cost", func(r *R) *string { return &r.CostCurrency }),
		numberField("cost", Decimal, "What you pay the carrier, before tax", func(r *R) *billing.Amount { return &r.Cost }),
	}
}

// cdrRemainder stores values that nearly repeat a column as differences, because compression does not work across
// columns.
func cdrRemainder(c *wire.Codec, r *cdrs.CDR, complete func() *cdrs.CDR) {
	if !c.Decoding() {
		r.Attempts, r.Owners = slices.Clone(r.Attempts), slices.Clone(r.Owners)
		r.Ringing, r.CostPrefix, r.CostArea, r.AreaName = 0, "", "", ""
		for i := range r.Attempts {
			r.Attempts[i].Caller, r.Attempts[i].Callee, r.Attempts[i].CallID, r.Attempts[i].PDD = "", "", "", 0
		}
		for i := range r.Owners {
			r.Owners[i].Since = 0
		}
	}
	r.Fields(c)
	r = complete()
	wireNear(c, &r.Ringing, r.Started.Add(r.PDD))
	wireSimilar(c, &r.CostPrefix, r.Callee)
	wireSimilar(c, &r.CostArea, r.Area)
	wireSimilar(c, &r.AreaName, r.Area)
	for i := range r.Attempts {
		a := &r.Attempts[i]
		wireSimilar(c, &a.Caller, r.SentCaller)
		wireSimilar(c, &a.Callee, r.SentCallee)
		wireSimilar(c, &a.CallID, r.SIPCallIDB)
		wireNear(c, &a.PDD, r.PDD)
	}
	for i := range r.Owners {
		wireNear(c, &r.Owners[i].Since, r.Started)
	}
}

// wireNear encodes or decodes a number that is zero or close to base.
func wireNear[N ~int64](c *wire.Codec, v *N, base N) {
	set, difference := *v != 0, int64(*v-base)
	if c.Bool(&set); !set {
		return
	}
	if c.Int(&difference); c.Decoding() {
		*v = base + N(difference)
	}
}

// wireSimilar encodes or decodes a text that begins like base.
func wireSimilar(c *wire.Codec, v *string, base string) {
	same := 0
	for same < min(len(*v), len(base)) && (*v)[same] == base[same] {
		same++
	}
	cut, suffix := uint64(len(base)-same), []byte((*v)[same:])
	c.Uint(&cut)
	if c.Bytes(&suffix, wire.MaxPayload); c.Decoding() {
		*v = base[:len(base)-int(min(cut, uint64(len(base))))] + string(suffix)
	}
}

// Transfers returns the format of the ledger's files. The serials matter only for writing.
func Transfers(serials core.Serials) *Format[ledger.Transfer] {
	type R = ledger.Transfer
	return &Format[R]{
		columns: []column[R]{
			derivedNumber("id", Serial, "Number of the transfer, as in the API", func(r *R) uint64 { return serials.Transfer(r.Seq) }),
			numberField("log_index", Serial, "Entry of the Raft log that wrote the row", func(r *R) *uint64 { return &r.Index }),
			numberField("booked_at", Timestamp, "When the transfer was booked", func(r *R) *core.Time { return &r.At }),
			derivedText("kind", Name, "Why the money moved", func(r *R) string { return r.Kind.String() }),
			textField("debit", Name, "Ledger account that pays", func(r *R) *string { return &r.Debit }),
			textField("credit", Name, "Ledger account that receives", func(r *R) *string { return &r.Credit }),
			numberField("amount", Decimal, "Amount of the transfer", func(r *R) *billing.Amount { return &r.Amount }),
			textField("currency", Name, "Currency of the amount", func(r *R) *string { return &r.Currency }),
			derivedNumber("cdr", Serial, "The id of the CDR that caused the transfer, or null", func(r *R) uint64 { return serials.CDR(r.CDR) }),
			textField("memo", Name, "Note on the transfer", func(r *R) *string { return &r.Memo }),
			textField("author", Name, "Who booked the transfer", func(r *R) *string { return &r.Actor }),
		},
		indexed:   []string{"debit", "credit"},
		seq:       func(r *R) *uint64 { return &r.Seq },
		remainder: func(c *wire.Codec, r *R, complete func() *R) { r.Fields(c); complete() },
	}
}

// Audit returns the format of the audit trail's files. The entries of the audit trail have no serials.
func Audit(core.Serials) *Format[access.Audited] {
	type R = access.Audited
	return &Format[R]{
		columns: []column[R]{
			derivedNumber("id", Serial, "Number of the change", func(r *R) uint64 { return r.Seq }),
			numberField("changed_at", Timestamp, "When the change was made", func(r *R) *core.Time { return &r.At }),
			textField("author", Name, "User, token or node that made the change", func(r *R) *string { return &r.By.Name }),
			textField("source_ip", Name, "Address that the request came from", func(r *R) *string { return &r.By.From }),
			derivedText("action", Name, "Kind of command", func(r *R) string { return r.Action.String() }),
			derivedText("object_type", Name, "Type of the changed object", func(r *R) string { return r.About.Kind.String() }),
			derivedText("object_id", Name, "Name of the changed object", func(r *R) string { return r.About.ID }),
			textField("reason", Name, "The reason that the author gave", func(r *R) *string { return &r.By.Reason }),
		},
		seq:       func(r *R) *uint64 { return &r.Seq },
		remainder: func(c *wire.Codec, r *R, complete func() *R) { r.Fields(c); complete() },
	}
}
