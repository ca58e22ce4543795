package call

import (
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/internal/negotiate"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// If the caller's INVITE has no SDP, our INVITE has none either. The callee then makes the offer, and the caller answers
// it in a PRACK or in the ACK (RFC 3261 section 13.2.1). A gateway that rejects such an INVITE gets a second one with an
// offer of the switch's own. The caller is then offered the codec of the gateway's answer.

// offersItself reports whether the callee got the switch's own offer, and the caller has not answered an offer yet.
func (s *setup) offersItself() bool {
	return s.late && s.legs[media.A].Received() == 0 && retriesMedia(s.legs[media.B].tried[1])
}

// lateAnswer applies the SDP answer in a party's ACK or PRACK. It returns the answer that the other party is owed, or
// nil if the switch has made the offer itself.
func (l *party) lateAnswer(req *sip.Request) ([]byte, error) {
	switch in := l.sdp(req.Body, req.Source); {
	case !sipbody.IsSDP(req.Headers, req.Body):
		return nil, sdp.ErrNoAudio
	case l.other().vacant():
		return nil, l.readAnswer(req.Body, req.Source)
	case l.setup.offersItself():
		return nil, l.media.Apply(l.media.terms(), in, negotiate.AsAnswer)
	default:
		return l.media.Forward(l.media.terms(), in, negotiate.AsAnswer)
	}
}
