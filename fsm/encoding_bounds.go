package fsm

import (
	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/number"
	"tandem/fsm/route"
)

// Size limits, in bytes unless noted, for data that arrives from the network. Code that builds commands must respect
// them, because AppendBody rejects longer values.
const (
	MaxRaw    = 256      // user parts as received, Call-IDs, host names, dial plan rules
	MaxSDP    = 16 << 10 // an SDP offer; browsers send up to 10 kB with all codecs and candidates
	MaxInvite = 8 << 10  // data for responding to the caller: mostly Via and Record-Route headers
	MaxDialog = 24 << 10 // an encoded dialog with the SDP that was last sent in it
	MaxMedia  = 4 << 10  // a media session's state

	maxContact = 512 // a URI that a phone registers; longer than any seen in practice
	maxPath    = 8   // number of proxies between a phone and us
)

// Size limits for operators' settings and the data derived from them. Each is far above legitimate use, and keeps a
// single command from filling the log or a replica's memory.
const (
	maxName       = 64               // IDs, names, currencies, codecs, software versions
	maxNumber     = number.MaxDigits // normalised numbers and prefixes
	maxMemo       = 256
	maxKey        = 192     // idempotency keys: token/key
	maxDetail     = 4 << 10 // messages that this package builds from such values
	maxAddrs      = 32      // addresses per gateway, account or node
	maxPrefixes   = 4096    // prefixes per gateway or account
	maxRules      = 1024    // rules per dial plan
	maxRoutes     = 4096    // routing gateways listed by one mapping gateway
	maxNumbers    = 24 << 10
	maxRows       = 4096 // rows per chunk of rates
	maxCallIDs    = 16 << 10
	maxMembers    = 256
	maxOwners     = 256
	maxCandidates = route.MaxCandidates
	maxSkipped    = route.MaxSkipped + route.MaxCandidates // candidates may be moved to the skipped list later
	maxAttempts   = maxCandidates * maxAddrs               // attempts per call
)

// each encodes or decodes one element, for use with wire.Slice and wire.Optional.
func each[T any, P pointerTo[T]](c *wire.Codec, v *T) {
	P(v).fields(c)
}

func name(c *wire.Codec, v *string)   { c.String(v, maxName) }
func digits(c *wire.Codec, v *string) { c.String(v, maxNumber) }
func raw(c *wire.Codec, v *string)    { c.String(v, MaxRaw) }
func memo(c *wire.Codec, v *string)   { c.String(v, maxMemo) }
func detail(c *wire.Codec, v *string) { c.String(v, maxDetail) }

// side encodes or decodes the name of a call's ingress or egress, which is a gateway ID or "phone:NUMBER". It has its
// own limit because a phone number alone can be nearly as long as a name.
func side(c *wire.Codec, v *string) { c.String(v, len(phonePrefix)+maxNumber) }

func prefixes(c *wire.Codec, v *[]string) { wire.Slice(c, v, maxPrefixes, digits) }

func callID(c *wire.Codec, v *CallID) { c.Fixed(v[:]) }

func node(c *wire.Codec, v *NodeID) { wire.Text(c, v, maxName) }

func rate(c *wire.Codec, r *billing.Rate) {
	wire.Int(c, &r.Price)
	wire.Int(c, &r.ConnectFee)
	wire.U32(c, &r.First)
	wire.U32(c, &r.Next)
	wire.U32(c, &r.Minimum)
	wire.U32(c, &r.Free)
	rounding(c, &r.Rounding)
}

// priceChange encodes or decodes one price change of a rate. The changes are stored among the extra fields of the
// record that contains the rate.
func priceChange(c *wire.Codec, v *billing.Change) {
	wire.Int(c, &v.After)
	wire.Int(c, &v.Price)
}

func rounding(c *wire.Codec, r *billing.Rounding) {
	c.U16(&r.ThresholdMillis)
	c.U8(&r.Drop)
	wire.Enum(c, &r.Mode, billing.HalfEven)
}

func balance(c *wire.Codec, b *billing.Balance) {
	wire.Int(c, &b.Funds)
	wire.Int(c, &b.Credit)
	wire.Int(c, &b.Reserved)
	c.Bool(&b.Overdraft)
}

func (a *Addr) fields(c *wire.Codec) {
	c.Fixed(a.IP[:])
	c.U16(&a.Port)
}

func (p *Prefix) fields(c *wire.Codec) {
	c.Fixed(p.IP[:])
	c.U8(&p.Bits)
	if p.Bits > 128 {
		c.Fail("prefix of %d bits: %w", p.Bits, wire.ErrMalformed)
	}
}
