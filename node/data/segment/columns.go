package segment

import (
	"slices"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/access"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/client/cdrfield"
)

// CDRs returns the format of CDR files. The serials give the public numbers of the rows, and matter only for writing.
func CDRs(serials core.Serials) *Format[cdrs.CDR] {
	type R = cdrs.CDR
	described := cdrfield.Columns(cdrfield.Parquet)
	columns := make([]column[R], len(described))
	for i, d := range described {
		columns[i] = cdrColumn(d, serials)
	}
	return &Format[R]{
		columns: columns,
		indexed: []string{
			"call_id", "inbound_call_id", "outbound_call_id", "caller", "callee", "customer", "resellers", "carrier",
			"mapping_gateway", "routing_gateway",
		},
		seq: func(r *R) *uint64 { return &r.Seq }, remainder: cdrRemainder,
	}
}

// cdrTypes has the type of the column for each kind of field that the files can hold.
var cdrTypes = map[cdrfield.Kind]Type{
	cdrfield.Text: Text, cdrfield.Name: Name, cdrfield.Names: Names, cdrfield.Flag: Integer, cdrfield.Code: Integer, cdrfield.Count: Integer,
	cdrfield.Serial: Serial, cdrfield.Amount: Decimal, cdrfield.Duration: Decimal, cdrfield.Time: Timestamp,
	cdrfield.Measure: Measure,
}

func cdrColumn(d *cdrfield.Column, serials core.Serials) column[cdrs.CDR] {
	c := column[cdrs.CDR]{Column: Column{d.Name, cdrTypes[d.Kind], d.Meaning("seconds")}, text: d.Text, field: d.TextAt, id: d.CallAt, add: d.Add}
	switch {
	case d.Kind == cdrfield.Duration: // the six decimals of the seconds are microseconds
		c.number = func(r *cdrs.CDR) int64 { return time.Duration(d.Number(r, serials)).Microseconds() }
		if d.Add != nil {
			c.add = func(r *cdrs.CDR, n int64) { d.Add(r, n*int64(time.Microsecond)) }
		}
	case d.Number != nil:
		c.number = func(r *cdrs.CDR) int64 { return d.Number(r, serials) }
	}
	return c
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
