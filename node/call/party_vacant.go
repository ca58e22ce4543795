package call

import (
	"log/slog"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/codecs"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// One side of a call is "vacant" if its party has left, for example after a transfer. We then answer the remaining
// party's SIP requests ourselves. Only its audio and DTMF are passed on to the other call that it is bridged to.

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

// ownOffer returns the SDP for an offer that the switch itself makes. The offer repeats the current session. If the
// other side of the call has no party, as after a transfer, the offer also takes the call off hold.
func (l *party) ownOffer() ([]byte, error) {
	if l.other().vacant() {
		return l.media.render(l.side, sdp.Resume(l.Sent(), l.listener.ip))
	}
	return l.media.render(l.side, l.Sent())
}

// held reports whether our latest SDP tells the party not to send (RFC 3264 section 8.4).
func (l *party) held() bool {
	audio, err := sdp.MainStream(l.Sent())
	return err == nil && (audio.Direction == sdp.SendOnly || audio.Direction == sdp.Inactive || audio.RTP.Addr().IsUnspecified())
}

// negotiateHere answers a re-INVITE or UPDATE locally. The party may change its address or put the call on hold. It
// must keep the codec, because the bridged party uses the same codec.
func (l *party) negotiateHere(now time.Time, ev request) {
	var body []byte
	var err error
	if len(ev.req.Body) == 0 {
		body, err = l.ownOffer()
	} else {
		body, err = l.ownAnswer(ev.req)
	}
	if err != nil {
		l.deny(ev, sipbody.Status(err))
		return
	}
	l.SetSent(body)
	l.journal.afterCommit(now, respond{ev.tx, l.accept(now, ev.req, body)})
}

func (l *party) ownAnswer(req *sip.Request) ([]byte, error) {
	offer, err := l.media.usable(l.side, req.Body)
	if err != nil {
		return nil, err
	}
	answer, err := sdp.Answer(offer, sdp.Restriction{Codecs: []string{l.steering.orders.voice.Codec}, NoFax: true})
	if audio, _ := sdp.MainStream(offer); err != nil && l.side == media.A && req.Source.Transport == sip.H323 && audio.Known.Len() > 0 &&
		l.media.pointOffer(l.side, req.Body, req.Source.Addr.Addr(), l.source) == nil {
		if format, ok := l.setup.agreeHere(); ok { // a caller with slow start lacks the codec that we had to guess
			answer, err = codecs.LocalAnswer(offer, format, l.profile())
		}
	}
	if err != nil {
		return nil, err
	}
	if err := l.media.pointOffer(l.side, req.Body, req.Source.Addr.Addr(), l.source); err != nil {
		return nil, err
	}
	return l.media.rewrite(l.side, answer)
}

// answerInAck handles the SDP answer in an ACK, when the switch has made the SDP offer itself.
func (l *party) answerInAck(now time.Time, ack *sip.Request, first bool) {
	if l.phase != talking || !first && !sipbody.IsSDP(ack.Headers, ack.Body) {
		return
	}
	if err := l.media.point(l.side, ack.Body, ack.Source.Addr.Addr(), l.source); err != nil {
		l.note(slog.LevelWarn, "the SDP answer in the ACK cannot be used", "leg", l.side, "err", err)
	}
	if first && l.media.session != nil {
		if _, ok := l.setup.agreeHere(); !ok {
			l.teardown.decide(now, core.EndMalformed) // a call without media must not be charged
			return
		}
	}
	l.journal.afterCommit(now)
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
