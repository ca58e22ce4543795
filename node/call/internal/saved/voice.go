package saved

import (
	"cmp"
	"errors"
	"fmt"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/codec"
	"tandem/media/sdp"
)

// Voice describes the audio codec that the parties of a call have agreed on.
type Voice struct {
	Codec string
	Offer []byte // SDP offer for a third party that is to be bridged to the call
}

// ErrNotRelayed means that the switch cannot reach the audio of a call.
var ErrNotRelayed = errors.New("its media bypasses the relay")

// VoiceOf returns the codec details of an answered call. It fails if we cannot play sounds into the call or bridge it.
func VoiceOf(rec *calls.Call) (Voice, error) {
	streams, err := media.ReadStreams(rec.Media)
	if err != nil {
		return Voice{}, ErrNotRelayed
	}
	k, dialogs := rec.Controlled(), [2][]byte{rec.DialogA, rec.DialogB}
	side := partyOf(rec)
	if k.Keep == core.ByCallee {
		side = media.B
	}
	party, errParty := ReadLeg(dialogs[side])
	other, errOther := ReadLeg(dialogs[side.Other()]) // the other leg was sent this party's SDP
	if err := errors.Join(errParty, errOther); err != nil {
		return Voice{}, err
	}
	formats := streams[0].Described(side).Formats
	format := formats.Find(streams[0].Codec[side])
	offer, err := sdp.AgreedOffer(party.Listener, other.Sent, party.Sent, cmp.Or(format.Codec.String(), rec.Codec))
	if err != nil && format.Codec != codec.None { // the call is transcoded
		offer, err = sdp.WithFormats(sdp.PlayableOffer(party.Listener), sdp.Formats{format})
	}
	if err != nil {
		return Voice{}, fmt.Errorf("its parties have not agreed on an audio codec: %w", err)
	}
	if sent, _ := sdp.MainStream(party.Sent); k.Vacant == 0 && sent.RTP.Port() != streams[0].Port[side] {
		return Voice{}, ErrNotRelayed
	}
	if suite := streams[0].Remote[side].Crypto.Suite; suite != sdp.SuiteNone && profileOf(rec, side).SRTP == directory.SRTPPass {
		keys := []sdp.CryptoLine{{Tag: 1, Suite: suite}} // the third party's leg fills in its own keys
		if suite != sdp.SuiteAES128SHA80 {
			keys = append(keys, sdp.CryptoLine{Tag: 2, Suite: sdp.SuiteAES128SHA80})
		}
		d, _ := sdp.Parse(offer) // WithCrypto fails if the offer is malformed
		if offer, err = d.WithCrypto(0, cmp.Or(party.Security, sdp.Mandatory), keys...); err != nil {
			return Voice{}, err
		}
	}
	audio, err := sdp.MainStream(offer)
	return Voice{Codec: audio.Codec, Offer: offer}, err
}

// partyOf returns side A (the caller) of a call, or side B (the callee) if the call has no caller leg.
func partyOf(rec *calls.Call) media.Side {
	if rec.Controlled().Vacant == calls.LegA {
		return media.B
	}
	return media.A
}

func profileOf(rec *calls.Call, side media.Side) *directory.Profile {
	if side == media.B && int(rec.Candidate) < len(rec.Candidates) {
		return &rec.Candidates[rec.Candidate].Profile
	}
	return &rec.Profile
}

// Partner describes the party at the other end of a conversation.
type Partner struct {
	Profile *directory.Profile // nil if there is no party, or if its media is unknown
	Codec   codec.ID           // None if the relay cannot decode the party's media
	Fax     bool               // the party uses T.38
}

// PartnerOf returns the party that the given leg is talking to, even if that party is in another, bridged call. The first
// argument looks up a live call by its ID.
func PartnerOf(find func(core.CallID) (calls.Call, bool), of calls.CallLeg) Partner {
	rec, _ := find(of.Call)
	side := media.A
	if k := rec.Controlled(); k.Vacant != 0 {
		rec, _ = find(k.Peer)
		side = partyOf(&rec)
	} else if of.Leg == calls.LegA {
		side = media.B
	}
	streams, err := media.ReadStreams(rec.Media)
	if err != nil || !streams[0].Remote[side].RTP.IsValid() {
		return Partner{}
	}
	return Partner{Profile: profileOf(&rec, side), Codec: streams[0].Codec[side], Fax: streams[0].Remote[side].Opaque}
}
