package wire

// Extra is how records grow. The layout of a record is positional and fixed; what
// it has gained since stands behind that, each field with its number, in ascending
// order, and only while it is not zero. A 0 ends the list, so that a record without
// any costs one byte. A number is never used for anything else again.
//
//	x := c.Extra()
//	wire.Add(&x, 1, &g.Record, (*wire.Codec).Bool)
//	wire.AddSlice(&x, 2, &g.Hosts, maxHosts, name)
//	x.End()
//
// A decoder that meets a number that it does not know fails and names it: a program
// that is too old must not act on half of a record.
type Extra struct {
	c    *Codec
	next uint16 // decoding: the number that was read and not yet described
	last uint16 // the newest number that was described
}

// Extra begins the list of what a record has gained.
func (c *Codec) Extra() Extra {
	x := Extra{c: c}
	if c.decoding {
		c.U16(&x.next)
	}
	return x
}

// field says whether the field of a number is to be coded now. A number that does
// not ascend is a mistake in the description.
func (x *Extra) field(number uint16, set bool) bool {
	if number <= x.last {
		panic("wire: numbers of extra fields ascend from 1")
	}
	x.last = number
	if x.c.decoding {
		return x.next == number && x.c.err == nil
	}
	if set {
		x.c.U16(&number)
	}
	return set
}

// read goes on behind a field. One that is there and zero has another encoding.
func (x *Extra) read(set bool) {
	if !x.c.decoding {
		return
	}
	if x.c.err == nil && !set {
		x.c.Fail("extra field %d is there and empty: %w", x.next, ErrMalformed)
	}
	x.c.U16(&x.next)
}

// Add describes a field that is left out while it is zero.
func Add[T comparable](x *Extra, number uint16, v *T, each func(*Codec, *T)) {
	var zero T
	if x.field(number, *v != zero) {
		each(x.c, v)
		x.read(*v != zero)
	}
}

// AddSlice describes a list of at most limit elements that is left out while it is
// empty.
func AddSlice[T any](x *Extra, number uint16, v *[]T, limit int, each func(*Codec, *T)) {
	if x.field(number, len(*v) > 0) {
		Slice(x.c, v, limit, each)
		x.read(len(*v) > 0)
	}
}

// AddIf describes a field that is left out while set says so, for values that cannot be
// compared with their zero.
func AddIf[T any](x *Extra, number uint16, v *T, set func(*T) bool, each func(*Codec, *T)) {
	if x.field(number, set(v)) {
		each(x.c, v)
		x.read(set(v))
	}
}

// Pending reports whether a decoder has a field left to read.
func (x *Extra) Pending() bool { return x.next != 0 }

// End ends the list. A record that has gained nothing yet has c.Extra().End().
func (x Extra) End() {
	if !x.c.decoding {
		var end uint16
		x.c.U16(&end)
		return
	}
	if x.next != 0 {
		x.c.Fail("extra field %d is not known: %w", x.next, ErrVersion)
	}
}
