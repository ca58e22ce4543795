package per

import (
	"fmt"
	"math/bits"
	"reflect"
	"strconv"
	"unicode/utf16"
)

// reader decodes values. After the first error, all reads return zero.
type reader struct {
	data   []byte
	at     int // the number of bits that have been read
	memory int // the number of bytes that may still be allocated
	err    error
}

// value decodes a value into v.
func (r *reader) value(p *plan, v reflect.Value) {
	switch p.kind {
	case rest:
		r.fail(errRest)
	case raw:
		v.SetBytes(r.data)
	case boolean:
		v.SetBool(r.bit())
	case ranged:
		v.SetUint(r.ranged(p.bounds))
	case integer:
		v.SetInt(r.integer())
	case octets:
		v.SetBytes(r.units(p.bounds, 8).Bytes)
	case array:
		copy(v.Bytes(), r.units(p.bounds, 8).Bytes)
	case bitString:
		v.Set(reflect.ValueOf(r.units(p.bounds, 1)))
	case ia5:
		v.SetString(r.ia5(p.bounds))
	case bmp:
		v.SetString(r.bmp(p.bounds))
	case digits:
		v.SetString(r.digits(p.bounds))
	case oid:
		v.SetString(r.oid())
	case list:
		r.list(p, v)
	case sequence:
		r.sequence(p, v)
	case choice:
		r.choice(p, v)
	}
}

// sequence follows X.691 section 19.
func (r *reader) sequence(p *plan, v reflect.Value) {
	extended := p.extensible && r.bit()
	bitmap := r.at
	for i := range p.root {
		if p.root[i].optional {
			r.bit()
		}
	}
	for i := 0; i < len(p.root) && r.err == nil; i++ {
		f := &p.root[i]
		if f.optional {
			if bitmap++; !r.bitAt(bitmap - 1) {
				continue
			}
		}
		r.field(f, v)
	}
	if !extended {
		return
	}
	count := 0
	if r.bit() {
		count = r.length()
	} else {
		count = int(r.bits(6)) + 1
	}
	bitmap = r.at
	r.skip(count)
	for i := 0; i < count && r.err == nil; i++ {
		if r.bitAt(bitmap + i) {
			r.addition(p, i, v)
		}
	}
}

// choice follows X.691 section 23.
func (r *reader) choice(p *plan, v reflect.Value) {
	if !p.extensible || !r.bit() {
		i := r.ranged(bounds{0, uint64(len(p.root) - 1)})
		v.Field(0).SetInt(int64(i))
		r.field(&p.root[i], v)
		return
	}
	if r.bit() { // no type of H.323 comes close to 64 additional alternatives
		r.fail(errRange)
	}
	i := int(r.bits(6))
	v.Field(0).SetInt(int64(len(p.root) + i))
	r.addition(p, i, v)
}

// addition decodes the extension addition i of v, which is wrapped in a length (X.691 section 11.2).
func (r *reader) addition(p *plan, i int, v reflect.Value) {
	content := r.take(8 * r.length())
	if r.err != nil || i >= len(p.additions) {
		return
	}
	data, at := r.data, r.at
	r.data, r.at = content, 0
	if r.field(&p.additions[i], v); r.err == errRest {
		r.err = nil
	}
	r.data, r.at = data, at
}

// field decodes the field f of the struct v.
func (r *reader) field(f *field, v reflect.Value) {
	if r.err != nil {
		return
	}
	v = f.of(v)
	if f.pointer {
		t := v.Type().Elem()
		if !r.allocate(int(t.Size())) {
			return
		}
		v.Set(reflect.New(t))
		v = v.Elem()
	}
	if r.value(f.plan, v); r.err != nil && r.err != errRest {
		r.err = fmt.Errorf("%s: %w", f.name, r.err)
	}
}

// list follows X.691 section 20.
func (r *reader) list(p *plan, v reflect.Value) {
	n := r.size(p.bounds)
	if n > MaxCount {
		r.fail(errTooMany)
	}
	if !r.allocate(n * int(v.Type().Elem().Size())) {
		return
	}
	v.Set(reflect.MakeSlice(v.Type(), n, n))
	for i := 0; i < n && r.err == nil; i++ {
		r.value(p.element, v.Index(i))
	}
}

func (r *reader) ia5(b bounds) string {
	text := r.units(b, 8).Bytes
	for _, c := range text {
		if c > 127 {
			r.fail(errAlphabet)
		}
	}
	return string(text)
}

func (r *reader) bmp(b bounds) string {
	data := r.units(b, 16).Bytes
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = uint16(data[2*i])<<8 | uint16(data[2*i+1])
	}
	return string(utf16.Decode(units))
}

func (r *reader) digits(b bounds) string {
	codes := r.units(b, 4)
	text := make([]byte, codes.Length/4)
	for i := range text {
		code := int(codes.Bytes[i/2] >> (4 - i%2*4) & 15)
		if code >= len(digitAlphabet) {
			r.fail(errAlphabet)
			return ""
		}
		text[i] = digitAlphabet[code]
	}
	return string(text)
}

// oid follows X.691 section 24 and X.690 section 8.19. An empty identifier is invalid, but some equipment sends it in
// tokens, so it is decoded as the empty string.
func (r *reader) oid() string {
	data := r.take(8 * r.length())
	text, arc := make([]byte, 0, 32), uint64(0)
	for i, c := range data {
		if arc>>56 != 0 || c > 127 && i == len(data)-1 {
			r.fail(errOID)
			return ""
		}
		if arc = arc<<7 | uint64(c&127); c > 127 {
			continue
		}
		if len(text) == 0 {
			first := min(arc/40, 2)
			text, arc = append(text, '0'+byte(first)), arc-40*first
		}
		text, arc = strconv.AppendUint(append(text, '.'), arc, 10), 0
	}
	return string(text)
}

// integer reads an integer without a range (X.691 section 11.8).
func (r *reader) integer() int64 {
	n := r.length()
	if n < 1 || n > 8 {
		r.fail(errRange)
		return 0
	}
	return int64(r.bits(8*n)<<(64-8*n)) >> (64 - 8*n)
}

// units reads a string whose units have the given width in bits (X.691 sections 16, 17 and 30.5).
func (r *reader) units(b bounds, width int) Bits {
	n := r.size(b) * width
	if !b.short(width) {
		data := r.take(n)
		if r.err != nil {
			return Bits{}
		}
		return Bits{data, n}
	}
	v := r.bits(n) << (16 - n)
	return Bits{[]byte{byte(v >> 8), byte(v)}[:(n+7)/8], n}
}

// short reports whether a string has a fixed size of at most 16 bits. Such a string is not aligned.
func (b bounds) short(width int) bool {
	return b.high != 0 && b.low == b.high && int(b.high)*width <= 16
}

// size reads the size of a string or a list.
func (r *reader) size(b bounds) int {
	if b.high == 0 {
		return r.length()
	}
	return int(r.ranged(b))
}

// length reads a length without an upper bound (X.691 section 11.9.3.5).
func (r *reader) length() int {
	r.align()
	n := r.bits(8)
	switch n >> 6 {
	case 2:
		return int(n&63<<8 | r.bits(8))
	case 3:
		r.fail(errTooLong)
		return 0
	}
	return int(n)
}

// ranged reads an integer with a range (X.691 section 11.5.7).
func (r *reader) ranged(b bounds) uint64 {
	span := b.high - b.low
	width := bits.Len64(span)
	switch {
	case span > 65535:
		width = 8 * (1 + int(r.ranged(bounds{0, uint64(width+7)/8 - 1})))
		r.align()
	case span >= 255:
		width = (width + 7) &^ 7
		r.align()
	}
	v := r.bits(width)
	if v > span {
		r.fail(errRange)
		return b.low
	}
	return b.low + v
}

// take aligns the reader and returns the bytes that hold the next n bits.
func (r *reader) take(n int) []byte {
	r.align()
	from := r.at / 8
	if !r.skip(n) {
		return nil
	}
	to := (r.at + 7) / 8
	return r.data[from:to:to]
}

// bits reads up to 64 bits.
func (r *reader) bits(n int) (v uint64) {
	at := r.at
	if !r.skip(n) {
		return 0
	}
	for n > 0 {
		left := 8 - at%8
		step := min(n, left)
		v = v<<step | uint64(r.data[at/8])>>(left-step)&(1<<step-1)
		at, n = at+step, n-step
	}
	return v
}

func (r *reader) bit() bool { return r.skip(1) && r.bitAt(r.at-1) }

func (r *reader) bitAt(at int) bool { return r.data[at/8]<<(at%8)&0x80 != 0 }

func (r *reader) align() { r.at = (r.at + 7) &^ 7 }

// skip advances by n bits, and reports whether they exist.
func (r *reader) skip(n int) bool {
	if r.at+n > 8*len(r.data) {
		r.fail(errTruncated)
	}
	if r.err != nil {
		return false
	}
	r.at += n
	return true
}

// allocate reports whether n more bytes may be allocated.
func (r *reader) allocate(n int) bool {
	if r.memory -= n; r.memory < 0 {
		r.fail(errMemory)
	}
	return r.err == nil
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}
