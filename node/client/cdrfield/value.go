package cdrfield

import (
	"encoding/hex"
	"fmt"
	"time"

	"tandem/billing"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
)

// Kind says what a value measures. Each output derives the type and the unit of a column from it.
type Kind uint8

// The kinds of value.
const (
	Text     Kind = iota // text that rarely repeats
	Name                 // text with few different values
	Names                // like Name, but a list that is separated by commas
	Flag                 // 0 or 1
	Code                 // a whole number below 65,536
	Count                // any other whole number
	Serial               // the number of a CDR, transfer or log entry; 0 means none
	Amount               // a [billing.Amount]
	Duration             // a [time.Duration]
	Time                 // a [core.Time]; 0 means none
	Measure              // a decimal number in millionths, or [cdrs.Unmeasured]
	Price                // a [billing.Price]; only in the API and the CSV export
	Percent              // a [billing.Percent]; only in the API
	Object               // only in the API
	List                 // only in the API and the CSV export
)

// String returns the name of the kind in the manual.
func (k Kind) String() string {
	return [...]string{
		Text: "text", Name: "text", Names: "text", Flag: "flag", Code: "number", Count: "number", Serial: "number", Amount: "amount",
		Duration: "duration", Time: "time", Measure: "decimal, or empty if unknown", Price: "price", Percent: "percent", Object: "object", List: "list",
	}[k]
}

// Value reads a field from a stored CDR. It has either Text or Number. It has neither if package api computes the value.
type Value struct {
	Kind   Kind
	GoType string // the type in package client
	Text   func(*cdrs.CDR) string
	Number func(*cdrs.CDR, core.Serials) int64

	// One of the following is set if the value's Parquet column is the only place where the file holds the value. Other
	// columns repeat what the column "internal" holds. This is part of the file format, so no new field sets them.
	TextAt func(*cdrs.CDR) *string
	CallAt func(*cdrs.CDR) *core.CallID
	Add    func(*cdrs.CDR, int64) // adds to the number
}

func text(get func(*cdrs.CDR) string) Value { return Value{Kind: Text, GoType: "string", Text: get} }

func name(get func(*cdrs.CDR) string) Value { return text(get).as(Name) }

func flag(get func(*cdrs.CDR) bool) Value {
	return Value{Kind: Flag, GoType: "bool", Number: func(r *cdrs.CDR, _ core.Serials) int64 {
		if get(r) {
			return 1
		}
		return 0
	}}
}

type numeric interface {
	uint8 | uint16 | uint32 | uint64 | billing.Amount | time.Duration | core.Time
}

// number returns a value whose kind follows from its Go type.
func number[N numeric](get func(*cdrs.CDR) N) Value {
	v := Value{Kind: Count, GoType: fmt.Sprintf("%T", N(0)), Number: func(r *cdrs.CDR, _ core.Serials) int64 { return int64(get(r)) }}
	switch any(N(0)).(type) {
	case uint8, uint16:
		v.Kind = Code
	case billing.Amount:
		v.Kind = Amount
	case time.Duration:
		v.Kind, v.GoType = Duration, "Seconds"
	case core.Time:
		v.Kind, v.GoType = Time, "Time"
	}
	return v
}

// measure returns a figure that may be unknown. The function get returns it in units of 1/perOne.
func measure(perOne int64, get func(*cdrs.CDR) int64) Value {
	return Value{Kind: Measure, GoType: "*float64", Number: func(r *cdrs.CDR, _ core.Serials) int64 {
		if n := get(r); n != cdrs.Unmeasured {
			return n * (Million / perOne)
		}
		return cdrs.Unmeasured
	}}
}

// Million is the number of units in which a [Measure] counts 1.
const Million = 1_000_000

// serial returns the public number of a CDR or a transfer, which stays unique after a restore (RULES.md, rule 19).
func serial(public func(core.Serials, uint64) uint64, seq func(*cdrs.CDR) uint64) Value {
	return Value{Kind: Serial, GoType: "uint64", Number: func(r *cdrs.CDR, s core.Serials) int64 { return int64(public(s, seq(r))) }}
}

// computed returns a value that package api fills in, because it has a type of package client or depends on the state.
func computed(k Kind, goType string) Value { return Value{Kind: k, GoType: goType} }

// part returns a member of a computed object. The CSV export finds it by its name.
func part(k Kind) Value { return Value{Kind: k} }

// storedText, storedNumber and storedCall return values that the Parquet files hold only in their own columns.
func storedText(k Kind, at func(*cdrs.CDR) *string) Value {
	return Value{Kind: k, GoType: "string", TextAt: at, Text: func(r *cdrs.CDR) string { return *at(r) }}
}

func storedNumber[N numeric](at func(*cdrs.CDR) *N) Value {
	v := number(func(r *cdrs.CDR) N { return *at(r) })
	v.Add = func(r *cdrs.CDR, n int64) { *at(r) += N(n) }
	return v
}

func storedCall(at func(*cdrs.CDR) *core.CallID) Value {
	return Value{Kind: Text, GoType: "string", CallAt: at, Text: func(r *cdrs.CDR) string { return CallID(*at(r)) }}
}

func (v Value) as(k Kind) Value { v.Kind = k; return v }

// shownAs replaces the text that the outputs show for a stored text.
func (v Value) shownAs(get func(*cdrs.CDR) string) Value { v.Text = get; return v }

// CallID formats a call ID in hexadecimal. It returns "" for the zero ID.
func CallID(id core.CallID) string {
	if id == (core.CallID{}) {
		return ""
	}
	return hex.EncodeToString(id[:])
}

// IP formats an address without its port. It returns "" for the zero address.
func IP(a core.Addr) string {
	if a.IsZero() {
		return ""
	}
	var buffer [40]byte
	return string(core.AppendIP(buffer[:0], a.IP))
}
