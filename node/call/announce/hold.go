package announce

import (
	"net/netip"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/sdp"
)

// HoldMusic checks whether a party's latest SDP puts the call on hold (RFC 3264 section 8.4). If so, it returns the
// phrase that plays the music on hold from that party's profile. It returns "" if the call is not on hold or no music
// is configured.
func HoldMusic(p *directory.Profile, params *core.Params, party *media.Remote) string {
	if p.HoldMusic == "" || party.Direction != sdp.SendOnly && party.Direction != sdp.Inactive && !party.RTP.Addr().IsUnspecified() {
		return ""
	}
	return In(p, params, p.HoldMusic)
}

// BridgedHoldMusic returns the music on hold for a call that is bridged to another call, and so has only one party
// left. It returns "" unless that party has put the call on hold.
func BridgedHoldMusic(rec *calls.Call, params *core.Params) string {
	streams, err := media.ReadStreams(rec.Media)
	switch vacant := rec.Controlled().Vacant; {
	case err != nil || rec.State != calls.CallAnswered:
	case vacant == calls.LegA:
		return HoldMusic(&rec.Candidates[rec.Candidate].Profile, params, &streams[0].Remote[media.B])
	case vacant == calls.LegB:
		return HoldMusic(&rec.Profile, params, &streams[0].Remote[media.A])
	}
	return ""
}

// HoldOffer adjusts a party's SDP offer so that the other party can hear music on hold. An offer that holds the call
// with "inactive" or the address 0.0.0.0 would stop all audio. If music on hold is configured, HoldOffer changes such
// an offer to "sendonly" and replaces 0.0.0.0 with our address.
func HoldOffer(p *directory.Profile, offer []byte, host netip.Addr) []byte {
	if p.HoldMusic == "" {
		return offer
	}
	d, _ := sdp.Parse(offer) // a malformed offer has no audio
	if audio, err := d.Audio(); err != nil || audio.Fax() || audio.Direction != sdp.Inactive && !audio.RTP.Addr().IsUnspecified() {
		return offer
	}
	return sdp.WithDirection(offer, sdp.SendOnly, host)
}

// HoldAnswer adjusts the SDP answer for a party that has put the call on hold. If the party offered "inactive",
// [HoldOffer] changed that to "sendonly" so that music can play. HoldAnswer sets the answer to "inactive", as RFC 3264
// section 6.1 requires for the original offer.
func HoldAnswer(p *directory.Profile, party *media.Remote, answer []byte, host netip.Addr) []byte {
	if p.HoldMusic == "" || party.Direction != sdp.Inactive {
		return answer
	}
	return sdp.WithDirection(answer, sdp.Inactive, host)
}
