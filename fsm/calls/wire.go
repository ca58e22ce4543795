package calls

import (
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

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
