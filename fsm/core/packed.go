package core

import (
	"bytes"
	"fmt"

	"tandem/cluster/wire"
)

// Packed holds an immutable, rarely read record as encoded bytes. A nil value means no record.
//
// The encoding saves garbage collection time. Each ended call leaves two such records in memory for up to a minute. As
// structs, they would cause most of the garbage collector's work and would delay calls.
type Packed[T any, P pointerTo[T]] []byte

type pointerTo[T any] interface {
	*T
	Encodable
}

// Pack encodes record r. It overwrites the buffer of the scratch encoder.
func Pack[T any, P pointerTo[T]](scratch *wire.Codec, r P) Packed[T, P] {
	scratch.Reset(scratch.Buffer()[:0])
	return bytes.Clone(EncodeWith(scratch, r))
}

// Unpack returns a copy of the record.
func (p Packed[T, P]) Unpack() P {
	r := P(new(T))
	if err := Decode(p, r); err != nil {
		panic(fmt.Sprintf("fsm: a packed %T was encoded by this program: %v", r, err))
	}
	return r
}

// Read decodes a record from c, stores its encoded bytes in p and returns the record.
func (p *Packed[T, P]) Read(c *wire.Codec) P {
	r, rest := P(new(T)), c.Rest()
	r.Fields(c)
	*p = bytes.Clone(rest[:len(rest)-c.Len()])
	return r
}

// Optional encodes or decodes a packed record that may be absent, like [wire.Optional]. It returns the record if it
// has decoded one.
func (p *Packed[T, P]) Optional(c *wire.Codec) (decoded P) {
	present := *p != nil
	switch c.Bool(&present); {
	case !c.Decoding():
		c.Fixed(*p)
	case present:
		decoded = p.Read(c)
	default:
		*p = nil
	}
	return decoded
}
