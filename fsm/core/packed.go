package core

import (
	"bytes"
	"fmt"

	"tandem/cluster/wire"
)

// Packed holds the canonical encoding of an immutable record that is rarely read. A nil value means no record. Each
// ended call leaves two such records for up to a minute. If they were stored as structs, they would cause most of the
// garbage collector's work, which would delay calls.
type Packed[T any, P pointerTo[T]] []byte

type pointerTo[T any] interface {
	*T
	Encodable
}

// Pack encodes record r. It overwrites the buffer of the scratch encoder.
func Pack[T any, P pointerTo[T]](scratch *wire.Codec, r P) Packed[T, P] {
	scratch.Reset(scratch.Buffer()[:0])
	if r.Fields(scratch); scratch.Err() != nil {
		panic(fmt.Sprintf("fsm: encode %T: %v", r, scratch.Err()))
	}
	return bytes.Clone(scratch.Buffer())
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

// Optional is [wire.Optional] for a packed record.
func (p *Packed[T, P]) Optional(c *wire.Codec) {
	present := *p != nil
	switch c.Bool(&present); {
	case !c.Decoding():
		c.Fixed(*p)
	case present:
		p.Read(c)
	default:
		*p = nil
	}
}
