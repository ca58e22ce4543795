package call

import (
	"tandem/fsm/calls"
	"tandem/media"
	"tandem/sip"
)

// One side of a call is "vacant" if its party has left, for example after a transfer. The remaining party can be
// bridged to the party of another such call; see offers_bridged.go.

// bit returns this leg as a bit in the state machine's set of legs: calls.LegA (caller) or calls.LegB (callee).
func (l *party) bit() calls.Legs {
	return [2]calls.Legs{media.A: calls.LegA, media.B: calls.LegB}[l.side]
}

// vacant reports whether this side of the call has no party. A voice agent does not count as one.
func (l *party) vacant() bool {
	return l.steering.vacancy == l.bit() || l.side == media.B && l.steering.streams != nil && l.steering.streams.seated
}

// markMoved notes that the leg needs no re-INVITE if the call changes its service address.
func (l *party) markMoved() { l.moved = true }

// requestOfReleased responds to a request from a party that we disconnected during a call transfer. If that party sent
// its own BYE at the same time, its BYE does not end the call.
func (l *party) requestOfReleased(ev request) {
	switch ev.req.Method {
	case sip.ACK:
	case sip.BYE:
		l.End() // the party needs no BYE from us
		l.do(respond{ev.tx, ev.req.Response(200, "")})
	default:
		l.deny(ev, 481)
	}
}
