package call

import (
	"log/slog"
	"time"

	"tandem/fsm/calls"
	"tandem/media"
	"tandem/sip"
)

// Where one side of a call is vacant, the requests of the other one end here: a bridge carries
// voice and digits, and no signalling.

// bit is the leg as the state machine names it.
func (l *leg) bit() calls.Legs {
	return [2]calls.Legs{media.A: calls.LegA, media.B: calls.LegB}[l.side]
}

// vacant reports a side without a party.
func (l *leg) vacant() bool { return l.steering.vacancy == l.bit() }

// requestOfReleased answers a party that a transfer has released. Its BYE may have crossed ours,
// and ends nothing.
func (l *leg) requestOfReleased(ev request) {
	switch ev.req.Method {
	case sip.ACK:
	case sip.BYE:
		l.do(respond{ev.tx, ev.req.Response(200, "")})
	default:
		l.deny(ev, 481)
	}
}

// ownOffer is what we offer a party unasked: the session as it is, but never on hold in the name
// of nobody.
func (l *leg) ownOffer() ([]byte, error) {
	if l.other().vacant() {
		return l.media.rewrite(l.side, media.Resume(l.sent, l.listener.ip))
	}
	return l.media.rewrite(l.side, l.sent)
}

// negotiateHere answers a re-INVITE or UPDATE. The party may move and hold as it likes, but has
// to keep the codec, which its peer talks in.
func (l *leg) negotiateHere(now time.Time, ev request) {
	var body []byte
	var err error
	if len(ev.req.Body) == 0 {
		body, err = l.ownOffer()
	} else {
		body, err = l.ownAnswer(ev.req)
	}
	if err != nil {
		l.deny(ev, sdpStatus(err))
		return
	}
	l.journal.afterCommit(now, respond{ev.tx, l.accept(now, ev.req, body)})
}

func (l *leg) ownAnswer(req *sip.Request) ([]byte, error) {
	offer, err := l.media.usable(l.side, req.Body)
	if err != nil {
		return nil, err
	}
	answer, err := media.Answer(offer, media.Restriction{Codecs: []string{l.steering.orders.voice.codec}, NoFax: true})
	if err != nil {
		return nil, err
	}
	if err := l.media.pointOffer(l.side, req.Body, req.Source.Addr.Addr(), l.source); err != nil {
		return nil, err
	}
	return l.media.rewrite(l.side, answer)
}

// answerInAck takes the answer to an offer that negotiateHere has made.
func (l *leg) answerInAck(now time.Time, ack *sip.Request) {
	if l.phase != talking || !isSDP(ack.Headers, ack.Body) {
		return
	}
	if err := l.media.point(l.side, ack.Body, ack.Source.Addr.Addr(), l.source); err != nil {
		l.note(slog.LevelWarn, "answer in ack is unusable", "leg", l.side, "err", err)
	}
	l.journal.afterCommit(now)
}

// infoHere passes a digit over the bridge. Whatever else an INFO says has nowhere to go.
func (l *leg) infoHere(ev request) {
	if d, ok := readDigit(ev.req.Headers.Get("Content-Type"), string(ev.req.Body)); ok && l.media.session != nil {
		_ = l.media.session.SendDigitAcross(d) // as a key that is pressed while nobody listens
	}
	l.do(respond{ev.tx, ev.req.Response(200, "")})
}
