package fsm

import (
	"bytes"
	"fmt"

	"tandem/cluster/wire"
)

// packed holds the canonical encoding of an immutable record that is rarely read. A nil value means no record. Each
// ended call leaves two such records for up to a minute. Stored as structs, they would make up most of the garbage
// collector's work, which delays calls.
type packed[T any, P pointerTo[T]] []byte

type pointerTo[T any] interface {
	*T
	fielder
}

// pack encodes record r. It overwrites the buffer of the scratch encoder.
func pack[T any, P pointerTo[T]](scratch *wire.Codec, r P) packed[T, P] {
	scratch.Reset(scratch.Buffer()[:0])
	if r.fields(scratch); scratch.Err() != nil {
		panic(fmt.Sprintf("fsm: encode %T: %v", r, scratch.Err()))
	}
	return bytes.Clone(scratch.Buffer())
}

// unpack returns a copy of the record.
func (p packed[T, P]) unpack() P {
	r := P(new(T))
	if err := decode(p, r); err != nil {
		panic(fmt.Sprintf("fsm: a packed %T was encoded by this program: %v", r, err))
	}
	return r
}

// read decodes a record from c, stores its encoded bytes in p and returns the record.
func (p *packed[T, P]) read(c *wire.Codec) P {
	r, rest := P(new(T)), c.Rest()
	r.fields(c)
	*p = bytes.Clone(rest[:len(rest)-c.Len()])
	return r
}

// optional is [wire.Optional] for a packed record.
func (p *packed[T, P]) optional(c *wire.Codec) {
	present := *p != nil
	switch c.Bool(&present); {
	case !c.Decoding():
		c.Fixed(*p)
	case present:
		p.read(c)
	default:
		*p = nil
	}
}
