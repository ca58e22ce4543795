package call

import (
	"time"

	"tandem/media"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// maxWaitingKeys limits the digits that wait to be sent to one side as INFO.
const maxWaitingKeys = 32

// signalKey sends a DTMF digit to the party in an INFO request. It sends one INFO at a time: if an INFO were lost
// and a later one arrived first, the peer would reject the retransmission (RFC 3261 section 12.2.2).
func (l *party) signalKey(d media.Digit) {
	if l.side == media.B && l.steering.passKey(d) {
		return
	}
	if l.Acked() && len(l.keys) < maxWaitingKeys {
		if l.keys = append(l.keys, d); len(l.keys) == 1 {
			l.sendKey()
		}
	}
}

// sendKey sends the leg's next queued DTMF digit as INFO.
func (l *party) sendKey() {
	if len(l.keys) == 0 || l.phase != talking || l.Ended() {
		l.keys = nil
		return
	}
	d, req := l.keys[0], l.Request(sip.INFO)
	req.SetDTMF(d.Key, d.Duration)
	l.sendRequest(ask{leg: l.side, to: forDigit, req: req})
}

// pressInfo adds the digit of an INFO to the party's key presses, and reports whether it has handled the request. If it has
// not, the INFO holds no digit, or the other party needs the digit as INFO too.
func (l *party) pressInfo(now time.Time, ev request) bool {
	d, ok := sipbody.ReadDigit(ev.req.Headers.Get("Content-Type"), string(ev.req.Body))
	switch session := l.media.Session(); {
	case !ok || !l.media.canDecode():
		return false
	case !session.Signalled(l.side, d):
	case l.steering.pressed(now, l.side, d, &peer{tx: ev.tx, req: ev.req}):
		return true // the response waits for the commit
	case l.steering.menuMode() != media.MenuTakes && session.SendDigit(l.side.Other(), d) != nil:
		return false
	}
	l.do(respond{ev.tx, ev.req.Response(200, "")})
	return true
}
