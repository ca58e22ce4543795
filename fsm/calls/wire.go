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
	core.WireDigits(c, &h.Prefix)
	core.WireName(c, &h.Area)
	c.Extra().End()
}

func wirePorting(c *wire.Codec, p *Porting) {
	core.WireDigits(c, &p.Routing)
	c.Bool(&p.Dipped)
}

func wireControl(c *wire.Codec, k **Control) { wire.Optional(c, k, core.WireEach[Control]) }

// wireSide encodes or decodes the name of a call's source or destination, which is a gateway ID or "phone:NUMBER". It
// has its own length limit, because the phone number alone can be nearly as long as the limit for names.
func wireSide(c *wire.Codec, v *string) { c.String(v, len(core.PhonePrefix)+core.MaxNumber) }

func wireCallLeg(c *wire.Codec, l *CallLeg) {
	core.WireCallID(c, &l.Call)
	wire.Enum(c, &l.Leg, bothLegs)
}
