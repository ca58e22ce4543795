package calls

import (
	"bytes"
	"slices"

	"tandem/cluster/wire"
)

// packedCall holds the record of an ended call as encoded bytes, like [core.Packed]. The INVITE and the dialogs are
// most of the record and are never modified, so it shares them with the live call instead of copying them.
type packedCall struct {
	fields                          []byte // all other fields
	leading                         int    // how many of those bytes precede the signalling in the record's encoding
	invite, offer, dialogA, dialogB []byte
}

// pack encodes a call. It overwrites the buffer of the scratch encoder.
func pack(scratch *wire.Codec, c *Call) packedCall {
	scratch.Reset(scratch.Buffer()[:0])
	c.leadingFields(scratch)
	leading := scratch.Len()
	if c.trailingFields(scratch); scratch.Err() != nil {
		panic("fsm: encode an ended call: " + scratch.Err().Error())
	}
	return packedCall{bytes.Clone(scratch.Buffer()), leading, c.Invite, c.Offer, c.DialogA, c.DialogB}
}

// unpack returns a copy of the call.
func (p *packedCall) unpack() *Call {
	c, d := &Call{Invite: p.invite, Offer: p.offer, DialogA: p.dialogA, DialogB: p.dialogB}, wire.Decoder(p.fields)
	c.leadingFields(d)
	if c.trailingFields(d); d.Finish() != nil {
		panic("fsm: a packed call was encoded by this program: " + d.Err().Error())
	}
	return c
}

// write encodes the call as [Call.Fields] does.
func (p *packedCall) write(e *wire.Codec) {
	e.Fixed(p.fields[:p.leading])
	wireSignalling(e, &p.invite, &p.offer, &p.dialogA, &p.dialogB)
	e.Fixed(p.fields[p.leading:])
}

// read decodes the output of [Call.Fields] into p, and also returns the call.
func (p *packedCall) read(d *wire.Codec) *Call {
	c := new(Call)
	consumed := func(fields func(*wire.Codec)) []byte {
		rest := d.Rest()
		fields(d)
		return rest[:len(rest)-d.Len()]
	}
	leading := consumed(c.leadingFields)
	wireSignalling(d, &c.Invite, &c.Offer, &c.DialogA, &c.DialogB)
	*p = packedCall{slices.Concat(leading, consumed(c.trailingFields)), len(leading), c.Invite, c.Offer, c.DialogA, c.DialogB}
	return c
}
