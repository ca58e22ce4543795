package directory

import (
	"cmp"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
)

// Presentation holds what a caller's INVITE says about how its identity is passed on. Together with a gateway's profile,
// it determines which caller the carrier receives and charges for.
type Presentation struct {
	Private  bool   // the caller asks to withhold its identity
	Asserted string // the number in P-Asserted-Identity, if the sender is trusted
}

// Fields implements [core.Encodable].
func (p *Presentation) Fields(c *wire.Codec) {
	c.Bool(&p.Private)
	core.WireDigits(c, &p.Asserted)
	c.Extra().End()
}

// Hides reports whether the device with this profile gets an anonymous call. The argument says whether the caller has
// asked for privacy.
func (p *Profile) Hides(private bool) bool {
	return p.Privacy == PrivacyID || private && p.Privacy != PrivacyNone
}

// Received returns the numbers that a gateway with the given profile receives in From and in P-Asserted-Identity. A
// number is empty if the gateway does not receive it. The arguments before and sent are the caller before and after the
// gateway's dial plan. If the dial plan only changes the format of the caller, the result is in international format.
func (p Presentation) Received(out *Profile, before, sent string) (from, asserted string) {
	if sent != before {
		sent = cmp.Or(number.Presented(before, sent), sent)
	}
	withheld := out.Hides(p.Private) && out.Privacy != PrivacyPass
	switch {
	case withheld && !out.Trusted:
		return "", ""
	case out.Asserted == IdentityCaller:
		asserted = sent
	case out.Asserted == IdentityPass, out.Asserted == IdentityAuto && out.Trusted:
		asserted = p.Asserted
	}
	if withheld {
		return "", asserted
	}
	return sent, asserted
}
