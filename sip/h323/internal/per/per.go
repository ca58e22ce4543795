// Package per implements the aligned variant of the Packed Encoding Rules of ASN.1 (ITU-T X.691), as far as H.323 needs
// them. It defines no H.323 messages. A user declares each ASN.1 type as a Go type and calls [Compile] once:
//
//	bool                   BOOLEAN
//	uint8, uint16, uint32  INTEGER, with the range of the Go type unless the tag gives a range
//	int64                  INTEGER without a range
//	[]byte, [N]byte        OCTET STRING or GeneralString
//	string                 IA5String or PrintableString
//	[]T                    SEQUENCE OF or SET OF
//	struct                 SEQUENCE, or CHOICE if the first field is a [Choice]
//	*T                     an OPTIONAL field, or an alternative of a CHOICE
//	[N]T                   N consecutive fields or alternatives of the type T
//
// The types of this package stand for the remaining ASN.1 types. A field's tag, such as `per:"1..256,optional"`, gives
// the range of an integer or the size of a string or list, and marks a slice as OPTIONAL. A second range applies to the
// elements of a list. The range 0..0 means unconstrained.
//
// The decoder accepts hostile input. Types cannot be recursive, so the declarations bound the depth of a value.
// [MaxCount] bounds the length of a list, and the memory for a value is proportional to the size of its encoding.
package per

import (
	"errors"
	"fmt"
	"reflect"
)

// Limits of the decoder.
const (
	// MaxCount is the largest number of elements in a list.
	MaxCount = 1024
	// MaxLength is the largest length of a string or an extension, in bytes. Longer values would need fragmentation
	// (X.691 section 11.9.3.8), which H.323 equipment does not use.
	MaxLength = 16383

	// A decoded value may occupy baseMemory bytes, plus memoryPerByte for each byte of its encoding.
	baseMemory, memoryPerByte = 4096, 128
)

// Choice is the first field of a struct that stands for a CHOICE. The decoder sets it to the index of the alternative,
// counted from 0, even if the alternative is an unknown extension. The encoder writes the first alternative that is not
// nil. If all are nil, it writes the alternative with this index as NULL.
type Choice int

// Ellipsis is the type of a blank field that stands for the extension marker. The fields after it are extension
// additions. An addition that is missing from an encoding keeps its zero value, and undeclared additions are skipped.
type Ellipsis struct{}

// Null is the type NULL.
type Null struct{}

// Skipped is the type of a blank field that stands for an extension addition which is never read or written.
type Skipped struct{}

// Raw is an optional extension addition that is kept in its encoded form.
type Raw []byte

// Rest stands for a type that is not declared. When the decoder reaches it, it keeps the values that it has read and
// ignores the remainder of the encoding, or of the enclosing extension. It cannot be encoded.
type Rest struct{}

// OID is an OBJECT IDENTIFIER in dotted form, such as "0.0.8.2250.0.4".
type OID string

// BMP is a BMPString. The Go value is in UTF-8, and the size counts UTF-16 code units.
type BMP string

// Digits is an IA5String with the alphabet "#*,0123456789".
type Digits string

// Bits is a BIT STRING. The first bit is the most significant bit of the first byte.
type Bits struct {
	Bytes  []byte
	Length int // in bits
}

// Codec encodes and decodes values of the type T. It is safe for concurrent use.
type Codec[T any] struct{ plan *plan }

// Compile returns the codec for T. It panics if T is recursive or is not declared as the package comment describes.
func Compile[T any]() Codec[T] {
	return Codec[T]{compiler{}.compile(reflect.TypeFor[T](), nil)}
}

// Encode returns the complete encoding of v. It returns an error that names the field if a value violates its
// constraints.
func (c Codec[T]) Encode(v *T) ([]byte, error) {
	w := writer{data: make([]byte, 0, 128)}
	if err := w.value(c.plan, reflect.ValueOf(v).Elem()); err != nil {
		return nil, err
	}
	if len(w.data) == 0 {
		return []byte{0}, nil // X.691 section 11.1.3
	}
	return w.data, nil
}

// Decode decodes one value and ignores any bytes after it. The byte slices in the value point into data. It returns an
// error that names the field if data is truncated, violates a constraint or exceeds a limit.
func (c Codec[T]) Decode(data []byte) (*T, error) {
	v := new(T)
	r := reader{data: data, memory: baseMemory + memoryPerByte*len(data)}
	if r.value(c.plan, reflect.ValueOf(v).Elem()); r.err != nil && r.err != errRest {
		return nil, r.err
	}
	return v, nil
}

var (
	errTruncated = errors.New("the encoding ends too early")
	errRange     = errors.New("the value or its size is out of range")
	errAlphabet  = errors.New("a character is not allowed")
	errOID       = errors.New("invalid object identifier")
	errTooLong   = fmt.Errorf("longer than %d bytes", MaxLength)
	errTooMany   = fmt.Errorf("more than %d elements", MaxCount)
	errMemory    = errors.New("the value needs too much memory for the size of its encoding")
	errChoice    = errors.New("no alternative is selected")
	errRest      = errors.New("the type is not declared")
)
