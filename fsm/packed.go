package fsm

import (
	"bytes"
	"fmt"

	"tandem/cluster/wire"
)

// packed is a record that never changes and is seldom read, kept as its canonical bytes; nil is
// none. Each call leaves two behind for up to a minute. As structures they were most of what the
// garbage collector had to follow, while calls waited.
type packed[T any, P pointerTo[T]] []byte

type pointerTo[T any] interface {
	*T
	fielder
}

// pack packs a record with the help of an encoder, whose buffer it overwrites.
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

// read consumes a record, keeps its bytes and returns it.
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
