package negotiate

import (
	"cmp"
	"errors"
	"fmt"

	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/codec"
	"tandem/media/sdp"
	"tandem/node/call/codecs"
	"tandem/sip"
)

// ErrNoCPU means that a call needs transcoding, but the node's budget for it is used up.
var ErrNoCPU = errors.New("the CPU budget for transcoding is used up")

// pathTo returns the profiles that apply to an SDP for a leg.
func (t *Terms) pathTo(to media.Side) codecs.Path {
	return codecs.Path{From: t.Parties[to.Other()].Profile, To: t.Parties[to].Profile}
}

// recordable removes the codecs that we cannot decode from an offer, if the call may be recorded. A first offer without
// any other codec is left as it is, but a call cannot escape its recording by changing to such a codec.
func (r *round) recordable(offer []byte) ([]byte, error) {
	if !r.MayRecord {
		return offer, nil
	}
	recorded := media.A
	if r.Parties[media.A].Vacant {
		recorded = media.B
	}
	switch _, audio, err := r.parseAudio(offer); {
	case err != nil || audio.Fax():
		return offer, err
	case audio.Known.Len() > 0:
		return sdp.WithCodecs(offer, audio.Known)
	case r.Recording && r.session.Format(recorded).Codec != codec.None:
		return nil, fmt.Errorf("%s cannot be recorded: %w", audio.Codec, sdp.ErrNoAudio)
	}
	return offer, nil
}

// offerFor converts one leg's SDP offer into the offer for the other leg.
func (r *round) offerFor(in SDP) ([]byte, error) {
	to, refused := in.From.Other(), in.Refused
	path := r.pathTo(to)
	body, err := r.Parties[in.From].usable(in.Body)
	if err == nil {
		body, err = codecs.Restrict(body, path.From)
	}
	if err != nil {
		return nil, err
	}
	shared, err := codecs.Restrict(body, path.To)
	if err == nil {
		shared, err = r.recordable(shared)
	}
	if unshared := refused || errors.Is(err, sdp.ErrNoAudio) || r.lacksCodecs(to, shared); (unshared || path.ConvertsTones() || r.Parties[to].Leg.Sent() != nil) && r.canDecode() {
		if own, instead := r.otherFormats(to, path, body, unshared); instead.Len() > 0 {
			if !r.session.Admit(own, instead.Costliest()) && !r.session.Transcodes() {
				return nil, ErrNoCPU
			}
			if shared, err = path.Replace(body, instead); err == nil {
				shared, err = codecs.Restrict(shared, path.To) // the other streams
			}
			if to == media.A {
				r.callerCodec = instead[0].Codec.String()
			}
		} else if refused {
			err = sdp.ErrNoAudio
		}
	}
	if err == nil && r.canDecode() {
		shared, err = path.OfferEvents(shared, r.Parties[to.Other()].Vacant)
	}
	if err == nil {
		shared, err = path.Annexes(shared)
	}
	if err != nil {
		return nil, err
	}
	return r.render(to, shared)
}

// otherFormats chooses the codecs for transcoding. It returns the codec that the sender of the offer will use, and the
// formats to offer to the receiving leg. In an established transcoded call, each side keeps its codec.
func (r *round) otherFormats(to media.Side, path codecs.Path, offer []byte, unshared bool) (own codec.ID, instead sdp.Formats) {
	known := r.formatsOf(offer)
	theirs, ours := r.session.Format(to), r.session.Format(to.Other())
	established := r.Parties[to].Leg.Sent() != nil && theirs.Codec != codec.None
	if established && known.Has(ours.Codec) && (!known.Has(theirs.Codec) || path.ConvertsTones()) {
		return ours.Codec, sdp.Formats{theirs}
	}
	if established && unshared && path.MayTranscode() && known.Len() > 0 && !known.Has(theirs.Codec) {
		return known[0].Codec, sdp.Formats{theirs}
	}
	return known[0].Codec, path.Instead(known, unshared)
}

// agree handles an SDP answer from one leg. It sets both legs' codecs in the relay, and returns the answer to send on
// the other leg. The call is transcoded if the answer chose a codec that the other leg did not offer.
func (r *round) agree(from media.Side, answer []byte) ([]byte, error) {
	to := from.Other()
	path := r.pathTo(to)
	if r.callerCodec = ""; !r.canDecode() || r.remote[from].Opaque {
		if r.session != nil && !r.remote[from].Opaque { // during a T.38 fax, the codecs are kept for later
			r.session.Agree([2]codec.ID{})
		}
		return path.Annexes(answer)
	}
	offered := r.formatsOf(r.Parties[from].Leg.Sent()) // without a stored offer, nothing is transcoded
	own := codecs.Allowed(r.remote[to].Formats, path.To)
	var chosen [2]codec.ID
	for _, f := range r.remote[from].Formats {
		if offered.Has(f.Codec) {
			chosen = [2]codec.ID{f.Codec, f.Codec}
			break
		}
	}
	replaced := chosen[from] != codec.None && own.Len() > 0 && (!own.Has(chosen[from]) || path.ConvertsTones())
	format := cmp.Or(own.Find(chosen[from]), own.Find(r.session.Format(to).Codec), own[0])
	// If the caller has already heard our early media, keep its codec, because many callers ignore a second SDP answer.
	if kept := own.Find(r.session.Format(to).Codec); to == media.A && r.Spoke && path.MayTranscode() &&
		chosen[from] != codec.None && kept.Codec != codec.None && kept != format && r.session.Admit(kept.Codec, chosen[from]) {
		replaced, format = true, kept
	}
	if replaced {
		chosen[to] = format.Codec
	}
	r.useCodecs(chosen)
	var err error
	if replaced {
		answer, err = path.Replace(answer, sdp.Formats{format})
	} else if chosen[from] != codec.None {
		answer, err = path.AnswerEvents(answer, r.session.Format(from), format)
	}
	if err != nil {
		return nil, err
	}
	return path.Annexes(answer)
}

// useCodecs sets the codec of each leg. The relay then decides how to join the legs.
func (r *round) useCodecs(chosen [2]codec.ID) {
	r.session.Agree(chosen)
	r.setTones(media.A)
	r.setTones(media.B)
	switch a, b := chosen[media.A], chosen[media.B]; {
	case a == b:
	case a == codec.None || b == codec.None:
		r.callerCodec, r.codec = "", cmp.Or(a, b).String()
	default:
		r.callerCodec, r.codec = a.String(), b.String()
	}
}

// SetTones tells the relay each leg's DTMF method and the parameters of our SDP. Call it when the terms have changed.
func (m *Media) SetTones(t Terms) {
	r := round{m, t}
	r.setTones(media.A)
	r.setTones(media.B)
}

// setTones uses only replicated data, so a node that takes over the call reaches the same result.
func (r *round) setTones(side media.Side) {
	p, other, theirs := &r.Parties[side], &r.Parties[side.Other()], &r.remote[side]
	if r.session == nil || p.Vacant || !theirs.RTP.IsValid() {
		return
	}
	mode, ours := p.Profile.DTMF, sdp.ParametersOf(p.Leg.Sent(), r.section)
	tones := media.Tones{Info: mode == directory.DTMFInfo, KeepAudio: p.Profile.NoTranscoding, Menu: r.Menu}
	tones.Inband = mode == directory.DTMFInband && !tones.KeepAudio && (other.Vacant || !other.Profile.NoTranscoding)
	if clock := cmp.Or(r.session.Format(side).Codec.Clock(), theirs.ClockRate); !tones.Inband && (p.Leg.Sent() == nil || ours.Events(clock) != 0) {
		tones.Payload = theirs.Parameters.Events(clock)
	}
	r.session.SetLocal(side, ours)
	r.session.SetTones(side, tones)
}

// Fallback returns the caller's first codec, and the formats that an H.323 callee may use instead of those in our first
// offer; see h323.FallbackHeader.
func (t *Terms) Fallback() (own codec.ID, formats sdp.Formats) {
	if !t.Hunting || t.Parties[media.B].Peer.Transport != sip.H323 || !t.Relayed {
		return own, formats
	}
	offer, _ := sdp.MainStream(t.FirstOffer) // without an offer, there are no formats
	path := t.pathTo(media.B)
	return offer.Known[0].Codec, path.Instead(codecs.Allowed(offer.Known, path.From), true)
}

// acceptFallback treats the codec of the callee's answer as offered, if it is a result of [Terms.Fallback].
func (r *round) acceptFallback(answer []byte) {
	sent := r.Parties[media.B].Leg.Sent()
	own, formats := r.Fallback()
	if formats.Len() == 0 || sdp.Answers(sent, answer) {
		return
	}
	if audio, _ := sdp.MainStream(answer); formats.Has(audio.Known[0].Codec) && r.session.Admit(own, audio.Known[0].Codec) {
		offer, err := sdp.WithFormats(sent, sdp.Formats{audio.Known[0]})
		_, _ = r.sends(media.B, offer, err) // on error, the answer is rejected
	}
}
