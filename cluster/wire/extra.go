package wire

// Extra encodes the fields that were added to a record after its layout was fixed. The original fields are positional.
// Added fields follow them in ascending order, each preceded by its number, and are omitted while they are zero. A 0
// ends the list, so a record without added fields costs one byte. A number must never be reused.
//
//	x := c.Extra()
//	wire.Add(&x, 1, &g.Record, (*wire.Codec).Bool)
//	wire.AddSlice(&x, 2, &g.Hosts, maxHosts, name)
//	x.End()
//
// A decoder that meets an unknown number fails and reports the number, because an older version must not act on half of
// a record.
type Extra struct {
	c    *Codec
	next uint16 // when decoding: the number of the next field in the input
	last uint16 // the number of the last field that the record's function has handled
}

// Extra begins the list of a record's added fields.
func (c *Codec) Extra() Extra {
	x := Extra{c: c}
	if c.decoding {
		c.U16(&x.next)
	}
	return x
}

// field reports whether the field with the given number must be encoded or decoded now. It panics if the numbers do not
// ascend, which is a bug in the record's encoding function.
func (x *Extra) field(number uint16, set bool) bool {
	if number <= x.last {
		panic("wire: numbers of extra fields ascend from 1")
	}
	x.last = number
	if x.c.decoding {
		return x.next == number && x.c.err == nil
	}
	return set
}

// begin writes the number of the field that is about to be encoded. It is separate so that field can be inlined.
func (x *Extra) begin() {
	if !x.c.decoding {
		x.c.U16(&x.last)
	}
}

// read finishes decoding an optional field and reads the number of the next field. Its argument says whether the
// decoded value is non-zero. A zero value is malformed, because an encoder omits such fields.
func (x *Extra) read(set bool) {
	if !x.c.decoding {
		return
	}
	if x.c.err == nil && !set {
		x.c.Fail("extra field %d is there and empty: %w", x.next, ErrMalformed)
	}
	x.c.U16(&x.next)
}

// Add encodes or decodes a field that was added to a record in a later version. A zero value is omitted.
func Add[T comparable](x *Extra, number uint16, v *T, each func(*Codec, *T)) {
	var zero T
	if x.field(number, *v != zero) {
		x.begin()
		each(x.c, v)
		x.read(*v != zero)
	}
}

// AddSlice encodes or decodes a list field that was added to a record in a later version. The list may not be longer
// than the given limit. An empty list is omitted.
func AddSlice[T any](x *Extra, number uint16, v *[]T, limit int, each func(*Codec, *T)) {
	if x.field(number, len(*v) > 0) {
		x.begin()
		Slice(x.c, v, limit, each)
		x.read(len(*v) > 0)
	}
}

// AddIf encodes or decodes a field that was added to a record later. The field is omitted if the given predicate
// reports that it has no value. Use AddIf for types that cannot be compared with their zero value.
func AddIf[T any](x *Extra, number uint16, v *T, set func(*T) bool, each func(*Codec, *T)) {
	if x.field(number, !x.c.decoding && set(v)) {
		x.begin()
		each(x.c, v)
		x.read(set(v))
	}
}

// Pending reports whether a decoder has a field left to read.
func (x *Extra) Pending() bool { return x.next != 0 }

// End writes or reads the terminator of the list of added fields. A record that has no added fields yet must still call
// c.Extra().End().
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
