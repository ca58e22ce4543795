// Package wire implements the binary encoding of log entries, commands, results and snapshot records.
//
// Each record has a single function that both encodes and decodes it:
//
//	func (t *TopUp) Fields(c *wire.Codec) {
//		wire.Text(c, &t.Account, maxAccount)
//		wire.Int(c, &t.Amount)
//		c.String(&t.Memo, maxMemo)
//	}
//
//	c := wire.Encoder(nil); t.Fields(c)        // c.Buffer() is the record
//	c := wire.Decoder(record); t.Fields(c)     // c.Finish() reports any decoding error
//
// The encoder and the decoder therefore cannot drift apart. The encoding is canonical: equal values give equal bytes on
// every replica. A decoder accepts only the bytes that an encoder writes (shortest integers, sorted maps, 0 or 1 for a
// bool, no trailing bytes). Decoded strings and slices never share memory with the input, which may be the log's own
// buffer.
//
// Frames put a version, a kind and a checksum around a record; see AppendFrame,
// ReadFrame and, for streams, Writer and Reader.
//
// The package never decides what a record means, and never does I/O beyond the
// io.Reader or io.Writer that it is given.
package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"
)

// Decoding errors. Each error of this package wraps one of these, and adds the position at which it was found.
var (
	// ErrTruncated means that the input ends in the middle of a value.
	ErrTruncated = errors.New("truncated")
	// ErrMalformed means that the input is not a valid encoding.
	ErrMalformed = errors.New("malformed")
	// ErrTooLong means that a string, list or frame exceeds its limit.
	ErrTooLong = errors.New("too long")
	// ErrChecksum means that a frame was damaged.
	ErrChecksum = errors.New("checksum mismatch")
	// ErrVersion means that a frame is intact, but has a version that this program does not know.
	ErrVersion = errors.New("unknown version")
)

// Codec is either an encoder, which appends to a buffer, or a decoder, which consumes a buffer.
//
// After the first error, all operations do nothing, so the functions that encode records need no error checks. The
// values decoded before an error must not be used.
//
// A Codec can be reused with Reset, and then allocates memory only for decoded values. An encoder never modifies the
// values that it is given, so several encoders may encode the same record concurrently.
type Codec struct {
	buf      []byte // the output of an encoder, or the whole input of a decoder
	pos      int    // decoding: bytes consumed
	decoding bool
	err      error
	onText   func(text string, limit int) string // see ReplaceTexts
	clips    bool                                // see ClippingEncoder
	borrows  bool                                // see CheckingDecoder
	clipped  error
	sharing  *sharing // see SharingDecoder
}

// Encoder returns a Codec that appends to buf, which may be nil.
func Encoder(buf []byte) *Codec { return &Codec{buf: buf} }

// ClippingEncoder is like [Encoder], but it cuts a text to the limit of its field instead of failing. It encodes the
// results of a committed command, which can no longer be rejected.
func ClippingEncoder(buf []byte) *Codec { return &Codec{buf: buf, clips: true} }

// Clipped returns an error that describes the last text that c has cut, or nil. Reset does not clear it.
func (c *Codec) Clipped() error { return c.clipped }

// Clip cuts a text to at most limit bytes, without splitting a UTF-8 character.
func Clip(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	end := limit
	for end > max(0, limit-utf8.UTFMax+1) && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end]
}

// Decoder returns a Codec that decodes b. It never writes to b. Decoded values share no memory with b, except those
// from [Codec.Borrow] and [Codec.Block].
func Decoder(b []byte) *Codec { return &Codec{buf: b, decoding: true} }

// EachText calls visit for every string in a record. The argument "fields" is the record's encoding function.
func EachText(fields func(*Codec), visit func(string)) {
	ReplaceTexts(fields, func(text string, _ int) string {
		visit(text)
		return text
	})
}

// ReplaceTexts encodes a record with each string replaced by the result of replace, which also gets the string's limit.
func ReplaceTexts(fields func(*Codec), replace func(text string, limit int) string) []byte {
	c := &Codec{onText: replace}
	fields(c)
	return c.buf
}

// Reset reuses the Codec with a new buffer. An encoder will append to b, and a decoder will consume b.
func (c *Codec) Reset(b []byte) { c.buf, c.pos, c.err = b, 0, nil }

// Decoding reports whether c is a decoder. It is useful if a record's layout depends on a value that the decoder must
// validate first.
func (c *Codec) Decoding() bool { return c.decoding }

// Buffer returns an encoder's buffer, which is its initial content followed by everything encoded since, or a decoder's
// whole input. It is valid until the next operation.
func (c *Codec) Buffer() []byte { return c.buf }

// Len returns the number of bytes in an encoder's buffer, or the number that a
// decoder has not consumed yet.
func (c *Codec) Len() int { return len(c.buf) - c.pos }

// Rest returns the input that a decoder has not consumed yet. The result shares memory with the input.
func (c *Codec) Rest() []byte { return c.buf[c.pos:] }

// Err returns the first error, or nil.
func (c *Codec) Err() error { return c.err }

// Finish returns the first error. For a decoder, unconsumed bytes are also an error, because each value has exactly one
// encoding.
func (c *Codec) Finish() error {
	if c.err == nil && c.decoding && c.pos < len(c.buf) {
		c.Fail("%d bytes left over: %w", c.Len(), ErrMalformed)
	}
	return c.err
}

// Fail records an error with the current byte position, unless there already is an error. Decoding functions use it for
// values that are well-formed but invalid, such as an unknown kind of command.
func (c *Codec) Fail(format string, args ...any) {
	if c.err != nil {
		return
	}
	at := c.pos
	if !c.decoding {
		at = len(c.buf)
	}
	c.err = fmt.Errorf("byte %d: %w", at, fmt.Errorf(format, args...))
}

// take consumes n bytes of the input, or fails and returns nil.
func (c *Codec) take(n int) []byte {
	if n > len(c.buf)-c.pos {
		c.Fail("%d bytes needed, %d left: %w", n, c.Len(), ErrTruncated)
		return nil
	}
	b := c.buf[c.pos : c.pos+n]
	c.pos += n
	return b
}

// U8 encodes one byte.
func (c *Codec) U8(v *uint8) {
	if c.err != nil {
		return
	}
	if !c.decoding {
		c.buf = append(c.buf, *v)
		return
	}
	if b := c.take(1); b != nil {
		*v = b[0]
	}
}

// Bool encodes false as 0 and true as 1.
func (c *Codec) Bool(v *bool) {
	var u uint8
	if *v && !c.decoding {
		u = 1
	}
	c.U8(&u)
	if u > 1 {
		c.Fail("bool is %d: %w", u, ErrMalformed)
	}
	if c.decoding && c.err == nil {
		*v = u == 1
	}
}

// Uint encodes an unsigned integer as a varint: 1 to 10 bytes with 7 bits each, lowest bits first. A decoder accepts
// only the shortest form.
func (c *Codec) Uint(v *uint64) {
	if small(c, v) || c.err != nil {
		return
	}
	if !c.decoding {
		c.buf = binary.AppendUvarint(c.buf, *v)
	} else if u, n, err := uvarint(c.buf[c.pos:]); err != nil {
		c.Fail("integer: %w", err)
	} else {
		c.pos += n
		*v = u
	}
}

// oneByte is the limit for one-byte encodings: every integer below it is encoded in a single byte.
const oneByte = 0x80

// uvarint reads the shortest form of an integer and returns its length.
func uvarint(b []byte) (u uint64, n int, err error) {
	u, n = binary.Uvarint(b)
	switch {
	case n == 0:
		return 0, 0, ErrTruncated
	case n < 0: // more than 64 bits
		return 0, 0, ErrMalformed
	case n > 1 && b[n-1] == 0: // a shorter form exists
		return 0, 0, ErrMalformed
	}
	return u, n, nil
}

// Int encodes a signed integer as Uint does, with the sign in the lowest bit
// (zig-zag), so that small negative numbers stay short.
func (c *Codec) Int(v *int64) {
	u := uint64(*v)<<1 ^ uint64(*v>>63)
	if !small(c, &u) {
		c.Uint(&u)
	}
	if c.decoding && c.err == nil {
		*v = int64(u>>1) ^ -int64(u&1)
	}
}

// U16 encodes a 16-bit integer like Uint. A decoder rejects larger values.
func (c *Codec) U16(v *uint16) {
	if small(c, v) {
		return
	}
	u := uint64(*v)
	c.ranged(&u, math.MaxUint16)
	if c.decoding {
		*v = uint16(u)
	}
}

// U32 encodes or decodes a uint32, in the same format as [Codec.Uint]. Decoding fails if the value does not fit in 32
// bits.
func (c *Codec) U32(v *uint32) {
	if small(c, v) {
		return
	}
	u := uint64(*v)
	c.ranged(&u, math.MaxUint32)
	if c.decoding {
		*v = uint32(u)
	}
}

// small encodes or decodes an integer if it takes only one byte, and reports whether it has done so. Most integers are
// that small, and the compiler inlines this function.
func small[T uint16 | uint32 | uint64](c *Codec, v *T) bool {
	switch {
	case c.err != nil:
		return false
	case !c.decoding && *v < oneByte:
		c.buf = append(c.buf, byte(*v))
	case c.decoding && c.pos < len(c.buf) && c.buf[c.pos] < oneByte:
		*v = T(c.buf[c.pos])
		c.pos++
	default:
		return false
	}
	return true
}

// ranged encodes or decodes an unsigned integer, and fails with ErrMalformed if it exceeds the limit.
func (c *Codec) ranged(u *uint64, limit uint64) {
	was := *u
	c.Uint(u)
	if *u > limit {
		c.Fail("integer %d above %d: %w", *u, limit, ErrMalformed)
		*u = was
	}
}

// String encodes a string of at most limit bytes, preceded by its length.
func (c *Codec) String(v *string, limit int) {
	if !c.decoding {
		c.appendString(*v, limit)
		return
	}
	n := c.length(0, limit)
	if c.err != nil {
		return
	}
	if text := c.take(n); *v != string(text) { // do not allocate if *v already holds this string
		*v = c.sharing.text(text)
	}
}

func (c *Codec) appendString(text string, limit int) {
	if c.onText != nil {
		text = c.onText(text, limit)
	}
	if n := len(text); c.err == nil && n < oneByte && n <= limit { // the common case
		c.buf = append(append(c.buf, byte(n)), text...)
		return
	}
	if c.clips && len(text) > limit {
		c.clipped = fmt.Errorf("text %.60q has %d bytes, above %d: %w", text, len(text), limit, ErrTooLong)
		text = Clip(text, limit)
	}
	if c.length(len(text), limit); c.err == nil {
		c.buf = append(c.buf, text...)
	}
}

// Bytes encodes or decodes a byte slice with a length prefix. A slice that is longer than the limit is an error. An
// empty slice is decoded as nil.
func (c *Codec) Bytes(v *[]byte, limit int) {
	n := c.length(len(*v), limit)
	if c.err != nil {
		return
	}
	switch {
	case !c.decoding:
		c.buf = append(c.buf, *v...)
	case c.borrows && n > 0:
		*v = slices.Clip(c.take(n))
	default:
		*v = append([]byte(nil), c.take(n)...)
	}
}

// Borrow is like [Codec.Bytes], but the decoded slice shares memory with the input. It is meant for a nested message
// that will be decoded next.
func (c *Codec) Borrow(v *[]byte, limit int) {
	if !c.decoding {
		c.Bytes(v, limit)
	} else if n := c.length(0, limit); c.err == nil {
		*v = slices.Clip(c.take(n))
	}
}

// Block returns the next n bytes of a decoder's input, or adds n zero bytes to an encoder's output and returns them. The
// caller must fill those bytes before it encodes anything else, but may read them later. Block does not copy the input.
// It returns nil after an error.
func (c *Codec) Block(n int) []byte {
	switch {
	case c.err != nil:
		return nil
	case c.decoding:
		return slices.Clip(c.take(n))
	}
	c.buf = append(c.buf, make([]byte, n)...)
	return slices.Clip(c.buf[len(c.buf)-n:])
}

// Fixed encodes the bytes of b without a length; decoding overwrites them. It
// is for identifiers and hashes: c.Fixed(id[:]).
func (c *Codec) Fixed(b []byte) {
	if c.err != nil {
		return
	}
	if !c.decoding {
		c.buf = append(c.buf, b...)
		return
	}
	copy(b, c.take(len(b)))
}

// length encodes or decodes the length n of a sequence, and returns the length. The sequence may have at most limit
// elements, each of at least one byte. A decoder rejects a length that exceeds the remaining input, before any memory
// is allocated.
func (c *Codec) length(n, limit int) int {
	u := uint64(n)
	c.Uint(&u)
	switch {
	case c.err != nil:
		return 0
	case u > uint64(limit):
		c.Fail("length %d above %d: %w", u, limit, ErrTooLong)
		return 0
	case c.decoding && u > uint64(c.Len()):
		c.Fail("length %d, %d bytes left: %w", u, c.Len(), ErrTruncated)
		return 0
	}
	return int(u)
}
