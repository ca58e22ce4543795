package calls

import (
	"tandem/cluster/wire"
	"tandem/fsm/core"
)

func wireControl(c *wire.Codec, k **Control) { wire.Optional(c, k, core.WireEach[Control]) }

func wireCallLeg(c *wire.Codec, l *CallLeg) {
	core.WireCallID(c, &l.Call)
	wire.Enum(c, &l.Leg, bothLegs)
}
