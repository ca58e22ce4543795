package per

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// kind is the ASN.1 type that a Go type stands for.
type kind uint8

const (
	null kind = iota
	skipped
	rest
	raw
	boolean
	ranged
	integer
	octets
	array
	bitString
	ia5
	bmp
	digits
	oid
	list
	sequence
	choice
)

// digitAlphabet holds the characters of Digits in the order of their codes.
const digitAlphabet = "#*,0123456789"

// plan says how the values of one type are encoded.
type plan struct {
	kind    kind
	bounds  bounds
	element *plan // of a list

	root, additions []field // of a sequence or a choice
	extensible      bool
}

// bounds is the range of an integer or of a size. The zero value means unconstrained.
type bounds struct{ low, high uint64 }

// field is a component of a sequence, or an alternative of a choice.
type field struct {
	*plan
	name     string
	index    int  // in the Go struct, or -1 if the field is blank
	position int  // in the Go array, or -1 if the field is not an array
	pointer  bool // the Go field is a pointer
	optional bool // the Go field is nil if the value is absent
}

// of returns the Go value of the field in the struct v. The result is invalid for a blank field.
func (f *field) of(v reflect.Value) reflect.Value {
	switch {
	case f.index < 0:
		return reflect.Value{}
	case f.position < 0:
		return v.Field(f.index)
	}
	return v.Field(f.index).Index(f.position)
}

// compiler holds the plans of the structs that it has seen. The plan is nil while its struct is being compiled.
type compiler map[reflect.Type]*plan

var namedKinds = map[reflect.Type]kind{
	reflect.TypeFor[Null](): null, reflect.TypeFor[Skipped](): skipped, reflect.TypeFor[Rest](): rest,
	reflect.TypeFor[OID](): oid, reflect.TypeFor[BMP](): bmp, reflect.TypeFor[Digits](): digits,
	reflect.TypeFor[Bits](): bitString, reflect.TypeFor[[]byte](): octets, reflect.TypeFor[string](): ia5,
	reflect.TypeFor[bool](): boolean, reflect.TypeFor[int64](): integer, reflect.TypeFor[Raw](): raw,
}

// compile returns the plan for t. The first of the ranges applies to t, and the others apply to its elements.
func (c compiler) compile(t reflect.Type, ranges []bounds) *plan {
	if t.Kind() == reflect.Struct {
		if _, named := namedKinds[t]; !named {
			return c.structure(t)
		}
	}
	p := &plan{}
	if len(ranges) > 0 {
		p.bounds, ranges = ranges[0], ranges[1:]
	}
	k, named := namedKinds[t]
	switch {
	case named:
		p.kind = k
	case t.Kind() == reflect.Uint8, t.Kind() == reflect.Uint16, t.Kind() == reflect.Uint32:
		p.kind = ranged
		if p.bounds.high == 0 {
			p.bounds.high = 1<<t.Bits() - 1
		}
		if p.bounds.high>>t.Bits() != 0 {
			panic(fmt.Sprintf("per: %v cannot hold %d", t, p.bounds.high))
		}
	case t.Kind() == reflect.Array && t.Elem().Kind() == reflect.Uint8:
		p.kind, p.bounds = array, bounds{uint64(t.Len()), uint64(t.Len())}
	case t.Kind() == reflect.Slice:
		p.kind, p.element = list, c.compile(t.Elem(), ranges)
	default:
		panic(fmt.Sprintf("per: %v stands for no ASN.1 type", t))
	}
	return p
}

// structure returns the plan for a sequence or a choice.
func (c compiler) structure(t reflect.Type) *plan {
	if p, seen := c[t]; seen {
		if p == nil {
			panic(fmt.Sprintf("per: %v is recursive", t))
		}
		return p
	}
	c[t] = nil
	p := &plan{kind: sequence}
	for i := range t.NumField() {
		switch f := t.Field(i); {
		case i == 0 && f.Type == reflect.TypeFor[Choice]():
			p.kind = choice
		case f.Type == reflect.TypeFor[Ellipsis]():
			p.extensible = true
		case p.extensible:
			p.additions = append(p.additions, c.fields(f)...)
		default:
			p.root = append(p.root, c.fields(f)...)
		}
	}
	if p.kind == choice {
		for _, f := range slices.Concat(p.root, p.additions) {
			if f.index >= 0 && !f.optional {
				panic(fmt.Sprintf("per: the alternative %s of %v must be a pointer", f.name, t))
			}
		}
	}
	c[t] = p
	return p
}

// fields returns the ASN.1 fields that one Go field stands for.
func (c compiler) fields(s reflect.StructField) []field {
	f, t, count := field{name: s.Name, index: s.Index[0], position: -1}, s.Type, 0
	if t.Kind() == reflect.Array && t.Elem().Kind() != reflect.Uint8 {
		t, count = t.Elem(), t.Len()
	}
	if t.Kind() == reflect.Pointer {
		t, f.pointer, f.optional = t.Elem(), true, true
	}
	var ranges []bounds
	for word := range strings.SplitSeq(s.Tag.Get("per"), ",") {
		var b bounds
		if word == "optional" && t.Kind() == reflect.Slice {
			f.optional = true
		} else if word != "" {
			if _, err := fmt.Sscanf(word, "%d..%d", &b.low, &b.high); err != nil {
				panic(fmt.Sprintf("per: invalid tag %q of the field %s", word, s.Name))
			}
			ranges = append(ranges, b)
		}
	}
	f.plan = c.compile(t, ranges)
	f.optional = f.optional || f.kind == raw
	if !s.IsExported() {
		if f.index = -1; f.kind > rest || f.optional {
			panic(fmt.Sprintf("per: the field of the type %v needs an exported name", s.Type))
		}
	}
	if count == 0 {
		return []field{f}
	}
	all := make([]field, count)
	for i := range all {
		f.position = i
		all[i] = f
	}
	return all
}
