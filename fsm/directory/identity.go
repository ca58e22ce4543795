package directory

import (
	"cmp"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/number"
)

// Identity holds the caller and callee numbers from INVITE headers such as P-Asserted-Identity, To and Diversion. Each
// number is a URI's user part as received, or empty if the header is missing. The mapping gateway's profile selects
// which field is used.
type Identity struct {
	Display     string // display name of From
	RemoteParty string
	Asserted    string
	Preferred   string
	To          string
	Diversion   string
	Others      []string // the second value of each of the three identity headers, if it has one
	Private     bool     // the caller asks to withhold its identity
}

// Fields implements [core.Encodable].
func (i *Identity) Fields(c *wire.Codec) {
	set := cmp.Or(i.Display, i.RemoteParty, i.Asserted, i.Preferred, i.To, i.Diversion) != "" || len(i.Others) > 0 || i.Private
	if c.Bool(&set); !set {
		return
	}
	core.WireRaw(c, &i.Display)
	core.WireRaw(c, &i.RemoteParty)
	core.WireRaw(c, &i.Asserted)
	core.WireRaw(c, &i.Preferred)
	core.WireRaw(c, &i.To)
	core.WireRaw(c, &i.Diversion)
	x := c.Extra()
	wire.AddSlice(&x, 1, &i.Others, 3, core.WireRaw)
	wire.Add(&x, 55, &i.Private, (*wire.Codec).Bool)
	x.End()
}

// AssertedNumber returns the digits of P-Asserted-Identity as we pass the header on, with its phone-context applied. It
// returns "" if the header has no valid number.
func (i *Identity) AssertedNumber(p *Profile) string {
	n, _ := number.Normalise(i.Asserted)
	places, _ := number.ParsePlaces(p.Contexts) // validated when the setting was stored
	whole, _ := n.Whole(places)
	return whole
}

// Numbers returns the caller and callee from the headers that profile p selects. If a selected header is missing, it
// returns the given caller or callee instead.
func (i *Identity) Numbers(p *Profile, caller, callee string) (string, string) {
	other := ""
	switch p.CallerFrom {
	case CallerDisplay:
		other = i.Display
	case CallerRemoteParty:
		other = i.RemoteParty
	case CallerAsserted:
		other = i.Asserted
	case CallerPreferred:
		other = i.Preferred
	}
	if other != "" {
		caller = other
	}
	switch other = ""; p.CalleeFrom {
	case CalleeTo:
		other = i.To
	case CalleeDiversion:
		other = i.Diversion
	}
	if other != "" {
		callee = other
	}
	return caller, callee
}
