package wire

import (
	"encoding/binary"
	"slices"
)

// sharing holds the values that a decoder has decoded, so that it need not allocate them again.
type sharing struct {
	values  map[string]any // the pointers that Shared has decoded, by their encoding; nil if they are not kept
	texts   [1024]string   // recent strings, by their checksum; a collision only costs an allocation
	longest int            // longer strings are not kept
}

// SharingDecoder returns a decoder for a long series of records, such as a snapshot. Pass each record to [Codec.Reset].
// Strings that recur and equal [Shared] values share their memory, even if they belong to different records.
func SharingDecoder() *Codec {
	return &Codec{decoding: true, sharing: &sharing{values: map[string]any{}, longest: MaxPayload}}
}

// longestName is the length up to which strings recur in commands. Those are the names of nodes, gateways and codecs.
const longestName = 64

// LastingDecoder returns a decoder for an endless series of records, such as the commands in the log. Pass each record
// to [Codec.Reset]. Short strings that recur share their memory, and the decoder's own memory does not grow.
func LastingDecoder() *Codec { return &Codec{decoding: true, sharing: &sharing{longest: longestName}} }

// CheckingDecoder is like [LastingDecoder], but decoded byte slices share memory with the input. It is for a caller that
// needs only the errors, and discards the records.
func CheckingDecoder() *Codec {
	c := LastingDecoder()
	c.borrows = true
	return c
}

// text converts b to a string. The receiver may be nil.
func (s *sharing) text(b []byte) string {
	if s == nil || len(b) > s.longest {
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
	if c.sharing != nil && c.sharing.values != nil && c.err == nil {
		c.sharing.values[string(encoded)] = *v
	}
}
