package call

import (
	"time"

	"tandem/fsm/calls"
	"tandem/media"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// One side of a call is "vacant" if its party has left, for example after a transfer. The remaining party can be
// bridged to the party of another such call; see offers_bridged.go.

// bit returns this leg as a bit in the state machine's set of legs: calls.LegA (caller) or calls.LegB (callee).
func (l *party) bit() calls.Legs {
	return [2]calls.Legs{media.A: calls.LegA, media.B: calls.LegB}[l.side]
}

// vacant reports whether this side of the call has no party.
func (l *party) vacant() bool { return l.steering.vacancy == l.bit() }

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

// infoHere answers an INFO locally. It passes a DTMF digit to the voice menu or bridged call, and drops other content.
func (l *party) infoHere(now time.Time, ev request) {
	if d, ok := sipbody.ReadDigit(ev.req.Headers.Get("Content-Type"), string(ev.req.Body)); ok && l.media.session != nil {
		if l.steering.pressed(now, l.side, d, &peer{tx: ev.tx, req: ev.req}) {
			return
		}
		_ = l.media.session.SendDigitAcross(d) // on error the digit is simply lost
	}
	l.do(respond{ev.tx, ev.req.Response(200, "")})
}
