package negotiate

import (
	"cmp"
	"fmt"

	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/codec"
	"tandem/media/sdp"
	"tandem/node/call/announce"
	"tandem/node/call/codecs"
	"tandem/node/call/internal/saved"
)

// This file negotiates with one party alone. The switch does so if the party talks to the switch itself, if the other
// party need not know of a change, or if the other party cannot or will not follow it.

var (
	errNoCodec = fmt.Errorf("each codec is either not allowed, cannot be encoded, or would exceed the CPU budget for transcoding: %w", sdp.ErrNoAudio)
	errNoG711  = fmt.Errorf("the party uses G.711 already, or may not use it: %w", sdp.ErrNoAudio)
)

// Purpose is the reason for an offer that the switch makes itself.
type Purpose uint8

// The purposes. An offer for a re-INVITE counts only once the party has accepted it. The others take effect at once.
const (
	// Repeat repeats the current session in a re-INVITE. If the other side has no party, it also takes the call off hold.
	Repeat Purpose = iota
	// BackToAudio ends a T.38 session in a re-INVITE, with the party's earlier codec if that is known.
	BackToAudio
	// ForFax changes to G.711 in a re-INVITE, because the other codecs destroy fax signals.
	ForFax
	// Requested is like Repeat, in the response to a re-INVITE without an offer.
	Requested
	// Early is for a callee that needs an offer, although the caller has made none.
	Early
	// Service is for a caller that has made no offer, and whose call the switch answers itself.
	Service
)

// Offer returns an offer of the switch's own.
func (m *Media) Offer(t Terms, to media.Side, why Purpose) (body []byte, err error) {
	r, p := round{m, t}, &t.Parties[to]
	switch why {
	case Repeat, Requested:
		r.repeats = why == Repeat
		if body = p.Leg.Sent(); r.Parties[to.Other()].Vacant {
			body = sdp.Resume(body, r.host())
		}
	case BackToAudio:
		body, err = r.audioOffer(to)
	case ForFax:
		body, err = r.faxOffer(to)
	case Early:
		body, err = r.pathTo(to).EarlyOffer(r.host())
	case Service:
		body, err = codecs.LocalOffer(r.host(), p.Profile)
	}
	switch {
	case err != nil:
		return nil, err
	case why < Requested:
		return r.render(to, body)
	}
	return r.rewrite(to, body)
}

func (r *round) audioOffer(to media.Side) ([]byte, error) {
	p := &r.Parties[to]
	audio, err := codecs.LocalOffer(r.host(), p.Profile)
	if own := codecs.Allowed(sdp.Formats{sdp.DefaultFormat(r.session.Format(to).Codec)}, p.Profile); own[0].Codec != codec.None {
		audio, err = r.pathTo(to).Replace(audio, own)
	}
	if err != nil {
		return nil, err
	}
	return sdp.WithMainStream(p.Leg.Sent(), audio)
}

func (r *round) faxOffer(to media.Side) ([]byte, error) {
	var formats sdp.Formats
	for _, id := range []codec.ID{r.session.Format(to.Other()).Codec, codec.PCMA, codec.PCMU} {
		if id.G711() {
			formats.Add(sdp.Format{Codec: id, Payload: id.Payload(), Millis: 20})
		}
	}
	formats = codecs.Allowed(formats, r.Parties[to].Profile)
	current := r.session.Format(to)
	if current.Codec.G711() || formats.Len() == 0 {
		return nil, errNoG711
	}
	if current.EventKHz == 8 {
		formats[0].Events, formats[0].EventKHz = current.Events, current.EventKHz
	}
	return sdp.WithFormats(r.Parties[to].Leg.Sent(), formats) // it fails if the session has changed to T.38
}

// Basis says what an answer of the switch's own must fit. The zero value is for a party that talks to the switch itself.
type Basis struct {
	Partner    saved.Partner // the party at the other end, whose session stays as it is
	FaxAnswer  []byte        // the T.38 answer that the party of a bridged call has given to this offer
	EarlyMedia bool          // the switch will play a sound to the caller before any callee answers
}

// Answer answers a party's offer, and applies both to the relay. On error the previous session continues.
func (m *Media) Answer(t Terms, offer SDP, b Basis) ([]byte, error) {
	r, side := round{m, t}, offer.From
	if b.EarlyMedia {
		var callee *directory.Profile
		if other := &t.Parties[side.Other()]; !other.Vacant {
			callee = other.Profile
		}
		r.useCodec(side, announce.Format(r.remote[side].Formats, t.Parties[side].Profile, callee).Codec)
	}
	var answer []byte
	var chosen codec.ID
	var err error
	if b.FaxAnswer == nil {
		answer, chosen, err = r.audioAnswer(offer, b.Partner)
	} else if answer, err = sdp.Answer(offer.Body, sdp.Restriction{}); err == nil {
		answer, err = sdp.WithMainStream(answer, b.FaxAnswer)
	}
	if err != nil {
		return nil, err
	}
	if err := r.applyOffer(offer); err != nil {
		return nil, err
	}
	answer, err = r.rewrite(side, answer)
	if chosen != codec.None {
		r.useCodec(side, chosen)
	}
	return answer, err
}

// audioAnswer chooses one codec of an offer, and returns an answer that still has the party's addresses.
func (r *round) audioAnswer(offer SDP, partner saved.Partner) ([]byte, codec.ID, error) {
	audio, err := r.check(offer.From, offer.Body)
	switch {
	case err != nil:
		return nil, codec.None, err
	case !r.canDecode() || audio.Fax() || partner.Fax:
		return nil, codec.None, sdp.ErrNoAudio
	}
	p, format := &r.Parties[offer.From], r.chooseFormat(offer.From, audio.Known, partner)
	answer, _ := p.usable(offer.Body) // checked above
	switch current := r.session.Format(offer.From).Codec; {
	case format.Codec == codec.None && current == codec.None && p.Leg.Sent() != nil: // we relay a codec that we cannot decode
		known := p.Leg.Sent()
		if r.Voice != nil {
			known = r.Voice
		}
		answer, err = sdp.Accept(answer, known)
	case format.Codec == codec.None:
		err = errNoCodec
	case format.Codec == partner.Codec && p.Profile.DTMF != directory.DTMFInband: // the party keeps the codec's parameters
		answer, err = sdp.Answer(answer, sdp.Restriction{Codecs: []string{format.Codec.String()}, NoFax: true})
	default:
		answer, err = codecs.LocalAnswer(answer, format, p.Profile)
	}
	return answer, format.Codec, err
}

// Agree applies a party's answer to an offer that the other leg of the call has not made. The other leg stays as it is.
func (m *Media) Agree(t Terms, answer SDP, partner saved.Partner) error {
	r, side := round{m, t}, answer.From
	offer := t.Parties[side].Leg.Sent()
	if !r.canDecode() || offer == nil {
		return r.setRemote(answer)
	}
	current := r.session.Format(side).Codec
	if _, err := r.matchAnswer(answer); err != nil {
		return err
	}
	offered := r.formatsOf(offer)
	var common sdp.Formats
	for _, f := range r.remote[side].Formats {
		if offered.Has(f.Codec) {
			common.Add(f)
		}
	}
	format := cmp.Or(common.Find(current), common[0])
	if current == codec.None && common.Len() > 0 && partner.Profile == nil { // the first codec counts against the budget
		if format = r.chooseFormat(side, common, saved.Partner{}); format.Codec == codec.None {
			return errNoCodec
		}
	}
	if format.Codec != codec.None {
		r.useCodec(side, format.Codec)
	}
	return nil
}

// chooseFormat picks one of the party's formats: the current one, or else the partner's, or else the first that we may
// transcode. It returns the zero Format if there is none.
func (r *round) chooseFormat(side media.Side, formats sdp.Formats, p saved.Partner) sdp.Format {
	profile := r.Parties[side].Profile
	own := codecs.Allowed(formats, profile)
	if f := cmp.Or(own.Find(r.session.Format(side).Codec), own.Find(p.Codec)); f.Codec != codec.None {
		return f
	}
	if p.Profile != nil && (p.Codec == codec.None || !codecs.Path{From: profile, To: p.Profile}.MayTranscode()) {
		return sdp.Format{}
	}
	for _, f := range own[:own.Len()] {
		if p.Profile == nil && f.Codec.G711() || r.session.Admit(f.Codec, cmp.Or(p.Codec, codec.PCMA)) {
			return f
		}
	}
	return sdp.Format{}
}

// useCodec sets one party's codec, and leaves the other leg as it is.
func (r *round) useCodec(side media.Side, id codec.ID) {
	var chosen [2]codec.ID
	chosen[side], chosen[side.Other()] = id, r.session.Format(side.Other()).Codec
	r.useCodecs(chosen)
}
