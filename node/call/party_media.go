package call

import (
	"tandem/fsm/calls"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/call/internal/negotiate"
	"tandem/node/call/internal/saved"
	"tandem/sip"
)

// remote returns the media address, codecs and keys in the party's latest SDP, if the call has a relay session.
func (l *party) remote() media.Remote { return l.media.Status().Remote[l.side] }

// held reports whether our latest SDP tells the party not to send (RFC 3264 section 8.4).
func (l *party) held() bool {
	audio, err := sdp.MainStream(l.Sent())
	return err == nil && (audio.Direction == sdp.SendOnly || audio.Direction == sdp.Inactive || audio.RTP.Addr().IsUnspecified())
}

// partner returns the party that this party talks to, in the same call or in a bridged call.
func (l *party) partner() saved.Partner {
	switch other := l.other(); {
	case other.vacant() && l.phase == talking:
		return saved.PartnerOf(l.kit.cfg.Records.Call, calls.CallLeg{Call: l.id})
	case other.vacant() || !l.media.canDecode() || !other.remote().RTP.IsValid():
		return saved.Partner{}
	default:
		return saved.Partner{Profile: other.profile(), Codec: l.media.Session().Format(other.side).Codec, Fax: other.remote().Opaque}
	}
}

// offer returns an SDP offer of the switch's own for the party.
func (l *party) offer(why negotiate.Purpose) ([]byte, error) {
	return l.media.Offer(l.media.terms(), l.side, why)
}

// readAnswer applies the party's answer to an offer that the other leg of the call has not made.
func (l *party) readAnswer(answer []byte, source sip.Peer) error {
	return l.media.Agree(l.media.terms(), l.sdp(answer, source), l.partner())
}
