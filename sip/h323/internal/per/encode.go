package per

import (
	"fmt"
	"math/bits"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// writer encodes values. Each method is the counterpart of the reader's method with the same name.
type writer struct {
	data []byte
	free int // the number of unused bits in the last byte
}

func (w *writer) value(p *plan, v reflect.Value) error {
	switch p.kind {
	case rest:
		return errRest
	case raw:
		w.data = append(w.data, v.Bytes()...)
	case boolean:
		w.bit(v.Bool())
	case ranged:
		return w.ranged(p.bounds, v.Uint())
	case integer:
		w.integer(v.Int())
	case octets, array:
		return w.units(p.bounds, 8, v.Bytes(), v.Len())
	case bitString:
		b := v.Interface().(Bits)
		return w.units(p.bounds, 1, b.Bytes, b.Length)
	case ia5:
		if strings.ContainsFunc(v.String(), func(c rune) bool { return c > 127 }) {
			return errAlphabet
		}
		return w.units(p.bounds, 8, []byte(v.String()), v.Len())
	case bmp:
		return w.bmp(p.bounds, v.String())
	case digits:
		return w.digits(p.bounds, v.String())
	case oid:
		return w.oid(v.String())
	case list:
		return w.list(p, v)
	case sequence:
		return w.sequence(p, v)
	case choice:
		return w.choice(p, v)
	}
	return nil
}

// present reports whether the struct v has a value for the field.
func (f *field) present(v reflect.Value) bool {
	return f.index >= 0 && !(f.optional && f.of(v).IsNil())
}

func (w *writer) sequence(p *plan, v reflect.Value) error {
	extended := slices.ContainsFunc(p.additions, func(f field) bool { return f.present(v) })
	if p.extensible {
		w.bit(extended)
	}
	for i := range p.root {
		if f := &p.root[i]; f.optional {
			w.bit(f.present(v))
		}
	}
	for i := range p.root {
		if f := &p.root[i]; !f.optional || f.present(v) {
			if err := w.field(f, v); err != nil {
				return err
			}
		}
	}
	if !extended {
		return nil
	}
	w.bits(uint64(len(p.additions)-1), 7)
	for i := range p.additions {
		w.bit(p.additions[i].present(v))
	}
	for i := range p.additions {
		if f := &p.additions[i]; f.present(v) {
			if err := w.addition(f, v); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *writer) choice(p *plan, v reflect.Value) error {
	i, f := p.selected(v)
	if i < 0 || i >= len(p.root) && (!p.extensible || i >= len(p.root)+64) {
		return errChoice
	}
	if p.extensible {
		w.bit(i >= len(p.root))
	}
	if i >= len(p.root) {
		w.bits(uint64(i-len(p.root)), 7)
		return w.addition(f, v)
	}
	if err := w.ranged(bounds{0, uint64(len(p.root) - 1)}, uint64(i)); err != nil {
		return err
	}
	return w.field(f, v)
}

// selected returns the alternative that the choice v holds, and its index. The index is -1 if v holds none.
func (p *plan) selected(v reflect.Value) (int, *field) {
	i, index := 0, int(v.Field(0).Int())
	for _, fields := range [][]field{p.root, p.additions} {
		for j := range fields {
			f := &fields[j]
			if f.present(v) {
				return i, f
			}
			if i == index && f.kind != null {
				index = -1
			}
			i++
		}
	}
	return index, &field{plan: &plan{kind: null}, index: -1}
}

func (w *writer) addition(f *field, v reflect.Value) error {
	w.free = 0
	w.data = append(w.data, 0) // makes room for a short length
	start := len(w.data)
	if err := w.field(f, v); err != nil {
		return err
	}
	if len(w.data) == start {
		w.data = append(w.data, 0)
	}
	w.free = 0
	switch n := len(w.data) - start; {
	case n > MaxLength:
		return fmt.Errorf("%s: %w", f.name, errTooLong)
	case n > 127:
		w.data[start-1] = 0x80 | byte(n>>8)
		w.data = slices.Insert(w.data, start, byte(n))
	default:
		w.data[start-1] = byte(n)
	}
	return nil
}

func (w *writer) field(f *field, v reflect.Value) error {
	if v = f.of(v); f.pointer {
		v = v.Elem()
	}
	if err := w.value(f.plan, v); err != nil {
		return fmt.Errorf("%s: %w", f.name, err)
	}
	return nil
}

func (w *writer) list(p *plan, v reflect.Value) error {
	if v.Len() > MaxCount {
		return errTooMany
	}
	err := w.size(p.bounds, v.Len())
	for i := 0; i < v.Len() && err == nil; i++ {
		err = w.value(p.element, v.Index(i))
	}
	return err
}

func (w *writer) bmp(b bounds, text string) error {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = append(data, byte(unit>>8), byte(unit))
	}
	return w.units(b, 16, data, len(data)/2)
}

func (w *writer) digits(b bounds, text string) error {
	data := make([]byte, (len(text)+1)/2)
	for i := range len(text) {
		code := strings.IndexByte(digitAlphabet, text[i])
		if code < 0 {
			return errAlphabet
		}
		data[i/2] |= byte(code) << (4 - i%2*4)
	}
	return w.units(b, 4, data, len(text))
}

func (w *writer) oid(text string) error {
	data, first, count := make([]byte, 0, 16), uint64(0), 0
	for word := range strings.SplitSeq(text, ".") {
		arc, err := strconv.ParseUint(word, 10, 63)
		if count++; err != nil || count == 1 && arc > 2 || count == 2 && first < 2 && arc > 39 {
			return errOID
		}
		if count == 1 {
			first = arc
			continue
		}
		if count == 2 {
			arc += 40 * first
		}
		for shift := (bits.Len64(arc|1) - 1) / 7 * 7; shift > 0; shift -= 7 {
			data = append(data, 0x80|byte(arc>>shift))
		}
		data = append(data, byte(arc&127))
	}
	if count < 2 {
		return errOID
	}
	return w.units(bounds{}, 8, data, len(data))
}

func (w *writer) integer(v int64) {
	n := bits.Len64(uint64(v^v>>63))/8 + 1
	w.free = 0
	w.bits(uint64(n), 8)
	w.bits(uint64(v), 8*n)
}

// units writes the first n units of data.
func (w *writer) units(b bounds, width int, data []byte, n int) error {
	if n < 0 || n*width > 8*len(data) {
		return errRange
	}
	if err := w.size(b, n); err != nil {
		return err
	}
	n *= width
	if !b.short(width) {
		w.data, w.free = append(w.data, data[:n/8]...), 0
		data, n = data[n/8:], n%8
	}
	for ; n > 0; data, n = data[1:], n-8 {
		step := min(n, 8)
		w.bits(uint64(data[0]>>(8-step)), step)
	}
	return nil
}

func (w *writer) size(b bounds, n int) error {
	switch {
	case b.high != 0:
		return w.ranged(b, uint64(n))
	case n > MaxLength:
		return errTooLong
	case n > 127:
		w.data = append(w.data, 0x80|byte(n>>8))
	}
	w.data, w.free = append(w.data, byte(n)), 0
	return nil
}

func (w *writer) ranged(b bounds, v uint64) error {
	if v < b.low || v > b.high {
		return errRange
	}
	v -= b.low
	span := b.high - b.low
	width := bits.Len64(span)
	switch {
	case span > 65535:
		n := (bits.Len64(v|1) + 7) / 8
		w.bits(uint64(n-1), bits.Len(uint((width+7)/8-1)))
		width, w.free = 8*n, 0
	case span >= 255:
		width, w.free = (width+7)&^7, 0
	}
	w.bits(v, width)
	return nil
}

// bits writes the n least significant bits of v.
func (w *writer) bits(v uint64, n int) {
	for n > 0 {
		if w.free == 0 {
			w.data, w.free = append(w.data, 0), 8
		}
		step := min(n, w.free)
		n, w.free = n-step, w.free-step
		w.data[len(w.data)-1] |= byte(v >> n & (1<<step - 1) << w.free)
	}
}

func (w *writer) bit(set bool) {
	if set {
		w.bits(1, 1)
	} else {
		w.bits(0, 1)
	}
}
