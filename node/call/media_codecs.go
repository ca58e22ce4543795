package call

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"tandem/media"
	"tandem/media/codec"
	"tandem/media/sdp"
	"tandem/node/call/codecs"
	"tandem/node/call/leg"
	"tandem/node/call/verdict"
	"tandem/node/notify/alarm"
	"tandem/sip"
	"tandem/sip/h323"
)

// errNoCPU means that a call needs transcoding, but the node's budget for it is used up.
var errNoCPU = errors.New("the CPU budget for transcoding is used up")

// transcodes reports whether the relay decodes the call's audio.
func (mp *mediaPath) transcodes() bool { return mp.session != nil && mp.session.Transcodes() }

// affordsMusic reports whether the node has enough spare CPU to play music on hold to one party of the call.
func (mp *mediaPath) affordsMusic(to media.Side) bool {
	return mp.session.Format(to).Codec.G711() || mp.transcodes() || mp.listener.relay.HasFreeCPU()
}

// canDecode reports whether the call's audio passes through the relay.
func (mp *mediaPath) canDecode() bool { return mp.relayed && mp.session != nil }

// pathTo returns the profiles that apply to an SDP for a leg.
func (mp *mediaPath) pathTo(to media.Side) codecs.Path {
	return codecs.Path{From: mp.legs[to.Other()].profile(), To: mp.legs[to].profile()}
}

// recordable removes the codecs that we cannot decode from an offer, if the call may be recorded. A first offer without
// any other codec is left as it is, but a call cannot escape its recording by changing to such a codec.
func (mp *mediaPath) recordable(offer []byte) ([]byte, error) {
	if !mp.plan.MayRecord {
		return offer, nil
	}
	switch audio, err := sdp.MainStream(offer); {
	case err != nil || audio.Fax():
		return offer, err
	case audio.Known.Len() > 0:
		return sdp.WithCodecs(offer, audio.Known)
	case mp.steering.recording != nil && mp.session.Format(partyWithout(mp.steering.vacancy)).Codec != codec.None:
		return nil, fmt.Errorf("%s cannot be recorded: %w", audio.Codec, sdp.ErrNoAudio)
	}
	return offer, nil
}

// offerFor converts one leg's SDP offer into the offer for the other leg. The argument refused is true if the receiving
// leg has already rejected the sender's codecs.
func (mp *mediaPath) offerFor(to media.Side, path codecs.Path, body []byte, refused bool) ([]byte, error) {
	body, err := mp.usable(to.Other(), body)
	if err == nil {
		body, err = codecs.Restrict(body, path.From)
	}
	if err != nil {
		return nil, err
	}
	shared, err := codecs.Restrict(body, path.To)
	if err == nil {
		shared, err = mp.recordable(shared)
	}
	if unshared := refused || errors.Is(err, sdp.ErrNoAudio); (unshared || path.ConvertsTones() || mp.legs[to].Sent() != nil) && mp.canDecode() {
		if own, instead := mp.otherFormats(to, path, body, unshared); instead.Len() > 0 {
			if !mp.session.Admit(own, instead.Costliest()) && !mp.transcodes() {
				return nil, errNoCPU
			}
			if shared, err = path.Replace(body, instead); err == nil {
				shared, err = codecs.Restrict(shared, path.To) // the other streams
			}
			if to == media.A {
				mp.callerCodec = instead[0].Codec.String()
			}
		} else if refused {
			err = sdp.ErrNoAudio
		}
	}
	if err == nil && mp.canDecode() {
		shared, err = path.OfferEvents(shared, mp.legs[to.Other()].vacant())
	}
	if err == nil {
		shared, err = path.Annexes(shared)
	}
	if err != nil {
		return nil, err
	}
	return mp.render(to, shared)
}

// otherFormats chooses the codecs for transcoding. It returns the codec that the sender of the offer will use, and the
// formats to offer to the receiving leg. In an established transcoded call, each side keeps its codec.
func (mp *mediaPath) otherFormats(to media.Side, path codecs.Path, offer []byte, unshared bool) (own codec.ID, instead sdp.Formats) {
	audio, _ := sdp.MainStream(offer) // a malformed offer has no formats
	theirs, ours := mp.session.Format(to), mp.session.Format(to.Other())
	established := mp.legs[to].Sent() != nil && theirs.Codec != codec.None
	if established && audio.Known.Has(ours.Codec) && (!audio.Known.Has(theirs.Codec) || path.ConvertsTones()) {
		return ours.Codec, sdp.Formats{theirs}
	}
	if established && unshared && path.MayTranscode() && audio.Known.Len() > 0 && !audio.Known.Has(theirs.Codec) {
		return audio.Known[0].Codec, sdp.Formats{theirs}
	}
	return audio.Known[0].Codec, path.Instead(audio.Known, unshared)
}

// agree handles an SDP answer from one leg. It sets both legs' codecs in the relay, and returns the answer to send on
// the other leg. The call is transcoded if the answer chose a codec that the other leg did not offer.
func (mp *mediaPath) agree(from media.Side, answer []byte) ([]byte, error) {
	to := from.Other()
	path := mp.pathTo(to)
	if mp.callerCodec = ""; !mp.canDecode() || mp.remote[from].Opaque {
		if mp.session != nil && !mp.remote[from].Opaque { // during a T.38 fax, the codecs are kept for later
			mp.session.Agree([2]codec.ID{})
		}
		return path.Annexes(answer)
	}
	offered, _ := sdp.MainStream(mp.legs[from].Sent()) // without a stored offer, nothing is transcoded
	own := codecs.Allowed(mp.remote[to].Formats, path.To)
	var chosen [2]codec.ID
	for _, f := range mp.remote[from].Formats {
		if offered.Known.Has(f.Codec) {
			chosen = [2]codec.ID{f.Codec, f.Codec}
			break
		}
	}
	replaced := chosen[from] != codec.None && own.Len() > 0 && (!own.Has(chosen[from]) || path.ConvertsTones())
	format := cmp.Or(own.Find(chosen[from]), own.Find(mp.session.Format(to).Codec), own[0])
	// If the caller has already heard our early media, keep its codec, because many callers ignore a second SDP answer.
	if kept := own.Find(mp.session.Format(to).Codec); to == media.A && mp.announcer.spoke() && path.MayTranscode() &&
		chosen[from] != codec.None && kept.Codec != codec.None && kept != format && mp.session.Admit(kept.Codec, chosen[from]) {
		replaced, format = true, kept
	}
	if replaced {
		chosen[to] = format.Codec
	}
	mp.useCodecs(chosen)
	var err error
	if replaced {
		answer, err = path.Replace(answer, sdp.Formats{format})
	} else if chosen[from] != codec.None {
		answer, err = path.AnswerEvents(answer, mp.session.Format(from), format)
	}
	if err != nil {
		return nil, err
	}
	return path.Annexes(answer)
}

// useCodecs sets the codec of each leg. The relay then decides how to join the legs.
func (mp *mediaPath) useCodecs(chosen [2]codec.ID) {
	mp.session.Agree(chosen)
	mp.setTones()
	switch a, b := chosen[media.A], chosen[media.B]; {
	case a == b:
	case a == codec.None || b == codec.None:
		mp.callerCodec, mp.codec = "", cmp.Or(a, b).String()
	default:
		mp.callerCodec, mp.codec = a.String(), b.String()
	}
}

// firstTranscoded splits each node's range of call attempt numbers in half. The upper half is for INVITEs that offer
// other codecs after a gateway has rejected the caller's codecs. The attempt number is encoded in the SIP identifiers,
// so a node that takes over the call can tell which codecs were offered.
const firstTranscoded = numbersPerOwner / 2

// refusedBefore reports whether this attempt is a retry after the gateway rejected the caller's codecs.
func (t *attempt) refusedBefore() bool { return retriesMedia(t.number) }

func retriesMedia(attempt uint8) bool { return attempt%numbersPerOwner >= firstTranscoded }

// offerOtherCodecs repeats an INVITE that was rejected because of its codecs, with the codecs that we can transcode to.
// An INVITE without SDP is repeated with the switch's own offer. It returns false if that is impossible or has
// already been tried.
func (h *hunt) offerOtherCodecs(now time.Time, t *attempt) bool {
	forwarded := h.plan.Candidates[t.candidate].Forward != "" // the forwarded call has tried that itself
	if t.req == nil || forwarded || t.refusedBefore() || !h.media.canDecode() {
		return false
	}
	path := codecs.Path{From: &h.plan.Profile, To: &h.plan.Candidates[t.candidate].Profile}
	sent, _ := sdp.MainStream(t.req.Body) // an INVITE without SDP has no formats
	offer, _ := sdp.MainStream(h.setup.offer)
	own := codecs.Allowed(offer.Known, path.From)
	if instead := path.Instead(own, true); !h.setup.late && (instead.Len() == 0 || !own.Has(sent.Known[0].Codec)) {
		return false
	}
	number, ok := h.number(int(t.candidate))
	return ok && h.dial(now, dialing{
		place: place{int(t.candidate), max(number, h.takeover.firstNumber()+firstTranscoded)},
		addr:  netAddr(t.cdr.Address), callee: t.cdr.Callee, interval: t.interval,
	})
}

// fallback returns the formats that an H.323 callee may use instead of those in our first offer; see h323.FallbackHeader.
func (mp *mediaPath) fallback() (own codec.ID, formats sdp.Formats) {
	if mp.phase != hunting || mp.legs[media.B].at.Transport != sip.H323 || !mp.canDecode() {
		return own, formats
	}
	offer, _ := sdp.MainStream(mp.setup.offer) // without an offer, there are no formats
	return offer.Known[0].Codec, mp.pathTo(media.B).Instead(codecs.Allowed(offer.Known, &mp.plan.Profile), true)
}

// offerFallback lists the result of fallback in an INVITE, if the node has CPU time to spare.
func (mp *mediaPath) offerFallback(headers *sip.Headers) {
	if _, formats := mp.fallback(); formats.Len() > 0 && mp.listener.relay.HasFreeCPU() {
		for _, f := range formats[:formats.Len()] {
			headers.Add(h323.FallbackHeader, f.Codec.String())
		}
	}
}

// acceptFallback treats the codec of the callee's answer as offered, if it is a result of fallback.
func (mp *mediaPath) acceptFallback(answer []byte) {
	b := &mp.legs[media.B]
	own, formats := mp.fallback()
	if formats.Len() == 0 || sdp.Answers(b.Sent(), answer) {
		return
	}
	if audio, _ := sdp.MainStream(answer); formats.Has(audio.Known[0].Codec) && mp.session.Admit(own, audio.Known[0].Codec) {
		_, _ = b.sends(sdp.WithFormats(b.Sent(), sdp.Formats{audio.Known[0]})) // on error, the answer is rejected
	}
}

// withoutCPU records that a gateway was skipped because the node has no CPU time left for transcoding.
func (h *hunt) withoutCPU(now time.Time, t *attempt) {
	t.cdr.Skipped = "no CPU for transcoding"
	if o := (verdict.Outcome{Status: 503}); o.Better(h.best) {
		h.best = o
	}
	h.teardown.explain("the call to gateway %s needs transcoding, but %v", t.cdr.Gateway, errNoCPU)
	h.listener.control.noCPU.raise(now, h.listener.control, alarm.Transcoding, "has no CPU left for calls that need transcoding")
}

// switchToFax asks both parties of a transcoded call to change to G.711, because the other codecs destroy fax signals.
// A party that prefers T.38 sends its own re-INVITE, which is forwarded.
func (mp *mediaPath) switchToFax(now time.Time) {
	if mp.phase == talking && mp.offers.pending == nil && mp.session != nil {
		mp.legs[media.A].want(leg.Fax, now)
		mp.legs[media.B].want(leg.Fax, now)
	}
}

// faxOffer returns an offer of G.711. It returns nil if the party can carry a fax already, or may not use G.711.
func (l *party) faxOffer() []byte {
	mp := &l.media
	var formats sdp.Formats
	for _, id := range []codec.ID{mp.session.Format(l.side.Other()).Codec, codec.PCMA, codec.PCMU} {
		if id.G711() {
			formats.Add(sdp.Format{Codec: id, Payload: id.Payload(), Millis: 20})
		}
	}
	formats = codecs.Allowed(formats, l.profile())
	current := mp.session.Format(l.side)
	if current.Codec.G711() || formats.Len() == 0 {
		return nil
	}
	if current.EventKHz == 8 {
		formats[0].Events, formats[0].EventKHz = current.Events, current.EventKHz
	}
	body, err := sdp.WithFormats(l.Sent(), formats)
	if err != nil { // the session has changed to T.38
		return nil
	}
	body, _ = mp.render(l.side, body) // on error, the call keeps its codec
	return body
}
