package call

import (
	"cmp"
	"net/netip"

	"tandem/fsm/calls"
	"tandem/media"
	"tandem/node/call/carry"
)

// Leg implements [carry.Owner]. A late message can belong to an earlier attempt, whose gateway has other rules and
// must not receive the fixed headers of the current gateway.
func (c *Call) Leg(callID string) carry.Leg {
	if callID == c.setup.invite.CallID || callID == c.legs[media.A].Key().CallID {
		return carry.Leg{Profile: c.legs[media.A].profile()}
	}
	out := carry.Leg{Profile: c.kit.plain}
	if b := &c.legs[media.B]; callID == b.Key().CallID {
		out.Profile = b.profile()
	}
	for _, t := range c.hunt.attempts {
		if t.cdr.CallID != callID {
			continue
		}
		if out.Attempt = &t.cdr; t.req != nil && int(t.candidate) < len(c.plan.Candidates) {
			out.Profile = &c.plan.Candidates[t.candidate].Profile
		}
	}
	if out.Attempt == nil {
		out.Attempt = new(calls.Attempt)
	}
	return out
}

// Addresses implements [carry.Owner].
func (c *Call) Addresses() (source, ourHost string) {
	return cmp.Or(c.setup.invite.Source.Addr, c.legs[media.A].Dialog().Peer).Addr().String(), c.listener.host(netip.AddrPort{})
}
