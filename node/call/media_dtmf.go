package call

import (
	"cmp"

	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/codecs"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// setTones configures DTMF in the relay once both gateways are known. If a side wants DTMF as INFO requests, the relay
// removes the telephone events from the RTP that it sends to that side.
func (mp *mediaPath) setTones() {
	if mp.session == nil || mp.legs[media.B].settings == nil {
		return
	}
	path := codecs.Path{From: mp.legs[media.A].profile(), To: mp.legs[media.B].profile()}
	for i := range mp.legs {
		side := media.Side(i)
		take := mp.legs[side.Other()].profile().DTMF == directory.DTMFInfo && !mp.legs[side.Other()].vacant()
		tones := media.Tones{Payload: cmp.Or(mp.session.Format(side).Events, mp.legs[i].events), Take: take}
		if mp.legs[i].profile().DTMF == directory.DTMFInband && path.MayTranscode() {
			tones.Payload, tones.Inband = 0, true
		}
		mp.session.SetTones(side, mp.steering.tonesOf(&mp.legs[i], tones))
	}
}

// retune configures DTMF in the relay of an adopted call. It recovers each side's telephone event payload type from the
// SDP that was sent to the other side.
func (mp *mediaPath) retune() {
	for i := range mp.legs {
		d, err := sdp.Parse(mp.legs[1-i].Sent())
		if err != nil {
			continue
		}
		if audio, err := d.Audio(); err == nil && !mp.transcodes() {
			mp.legs[i].events = audio.Events
		}
	}
	mp.setTones()
}

// maxWaitingKeys limits the digits that wait to be sent to one side as INFO.
const maxWaitingKeys = 32

// pressed forwards a DTMF digit to the other side in an INFO request. It sends one INFO at a time: if an INFO were lost
// and a later one arrived first, the peer would reject the retransmission (RFC 3261 section 12.2.2).
func (mp *mediaPath) pressed(from media.Side, d media.Digit) {
	to := &mp.legs[from.Other()]
	if to.Acked() && len(to.keys) < maxWaitingKeys {
		if to.keys = append(to.keys, d); len(to.keys) == 1 {
			to.sendKey()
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

// pressInfo converts the digit of an INFO to a telephone event or a tone, if the other side wants and supports that.
// It reports whether it has handled the request.
func (mp *mediaPath) pressInfo(ev request) bool {
	to := ev.leg.Other()
	mode := mp.legs[to].profile().DTMF
	asReceived := mode == directory.DTMFAuto && ev.req.Source.Transport != sip.H323 // SIP cannot carry H.245 digits
	if mp.session == nil || mode == directory.DTMFInfo || asReceived {
		return false
	}
	d, ok := sipbody.ReadDigit(ev.req.Headers.Get("Content-Type"), string(ev.req.Body))
	if !ok || mp.session.SendDigit(to, d) != nil {
		return false
	}
	mp.do(respond{ev.tx, ev.req.Response(200, "")})
	return true
}
