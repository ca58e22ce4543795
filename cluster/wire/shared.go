package wire

import (
	"encoding/binary"
	"slices"
)

// sharing holds the values that a [SharingDecoder] has decoded.
type sharing struct {
	values map[string]any // the pointers that Shared has decoded, by their encoding
	texts  [1024]string   // recent strings, by their checksum; a collision only costs an allocation
}

// SharingDecoder returns a decoder for a long series of records, such as a snapshot. Pass each record to [Codec.Reset].
// Strings that recur and equal [Shared] values share their memory, even if they belong to different records.
func SharingDecoder() *Codec {
	return &Codec{decoding: true, sharing: &sharing{values: map[string]any{}}}
}

// text converts b to a string. The receiver may be nil.
func (s *sharing) text(b []byte) string {
	if s == nil {
		return string(b)
	}
	recent := &s.texts[checksum(b)%uint32(len(s.texts))]
	if *recent != string(b) {
		*recent = string(b)
	}
	return *recent
}

// Shared encodes an immutable value that many records point to, preceded by its length in bytes. When encoding, *v must
// not be nil. A [SharingDecoder] decodes each distinct value only once.
func Shared[T any](c *Codec, v **T, each func(*Codec, *T)) {
	if !c.decoding {
		start := len(c.buf)
		each(c, *v)
		var length [binary.MaxVarintLen64]byte
		c.buf = slices.Insert(c.buf, start, binary.AppendUvarint(length[:0], uint64(len(c.buf)-start))...)
		return
	}
	n := c.length(0, MaxPayload)
	encoded, end := c.Rest()[:n], c.pos+n
	if c.sharing != nil {
		if known, ok := c.sharing.values[string(encoded)].(*T); ok {
			*v, c.pos = known, end
			return
		}
	}
	*v = new(T)
	if each(c, *v); c.pos != end {
		c.Fail("value does not have its announced length of %d bytes: %w", n, ErrMalformed)
	}
	if c.sharing != nil && c.err == nil {
		c.sharing.values[string(encoded)] = *v
	}
}
