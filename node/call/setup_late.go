package call

import (
	"net/netip"

	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/codecs"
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

// offerToCaller applies the callee's answer to the switch's own offer, and returns the offer for the caller.
func (mp *mediaPath) offerToCaller(answer []byte, signalling netip.Addr) ([]byte, error) {
	body, err := mp.applyAnswer(media.B, answer, signalling)
	if err != nil {
		return nil, err
	}
	path, chosen := mp.pathTo(media.A), mp.session.Format(media.B)
	formats := codecs.Allowed(sdp.Formats{chosen}, path.To)
	if others := path.Instead(sdp.Formats{chosen}, true); others.Len() > 0 && mp.session.Admit(chosen.Codec, others.Costliest()) {
		for _, f := range others {
			formats.Add(f)
		}
	}
	if body, err = path.Replace(body, formats); err != nil {
		return nil, err
	}
	return mp.rewrite(media.A, body)
}

// lateAnswer applies the SDP answer in a party's ACK or PRACK. It returns the answer that the other party is owed, or
// nil if the switch has made the offer itself.
func (l *party) lateAnswer(req *sip.Request) ([]byte, error) {
	switch from := req.Source.Addr.Addr(); {
	case !sipbody.IsSDP(req.Headers, req.Body):
		return nil, sdp.ErrNoAudio
	case l.other().vacant():
		return nil, l.readAnswer(req.Body, from)
	case l.setup.offersItself():
		_, err := l.media.applyAnswer(l.side, req.Body, from)
		return nil, err
	default:
		return l.media.carry(l.side, req.Body, from)
	}
}
