package calls

import (
	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

func wireRounding(c *wire.Codec, r *billing.Rounding) {
	c.U16(&r.ThresholdMillis)
	c.U8(&r.Drop)
	wire.Enum(c, &r.Mode, billing.HalfEven)
}

func wireRate(c *wire.Codec, r *billing.Rate) {
	wire.Int(c, &r.Price)
	wire.Int(c, &r.ConnectFee)
	wire.U32(c, &r.First)
	wire.U32(c, &r.Next)
	wire.U32(c, &r.Minimum)
	wire.U32(c, &r.Free)
	wireRounding(c, &r.Rounding)
}

func wireShare(c *wire.Codec, h *billing.Share) {
	core.WireName(c, &h.Account)
	core.WirePercent(c, &h.Commission)
	wireRate(c, &h.Rate)
	wire.Slice(c, &h.Rate.Changes, billing.MaxChanges, core.WirePriceChange)
	core.WirePercent(c, &h.TaxRate)
	wire.Int(c, &h.Reserved)
	wire.Int(c, &h.Fee)
	wire.Int(c, &h.Earned)
	c.Extra().End()
}

func wirePorting(c *wire.Codec, p *Porting) {
	core.WireDigits(c, &p.Routing)
	c.Bool(&p.Dipped)
}

func wireControl(c *wire.Codec, k **Control) { wire.Optional(c, k, core.WireEach[Control]) }

// wireSide encodes or decodes the name of a call's ingress or egress, which is a gateway ID or "phone:NUMBER". It has
// its own limit because a phone number alone can be nearly as long as a name.
func wireSide(c *wire.Codec, v *string) { c.String(v, len(core.PhonePrefix)+core.MaxNumber) }
