package target

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/client/cdrfield"
	"tandem/node/office/tabular"
)

// Record is a CDR that is sent to another system. Package cdrfield describes its columns.
type Record struct {
	*cdrs.CDR
	Serials core.Serials // gives the public numbers of CDRs
	Failed  bool         // the call ended because of a fault
	// ForCustomer leaves empty the columns that the call's customer must not see. Only targets that write columns honour it.
	ForCustomer bool
}

// id returns the number that the CDR has in the API, which stays unique even after a restore (RULES.md, rule 19).
func (r *Record) id() uint64 { return r.Serials.CDR(r.Seq) }

// firstID returns the ID of the call's original CDR, which is the same for all its amendments.
func (r *Record) firstID() uint64 { return r.Serials.CDR(cmp.Or(r.Amends, r.Seq)) }

// traceID returns an ID of 32 hexadecimal digits: the call ID or, for a rejected request that never became a call, the
// CDR's ID.
func (r *Record) traceID() string {
	return cmp.Or(cdrfield.CallID(r.Call), fmt.Sprintf("%032x", r.id()))
}

// optional is a time whose zero value is written as null.
type optional core.Time

// measure is a value of the kind [cdrfield.Measure]. It is written as null if it is unknown.
type measure int64

func (m measure) String() string {
	return strconv.FormatFloat(float64(m)/cdrfield.Million, 'f', -1, 64)
}

// MarshalJSON implements [json.Marshaler].
func (m measure) MarshalJSON() ([]byte, error) {
	if isNull(m) {
		return []byte("null"), nil
	}
	return []byte(m.String()), nil
}

// columns are the columns in database tables, CSV and JSON.
var columns = cdrfield.Columns(cdrfield.Sinks)

// value returns the record's value in a column. The Go type of the value determines the column's type in each format.
func (r *Record) value(c *cdrfield.Column) any {
	sight := cdrfield.Shown
	if r.ForCustomer {
		sight = c.Field.ForCustomer(r.Withheld, r.DID != "")
	}
	var n int64
	switch {
	case sight == cdrfield.Anonymised:
		return cdrfield.Anonymous
	case sight == cdrfield.Hidden && c.Text != nil:
		return ""
	case r.ForCustomer && c.Field.Name == "callee":
		return strings.TrimPrefix(c.Text(r.CDR), r.Steering)
	case c.Text != nil:
		return c.Text(r.CDR)
	case sight == cdrfield.Shown:
		n = c.Number(r.CDR, r.Serials)
	}
	switch c.Kind {
	case cdrfield.Flag:
		return n != 0
	case cdrfield.Code:
		return uint16(n)
	case cdrfield.Amount:
		return billing.Amount(n)
	case cdrfield.Measure:
		if sight != cdrfield.Shown {
			n = cdrs.Unmeasured
		}
		return measure(n)
	case cdrfield.Duration:
		if inMilliseconds(c) {
			return time.Duration(n).Milliseconds()
		}
		return client.Seconds(n)
	case cdrfield.Time:
		if c.Field.NotNull {
			return core.Time(n)
		}
		return optional(n)
	}
	return uint64(n)
}

// inMilliseconds reports whether a duration is one of version 0.1.0, whose names state the unit. Any other duration has
// the same name as in the API, so it is in seconds too.
func inMilliseconds(c *cdrfield.Column) bool { return strings.HasSuffix(c.Name, "_ms") }

const timeLayout = "2006-01-02T15:04:05.000Z"

func columnNames() string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = c.Name
	}
	return strings.Join(names, ",")
}

// MarshalJSON encodes the columns as one flat object. Amounts of money are strings, as in the API.
func (r *Record) MarshalJSON() ([]byte, error) {
	b := []byte{'{'}
	for _, c := range columns {
		v := r.value(c)
		switch v.(type) {
		case string, billing.Amount, core.Time, optional:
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
		b = fmt.Appendf(b, `"%s":%s,`, c.Name, value)
	}
	b[len(b)-1] = '}'
	return b, nil
}

func isNull(v any) bool {
	return v == optional(0) || v == measure(cdrs.Unmeasured)
}

// text formats the value of a column, using layout for times. It returns "" for null.
func text(v any, layout string) string {
	if isNull(v) {
		return ""
	}
	switch v := v.(type) {
	case string:
		return tabular.Clean(v) // a row that a database rejects would block all later rows
	case core.Time:
		return v.Std().Format(layout)
	case optional:
		return core.Time(v).Std().Format(layout)
	case client.Seconds:
		seconds, _ := v.MarshalJSON() // cannot fail
		return string(seconds)
	case bool:
		if v {
			return "1"
		}
		return "0"
	}
	return fmt.Sprint(v)
}
