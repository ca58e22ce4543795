// Package codecs decides which codecs each side of a call is offered, according to the settings of the two gateways.
//
// An SDP offer normally passes with the forbidden codecs removed. Only if the two sides share no codec does the
// receiver get an offer of other codecs, and the relay then transcodes. The package has no state, so a node that takes
// over a call reaches the same decisions, and the route simulator can predict them.
package codecs

import (
	"cmp"
	"slices"
	"strings"

	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/codec"
	"tandem/media/sdp"
)

// Path holds the profiles of the sender (From) and the receiver (To) of an SDP.
type Path struct{ From, To *directory.Profile }

// names returns a profile's allowed codecs. An empty list allows all codecs.
func names(p *directory.Profile) []string {
	list, _ := directory.ParseCodecs(p.Codecs) // validated when the profile was saved
	return list
}

// Restrict removes from an offer the codecs and fax streams that a profile forbids. It returns [sdp.ErrNoAudio] if
// nothing is left.
func Restrict(offer []byte, p *directory.Profile) ([]byte, error) {
	if p.Codecs == "" && !p.NoFax {
		return offer, nil
	}
	return sdp.Restrict(offer, sdp.Restriction{Codecs: names(p), NoFax: p.NoFax})
}

// Allowed returns the formats that a profile allows, in the profile's order.
func Allowed(formats sdp.Formats, p *directory.Profile) sdp.Formats {
	return formats.Allowed(names(p))
}

// MayTranscode reports whether both gateways allow transcoding.
func (p Path) MayTranscode() bool { return !p.From.NoTranscoding && !p.To.NoTranscoding }

// ConvertsTones reports whether exactly one side uses in-band DTMF, so that the audio must be decoded even if the sides
// share a codec.
func (p Path) ConvertsTones() bool {
	return p.MayTranscode() && (p.From.DTMF == directory.DTMFInband) != (p.To.DTMF == directory.DTMFInband)
}

// Instead returns the replacement codecs for an SDP offer that needs transcoding. It takes the codecs in the original
// offer, and a flag that is true if the offer's receiver supports none of them. The result is empty if the offer should
// be forwarded unchanged, or if there is no codec to transcode to.
func (p Path) Instead(own sdp.Formats, unshared bool) (instead sdp.Formats) {
	switch {
	case own.Len() == 0 || !p.MayTranscode():
	case unshared:
		for id := codec.PCMA; id < codec.End; id++ {
			if !own.Has(id) {
				instead.Add(sdp.DefaultFormat(id))
			}
		}
	case p.ConvertsTones():
		for _, f := range own[:own.Len()] {
			instead.Add(sdp.DefaultFormat(f.Codec))
		}
	}
	return Allowed(instead, p.To)
}

// Replace sets the codecs in an outgoing SDP. It omits telephone events if the receiving gateway uses in-band DTMF.
func (p Path) Replace(body []byte, formats sdp.Formats) ([]byte, error) {
	for i := range formats {
		if p.To.DTMF == directory.DTMFInband {
			formats[i].Events = 0
		}
	}
	return sdp.WithFormats(body, formats)
}

// needsEvents reports whether the receiver must be offered telephone events even if the sender offers none.
func (p Path) needsEvents() bool {
	return p.To.DTMF == directory.DTMFRTP || p.To.DTMF == directory.DTMFAuto && p.From.DTMF == directory.DTMFInfo
}

// OfferEvents adds telephone events to an offer that has none, if its receiver needs them. The receiver of an offer from
// a bridged call needs them by default, because it may later talk to any other party.
func (p Path) OfferEvents(offer []byte, bridged bool) ([]byte, error) {
	if !p.needsEvents() && !(bridged && p.To.DTMF == directory.DTMFAuto) {
		return offer, nil
	}
	audio, err := sdp.MainStream(offer)
	if err != nil || audio.Events != 0 || audio.Known.Len() == 0 || audio.Known[0].Events != 0 {
		return offer, err
	}
	return sdp.WithEvents(offer, sdp.DefaultFormat(audio.Known[0].Codec))
}

// AnswerEvents gives an answer the telephone events of its receiver's format, if the sender's format differs because the
// two gateways have different DTMF methods.
func (p Path) AnswerEvents(answer []byte, sender, receiver sdp.Format) ([]byte, error) {
	surplus := sender.Events != 0 && receiver.Events == 0 && Path{From: p.To, To: p.From}.needsEvents()
	missing := sender.Events == 0 && receiver.Events != 0 && p.needsEvents()
	if !surplus && !missing {
		return answer, nil
	}
	return sdp.WithEvents(answer, receiver)
}

// Annexes applies both gateways' silence suppression settings (G.729 Annex B, G.723 Annex A) to an SDP that is being
// forwarded. If either gateway forbids silence suppression, neither side may use it, because the relay forwards packets
// unchanged.
func (p Path) Annexes(body []byte) (_ []byte, err error) {
	for _, annex := range []struct {
		codec, parameter string
		from, to         directory.AnnexMode
	}{{"G729", "annexb", p.From.AnnexB, p.To.AnnexB}, {"G723", "annexa", p.From.AnnexA, p.To.AnnexA}} {
		switch {
		case err != nil:
		case annex.to == directory.AnnexOmit:
			body, err = sdp.WithParameter(body, annex.codec, annex.parameter, "")
		case annex.to == directory.AnnexNo || annex.from == directory.AnnexNo:
			body, err = sdp.WithParameter(body, annex.codec, annex.parameter, "no")
		case annex.to == directory.AnnexYes:
			body, err = sdp.WithParameter(body, annex.codec, annex.parameter, "yes")
		}
	}
	return body, err
}

// Predict returns the codecs that the caller and the callee would use, based only on the gateway settings. The first
// argument is the codec that the caller offers. If it is empty, the caller is assumed to offer every codec that its
// gateway allows. If that gateway has no codec list either, no prediction is possible and both results are empty. If
// the call would be rejected, only the callee's codec is empty.
func (p Path) Predict(offered string, relayed bool) (caller, callee string) {
	own, theirs := names(p.From), names(p.To)
	has := func(list []string, name string) bool {
		return len(list) == 0 || slices.ContainsFunc(list, func(n string) bool { return sdp.SameCodec(n, name) })
	}
	switch {
	case offered != "" && !has(own, offered):
		return offered, ""
	case offered != "":
		own = []string{offered}
	case len(own) == 0:
		return "", ""
	}
	for _, name := range slices.Concat(theirs, own) {
		if has(own, name) && has(theirs, name) {
			name = cmp.Or(sdp.RegisteredName(name), name)
			return name, name
		}
	}
	var formats sdp.Formats
	for _, name := range own {
		formats.Add(sdp.DefaultFormat(codec.ByName(name)))
	}
	if instead := p.Instead(formats, true); relayed {
		callee = instead[0].Codec.String()
	}
	return cmp.Or(formats[0].Codec.String(), own[0]), callee
}

// Relays reports whether we relay the media between two gateways. MediaMustOn or MediaOn on either side wins over
// MediaOff. If neither side has a preference, the media is relayed.
func Relays(a, b directory.MediaMode) bool {
	has := func(m directory.MediaMode) bool { return a == m || b == m }
	return has(directory.MediaMustOn) || has(directory.MediaOn) || !has(directory.MediaOff)
}

// SourceRule converts a gateway's setting for RTP source validation to the relay's rule.
func SourceRule(p directory.SourcePolicy) media.Source {
	switch p {
	case directory.SourceStrict:
		return media.SourceStrict
	case directory.SourceAny:
		return media.SourceAny
	}
	return media.SourceAuto
}

// Moved returns a party's media with the address from its new offer. It returns false if the offer changes more than the
// address, so that the SDP that the party last received (sent) is not a valid answer.
func Moved(remote media.Remote, offer, sent []byte) (media.Remote, bool) {
	var audio [2]sdp.Media
	for i, body := range [...][]byte{offer, sent} {
		d, err := sdp.Parse(body)
		if err == nil {
			audio[i], err = d.Audio()
		}
		if err != nil {
			return remote, false
		}
	}
	now, agreed := audio[0], audio[1]
	remote.RTP, remote.RTCP = now.RTP, now.RTCP
	return remote, !remote.Opaque && now.Proto == agreed.Proto && strings.EqualFold(now.Codec, agreed.Codec) && now.Direction == remote.Direction &&
		now.Events == agreed.Events && (now.Events == 0 || now.Events == remote.Parameters.Events(now.ClockRate)) && !now.RTP.Addr().IsUnspecified()
}
