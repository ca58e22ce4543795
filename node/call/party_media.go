package call

import (
	"cmp"
	"fmt"
	"net/netip"

	"tandem/fsm/calls"
	"tandem/fsm/directory"
	"tandem/media/codec"
	"tandem/media/sdp"
	"tandem/node/call/codecs"
	"tandem/node/call/internal/saved"
)

// This file negotiates with one party alone. The switch does so if the party talks to the switch itself, if the other
// party need not know of a change, or if the other party cannot or will not follow it.

var errNoCodec = fmt.Errorf("each codec is either not allowed, cannot be encoded, or would exceed the CPU budget for transcoding: %w", sdp.ErrNoAudio)

// ownOffer returns the SDP for an offer that the switch itself makes. The offer repeats the current session. If the
// other side of the call has no party, as after a transfer, the offer also takes the call off hold.
func (l *party) ownOffer() ([]byte, error) {
	if l.other().vacant() {
		return l.media.render(l.side, sdp.Resume(l.Sent(), l.listener.ip))
	}
	return l.media.render(l.side, l.Sent())
}

// audioOffer returns an offer that ends a T.38 session, with the party's earlier codec if it is known.
func (l *party) audioOffer() ([]byte, error) {
	audio, err := codecs.LocalOffer(l.listener.ip, l.profile())
	if own := codecs.Allowed(sdp.Formats{sdp.DefaultFormat(l.media.session.Format(l.side).Codec)}, l.profile()); own[0].Codec != codec.None {
		audio, err = l.media.pathTo(l.side).Replace(audio, own)
	}
	if err == nil {
		audio, err = sdp.WithMainStream(l.Sent(), audio)
	}
	if err != nil {
		return nil, err
	}
	return l.media.render(l.side, audio)
}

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
	case other.vacant() || !l.media.canDecode() || !l.media.remote[other.side].RTP.IsValid():
		return saved.Partner{}
	default:
		return saved.Partner{Profile: other.profile(), Codec: l.media.session.Format(other.side).Codec, Fax: l.media.remote[other.side].Opaque}
	}
}

// chooseFormat picks one of the party's formats: the current one, or else the partner's, or else the first that we may
// transcode. It returns the zero Format if there is none.
func (l *party) chooseFormat(formats sdp.Formats, p saved.Partner) sdp.Format {
	own, session := codecs.Allowed(formats, l.profile()), l.media.session
	if f := cmp.Or(own.Find(session.Format(l.side).Codec), own.Find(p.Codec)); f.Codec != codec.None {
		return f
	}
	if p.Profile != nil && (p.Codec == codec.None || !codecs.Path{From: l.profile(), To: p.Profile}.MayTranscode()) {
		return sdp.Format{}
	}
	for _, f := range own[:own.Len()] {
		if p.Profile == nil && f.Codec.G711() || session.Admit(f.Codec, cmp.Or(p.Codec, codec.PCMA)) {
			return f
		}
	}
	return sdp.Format{}
}

// useCodec sets the party's codec, and leaves the other leg as it is.
func (l *party) useCodec(id codec.ID) {
	var chosen [2]codec.ID
	chosen[l.side], chosen[l.side.Other()] = id, l.media.session.Format(l.side.Other()).Codec
	l.media.useCodecs(chosen)
}

// answerOffer answers the party's offer of audio, and applies it to the relay. On error the previous session continues.
func (l *party) answerOffer(offer []byte, from netip.Addr, p saved.Partner) ([]byte, error) {
	audio, err := l.media.checkOffer(l.side, offer)
	switch {
	case err != nil:
		return nil, err
	case !l.media.canDecode() || audio.Fax() || p.Fax:
		return nil, sdp.ErrNoAudio
	}
	format := l.chooseFormat(audio.Known, p)
	answer, _ := l.media.usable(l.side, offer) // checked above
	switch current := l.media.session.Format(l.side).Codec; {
	case format.Codec == codec.None && current == codec.None && l.Sent() != nil: // we relay a codec that we cannot decode
		known := l.Sent()
		if o := l.steering.orders; o != nil && o.voice.Offer != nil {
			known = o.voice.Offer
		}
		answer, err = sdp.Accept(answer, known)
	case format.Codec == codec.None:
		err = errNoCodec
	case format.Codec == p.Codec && l.profile().DTMF != directory.DTMFInband: // the party keeps the codec's parameters
		answer, err = sdp.Answer(answer, sdp.Restriction{Codecs: []string{format.Codec.String()}, NoFax: true})
	default:
		answer, err = codecs.LocalAnswer(answer, format, l.profile())
	}
	if err != nil {
		return nil, err
	}
	return l.completeOffer(offer, from, answer, format.Codec)
}

// completeOffer makes the relay follow the party's offer and our own answer to it, and returns the answer to send.
func (l *party) completeOffer(offer []byte, from netip.Addr, answer []byte, id codec.ID) ([]byte, error) {
	if err := l.media.applyOffer(l.side, offer, from); err != nil {
		return nil, err
	}
	answer, err := l.media.rewrite(l.side, answer)
	if id != codec.None {
		l.useCodec(id)
	}
	return answer, err
}

// readAnswer applies the party's answer to an offer that the other leg of the call has not made.
func (l *party) readAnswer(answer []byte, from netip.Addr) error {
	if !l.media.canDecode() || l.Sent() == nil {
		return l.media.setRemote(l.side, answer, from)
	}
	body, err := sdp.Match(l.Sent(), answer)
	if err != nil {
		return err
	}
	current := l.media.session.Format(l.side).Codec
	if err := l.media.setRemote(l.side, body, from); err != nil {
		return err
	}
	l.SetReceived(answer)
	offered, _ := sdp.MainStream(l.Sent()) // Match has parsed it
	var common sdp.Formats
	for _, f := range l.media.remote[l.side].Formats {
		if offered.Known.Has(f.Codec) {
			common.Add(f)
		}
	}
	format := cmp.Or(common.Find(current), common[0])
	if current == codec.None && common.Len() > 0 && l.partner().Profile == nil { // the first codec counts against the budget
		if format = l.chooseFormat(common, saved.Partner{}); format.Codec == codec.None {
			return errNoCodec
		}
	}
	if format.Codec != codec.None {
		l.useCodec(format.Codec)
	}
	return nil
}
