// Package segment writes and reads the Parquet files that hold sealed CDRs, transfers and audit entries.
//
// The fields that analysts use are plain columns. All other fields share one binary column, so a row is read back
// exactly as it was written, also after a field has been added. The package never decides which files exist, and does
// not check their hashes. [CDRs], [Transfers] and [Audit] return the formats.
package segment

import (
	"strings"
	"unicode/utf8"

	"github.com/parquet-go/parquet-go"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Type is the type of a column.
type Type uint8

// The types of columns.
const (
	Text      Type = iota // text that rarely repeats
	Name                  // text with few different values
	Names                 // like Name, but a list that is separated by commas
	Binary                // bytes
	Integer               // 64 bits
	Serial                // an Integer that is close to the value in the previous row; null instead of 0
	Decimal               // 18 digits, of which 6 are decimals
	Timestamp             // UTC in microseconds; null instead of 0
	Measure               // like Decimal, but null instead of a negative number
)

func (t Type) isText() bool { return t <= Binary }

func (t Type) nullable() bool { return t == Serial || t == Timestamp || t == Measure }

func (t Type) node() parquet.Node {
	switch t {
	case Text:
		return parquet.Encoded(parquet.String(), &parquet.DeltaLengthByteArray)
	case Name, Names:
		return parquet.Encoded(parquet.String(), &parquet.RLEDictionary)
	case Binary:
		return parquet.Encoded(parquet.Leaf(parquet.ByteArrayType), &parquet.DeltaLengthByteArray)
	case Integer:
		return parquet.Encoded(parquet.Int(64), &parquet.RLEDictionary)
	case Serial:
		return parquet.Optional(parquet.Encoded(parquet.Int(64), &parquet.DeltaBinaryPacked))
	case Decimal:
		return parquet.Decimal(6, 18, parquet.Int64Type)
	case Measure:
		return parquet.Optional(parquet.Decimal(6, 18, parquet.Int64Type))
	}
	return parquet.Optional(parquet.Encoded(parquet.Timestamp(parquet.Microsecond), &parquet.DeltaBinaryPacked))
}

// Column describes a column to its readers.
type Column struct {
	Name string
	Type Type
	Doc  string
}

// column converts between a field of T and a column. It has either the text functions or the number functions. A column
// that only repeats what other fields say has neither field nor add.
type column[T any] struct {
	Column
	text   func(*T) string
	field  func(*T) *string
	id     func(*T) *core.CallID // instead of field, for a call ID in hexadecimal
	number func(*T) int64
	add    func(*T, int64)
}

// remainderColumn is the name of the column that holds the fields that have no column of their own.
const remainderColumn = "internal"

// Format describes the files for rows of type T.
type Format[T any] struct {
	columns []column[T] // at most 64
	indexed []string    // the columns whose values are in the index
	seq     func(*T) *uint64
	// remainder encodes or decodes a row from which the columns have been taken. When decoding, it calls complete
	// to put the columns back. In both directions, complete returns the whole row.
	remainder func(c *wire.Codec, r *T, complete func() *T)
}

// Columns returns the columns that other programs can use.
func (f *Format[T]) Columns() (columns []Column) {
	for _, c := range f.columns {
		columns = append(columns, c.Column)
	}
	return columns
}

func textField[T any](name string, t Type, doc string, field func(*T) *string) column[T] {
	return column[T]{Column: Column{name, t, doc}, field: field, text: func(r *T) string { return *field(r) }}
}

func derivedText[T any](name string, t Type, doc string, text func(*T) string) column[T] {
	return column[T]{Column: Column{name, t, doc}, text: text}
}

func numberField[T any, N ~int64 | ~uint64 | ~uint16 | ~uint8](name string, t Type, doc string, field func(*T) *N) column[T] {
	return column[T]{
		Column: Column{name, t, doc},
		number: func(r *T) int64 { return int64(*field(r)) },
		add:    func(r *T, n int64) { *field(r) += N(n) },
	}
}

func derivedNumber[T any, N ~int64 | ~uint64](name string, t Type, doc string, number func(*T) N) column[T] {
	return column[T]{Column: Column{name, t, doc}, number: func(r *T) int64 { return int64(number(r)) }}
}

// validText returns s without invalid UTF-8, for which other programs would reject the whole file.
func validText(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return strings.ToValidUTF8(s, "\uFFFD")
}
