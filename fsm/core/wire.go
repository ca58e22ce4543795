package core

import (
	"fmt"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/number"
)

// Size limits for data that arrives from the network, in bytes unless noted otherwise. Code that builds commands must
// respect them, because fsm.AppendBody rejects longer values.
const (
	MaxRaw = 256 // user parts as received, Call-IDs, host names, dial plan rules

	MaxContact = 512 // a URI that a phone registers; longer than any seen in practice
	MaxPath    = 8   // number of proxies between a phone and us
)

// Size limits for operators' settings and the data derived from them. Each limit is far above any legitimate use, and
// keeps a single command from filling the log or a replica's memory.
const (
	MaxName     = 64               // IDs, names, currencies, codecs, software versions
	MaxNumber   = number.MaxDigits // normalised numbers and prefixes
	MaxMemo     = 256              // notes, reasons and other free text
	MaxDetail   = 4 << 10          // messages that Apply builds from such values
	MaxAddrs    = 32               // addresses per gateway, account or node
	MaxPrefixes = 4096             // prefixes per gateway or account
	MaxRoutes   = 4096             // routing gateways listed by one mapping gateway
	MaxMembers  = 256              // nodes in a cluster
)

// Encodable is a record that has a wire encoding. Its Fields method both encodes and decodes it. A field that the
// method omits would be lost, so a test checks that every exported field survives encoding and decoding.
type Encodable interface{ Fields(c *wire.Codec) }

// Encode appends a record's fields to dst, without a frame. It cuts a text that exceeds its limit, and panics if any
// other field is out of range, which is a bug.
func Encode(dst []byte, r Encodable) []byte { return EncodeWith(wire.ClippingEncoder(dst), r) }

// EncodeWith is like [Encode], but appends to the buffer of c, which must be a [wire.ClippingEncoder].
func EncodeWith(c *wire.Codec, r Encodable) []byte {
	r.Fields(c)
	if err := c.Err(); err != nil {
		panic(fmt.Sprintf("fsm: encode %T: %v", r, err))
	}
	return c.Buffer()
}

// Decode decodes a record's fields from b, which has no frame. Trailing bytes are an error.
func Decode(b []byte, r Encodable) error {
	c := wire.Decoder(b)
	r.Fields(c)
	return c.Finish()
}

// WireEach encodes or decodes one element, for use with wire.Slice and wire.Optional.
func WireEach[T any, P pointerTo[T]](c *wire.Codec, v *T) {
	P(v).Fields(c)
}

// WireName encodes or decodes a name or ID of up to [MaxName] bytes.
func WireName(c *wire.Codec, v *string) { c.String(v, MaxName) }

// WireDigits encodes or decodes a number or prefix of up to [MaxNumber] digits.
func WireDigits(c *wire.Codec, v *string) { c.String(v, MaxNumber) }

// WireRaw encodes or decodes text from the network of up to [MaxRaw] bytes.
func WireRaw(c *wire.Codec, v *string) { c.String(v, MaxRaw) }

// WireMemo encodes or decodes free text of up to [MaxMemo] bytes.
func WireMemo(c *wire.Codec, v *string) { c.String(v, MaxMemo) }

// WireDetail encodes or decodes a message of up to [MaxDetail] bytes.
func WireDetail(c *wire.Codec, v *string) { c.String(v, MaxDetail) }

// WireCallID encodes or decodes a call ID.
func WireCallID(c *wire.Codec, v *CallID) { c.Fixed(v[:]) }

// WireNode encodes or decodes the name of a node.
func WireNode(c *wire.Codec, v *NodeID) { wire.Text(c, v, MaxName) }

// WireInt32 encodes a signed 32-bit integer as Codec.Int does.
func WireInt32(c *wire.Codec, v *int32) {
	i := int64(*v)
	c.Int(&i)
	if int64(int32(i)) != i {
		c.Fail("integer %d does not fit into 32 bits: %w", i, wire.ErrMalformed)
		return
	}
	if c.Decoding() {
		*v = int32(i)
	}
}

// WirePriceChange encodes or decodes one price change of a rate. The changes are stored among the extra fields of the
// record that contains the rate.
func WirePriceChange(c *wire.Codec, v *billing.Change) {
	wire.Int(c, &v.After)
	wire.Int(c, &v.Price)
}

// WirePercent encodes or decodes a percentage, and fails if it is above 100.
func WirePercent(c *wire.Codec, p *billing.Percent) {
	if wire.U32(c, p); *p > billing.Whole {
		c.Fail("%s percent: %w", *p, wire.ErrMalformed)
	}
}

// WireRate encodes or decodes a rate without its price changes.
func WireRate(c *wire.Codec, r *billing.Rate) {
	wire.Int(c, &r.Price)
	wire.Int(c, &r.ConnectFee)
	wire.U32(c, &r.First)
	wire.U32(c, &r.Next)
	wire.U32(c, &r.Minimum)
	wire.U32(c, &r.Free)
	c.U16(&r.Rounding.ThresholdMillis)
	c.U8(&r.Rounding.Drop)
	wire.Enum(c, &r.Rounding.Mode, billing.HalfEven)
	x := c.Extra()
	wire.Add(&x, 1, &r.Class, WireName)
	wire.Add(&x, 2, &r.Sections, WireSections)
	wire.Add(&x, 3, &r.Rounding.Unit, wire.Int)
	x.End()
}

// WireSections encodes or decodes the sections of a rate. They are binary, and must not be checked as a text.
func WireSections(c *wire.Codec, s *billing.Sections) {
	packed := []byte(*s)
	if c.Borrow(&packed, billing.MaxSectionBytes); c.Decoding() {
		*s = billing.Sections(packed)
	}
}

// WireShare encodes or decodes a reseller's share in a call.
func WireShare(c *wire.Codec, h *billing.Share) {
	WireName(c, &h.Account)
	WirePercent(c, &h.Commission)
	WireRate(c, &h.Rate)
	wire.Slice(c, &h.Rate.Changes, billing.MaxChanges, WirePriceChange)
	WirePercent(c, &h.TaxRate)
	wire.Int(c, &h.Reserved)
	wire.Int(c, &h.Fee)
	wire.Int(c, &h.Earned)
	WireDigits(c, &h.Prefix)
	WireName(c, &h.Area)
	c.Extra().End()
}
