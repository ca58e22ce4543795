package directory

import (
	"cmp"
	"time"

	"tandem/fsm/ledger"
	"tandem/fsm/schema"
)

// DIDs is the interface through which the directory reaches the inventory of DIDs. It belongs to package dids, which
// this package may not import.
type DIDs interface {
	// Holder returns the customer that rents a number, or "" if there is none.
	Holder(number string) string
}

// OwnsCaller reports whether a caller number belongs to an account. A DID that a customer rents belongs only to that
// customer. Any other number belongs to the account if it is the number of one of its phones, or is on its list of own
// numbers.
func (s *State) OwnsCaller(a *ledger.Account, caller string) bool {
	if holder := s.dids.Holder(caller); holder != "" {
		return holder == a.ID
	}
	p := s.CalledPhone(caller)
	return p != nil && p.Account == a.ID || s.lists.Listed(a.OwnNumbers, caller)
}

// Hop returns a route on which the switch sends an INVITE to itself on behalf of a DID. The argument is the route's ID.
func Hop(id string) *Egress {
	return &Egress{
		Gateway: id, Via: "udp", Media: MediaMustOn, Profile: ForwardingProfile(false),
		Forward: ForwardAlways, Ring: longestForward, FirstTry: forwardResponse,
	}
}

// WithFallback returns a copy of a route after which the next route is tried, even if the callee is busy or does not
// answer. The route rings for the given time, or for 20 s if that time is 0.
func (e Egress) WithFallback(ring time.Duration) *Egress {
	e.Ring = cmp.Or(ring, defaultForwardAfter)
	if e.Forward == "" {
		p := &e.Profile
		p.AfterRing = SwitchOn
		p.AfterBusy = SwitchOn
		p.AfterTimeout = SwitchOn
		p.AfterSDP = SwitchOn
		p.AfterRTP = SwitchOn
	}
	return &e
}

func (g *MappingGateway) describeDIDs(d *schema.Description) {
	d.Group("DIDs and caller numbers")
	schema.Add(d, 101, "delivers_dids", &g.DeliversDIDs, schema.Bool,
		"A carrier sends the calls to our DIDs through this gateway. The DID's customer pays for such a call, and the "+
			"gateway's account does not. If the account is a carrier, the gateway can call only DIDs").
		Label("Delivers calls to DIDs")
	schema.Add(d, 102, "own_callers", &g.OwnCallers, schema.Bool,
		"Reject a call unless its caller number is a DID or phone of the gateway's account, or is on the account's list of own numbers").
		Label("Only own caller numbers")
}
