package media

import (
	"cmp"
	"time"

	"tandem/media/codec"
	"tandem/media/sdp"
)

// legFormat is everything that a leg has negotiated about the content of its packets.
type legFormat struct {
	Tones
	audio        sdp.Format     // the format in which the party is sent audio; zero if we cannot encode it
	formats      sdp.Formats    // the formats of the party's SDP that we can decode
	theirs, ours sdp.Parameters // from the party's SDP, and from our SDP to the party
	clock        uint32         // RTP clock rate in Hz
	encrypted    bool
	opaque       bool // T.38
}

// treatment says what the relay does with the audio of one direction.
type treatment uint8

const (
	relaying    treatment = iota // payload and payload type stay as they are
	rewriting                    // each packet is changed on its own and keeps its timestamp
	transcoding                  // the audio passes through a jitter buffer, a decoder and an encoder
)

// plan says how the packets and key presses of one leg reach another leg.
type plan struct {
	treatment  treatment
	kernel     bool    // the formats allow the kernel to relay the audio
	opaque     bool    // the datagrams are not RTP
	recodes    bool    // the two codecs differ
	stripsSID  bool    // the receiver has refused the silence descriptors of G.729 Annex B
	takesTones bool    // DTMF tones are detected and removed from the audio
	keys       keyForm // how the receiver gets key presses
	infoKeys   keyForm // how the receiver gets key presses that arrived in the signalling

	latest payloadMapping // see Session.mapping
}

// decodes reports whether the relay reads the audio samples, which counts against the CPU budget.
func (p *plan) decodes() bool { return p.treatment == transcoding || p.recodes || p.takesTones }

// compare chooses between relaying, rewriting and transcoding for the packets from one leg to another. It is the only
// place that does so, for direct and bridged calls alike.
func compare(from, to *legFormat) plan {
	p := plan{opaque: from.opaque && to.opaque, keys: asInfo, infoKeys: asInfo}
	if from.opaque || to.opaque {
		return p
	}
	a, b := from.audio.Codec, to.audio.Codec
	known, g711 := a != codec.None && b != codec.None, a.G711() && b.G711()
	editable := !from.KeepAudio && !to.KeepAudio
	p.recodes = known && a != b
	transcodes := p.recodes && !g711 || known && editable && (from.Inband != to.Inband && !g711 || needsReframing(from, to))

	switch {
	case to.Info:
	case to.Payload != 0:
		p.keys = asEvents
	case transcodes, editable && (b.G711() || to.Inband && b != codec.None):
		p.keys = asTones
	}
	p.takesTones = transcodes && from.Payload == 0 || g711 && editable && from.usesTones() && (p.keys != asTones || from.Inband != to.Inband)
	// A party may send each key as a tone and as INFO. If its tones pass undetected, a second tone would double the key.
	if p.keys != asTones || to.Inband || p.takesTones || !from.usesTones() {
		p.infoKeys = p.keys
	}
	p.stripsSID = a == codec.G729 && b == a && editable && from.annexB() && to.theirs.NoAnnexB

	switch sent := cmp.Or(from.ours.Type(from.theirs.Encoding(from.audio.Payload)), from.audio.Payload); {
	case transcodes:
		p.treatment = transcoding
	case p.recodes, p.takesTones, p.stripsSID, known && mapType(from, to, sent) != sent:
		p.treatment = rewriting
	}
	p.kernel = p.treatment == relaying && !from.encrypted && !to.encrypted
	return p
}

// needsReframing reports whether a sender's packets have a length that the receiver cannot accept.
func needsReframing(from, to *legFormat) bool {
	if from.audio.Codec == codec.ILBC && from.ours.Len() > 0 && to.ours.Len() > 0 && from.audio.Mode30() != to.audio.Mode30() {
		return true
	}
	limit := to.theirs.MaxMillis
	informed := from.ours.MaxMillis != 0 && from.ours.MaxMillis <= limit
	return limit != 0 && !informed && from.ours.Millis > max(limit, to.audio.Millis)
}

// annexB reports whether the party may send G.729 Annex B, which either SDP can forbid (RFC 7261 section 3).
func (f *legFormat) annexB() bool { return !f.theirs.NoAnnexB && !f.ours.NoAnnexB }

// encoding returns the meaning of a dynamic payload type in the party's packets. A party should send with the types
// of our SDP (RFC 3264 section 5.1), but some use the types of their own.
func (f *legFormat) encoding(payloadType uint8) sdp.Encoding {
	if payloadType < sdp.FirstUnassigned {
		return sdp.Encoding{}
	}
	return cmp.Or(f.ours.Encoding(payloadType), f.theirs.Encoding(payloadType))
}

// content returns the codec of the party's packets with a payload type, or reports that they are telephone events.
func (f *legFormat) content(payloadType uint8) (id codec.ID, events bool) {
	if e := f.encoding(payloadType); e != (sdp.Encoding{}) {
		return e.Codec(), e.Events()
	}
	if id = f.formats.ByPayload(payloadType).Codec; id == codec.None && payloadType < sdp.FirstUnassigned {
		id = codec.ByPayload(payloadType)
	}
	return id, f.Payload != 0 && payloadType == f.Payload
}

// mapType returns the payload type that the receiver has chosen for the sender's audio of a payload type.
func mapType(from, to *legFormat, payloadType uint8) uint8 {
	e := from.encoding(payloadType)
	if e != (sdp.Encoding{}) && to.theirs.Encoding(payloadType) == e {
		return payloadType
	}
	if id, _ := from.content(payloadType); to.formats.Has(id) {
		return to.formats.Find(id).Payload
	}
	return cmp.Or(to.theirs.Type(e), payloadType)
}

// payloadMapping says what a sender's packets of one payload type contain, and with which type the receiver gets them.
type payloadMapping struct {
	valid, events bool
	in, out       uint8
	codec         codec.ID
}

// mapping returns the mapping of a payload type in a side's packets. It caches the result, because the type rarely changes.
func (s *Session) mapping(side Side, payloadType uint8) *payloadMapping {
	from, to := &s.legs[side], &s.legs[side.Other()].agreed
	m := &from.plan.latest
	if !m.valid || m.in != payloadType {
		*m = payloadMapping{valid: true, in: payloadType, out: mapType(&from.agreed, to, payloadType)}
		if m.codec, m.events = from.agreed.content(payloadType); m.events {
			m.out = to.Payload
		}
	}
	return m
}

// negotiate derives the leg's format from its two SDPs.
func (l *leg) negotiate() {
	f, r := &l.agreed, &l.remote
	f.audio, f.formats, f.theirs = l.format, r.Formats, r.Parameters
	f.clock, f.encrypted, f.opaque = cmp.Or(l.format.Codec.Clock(), r.ClockRate, sdp.DefaultClock), l.secure != nil || l.browser != nil, r.Opaque
	limit := f.theirs.MaxMillis
	switch tooLong := limit != 0 && f.audio.Millis > limit; {
	case f.opaque:
		f.audio = sdp.Format{}
	case f.audio.Mode30() && !tooLong:
	case f.audio.Mode30(), f.audio.Codec == codec.ILBC && f.ours.Len() > 0 && !f.ours.Mode20:
		f.audio.Millis = 30 // either SDP can demand this mode (RFC 3952 section 5)
	case tooLong:
		f.audio.Millis = uint8(f.audio.Codec.PacketTime(time.Duration(limit) * time.Millisecond).Milliseconds())
	}
}

// SetLocal tells the session the parameters of the SDP that a side was last sent.
func (s *Session) SetLocal(side Side, ours sdp.Parameters) {
	s.change(func() { s.legs[side].agreed.ours = ours })
}

// change runs edit under the session's lock, and then compares the legs again, in the bridged session too.
func (s *Session) change(edit func()) {
	s.locked(func() {
		s.sample(s.relay.now())
		edit()
		s.replan()
	})
	if other := s.bridged.Load(); other != nil {
		other.locked(other.replan)
	}
}

// replan compares the two legs. A vacant leg has the format of the bridged party. The caller holds s.mu.
func (s *Session) replan() {
	a, b := &s.legs[A], &s.legs[B]
	a.negotiate()
	b.negotiate()
	if side := s.vacancy(); s.legs[side].vacant {
		own := s.legs[side.Other()].agreed
		own.Menu = MenuNone // the bridged call has its own menu
		s.party.Store(&own)
		s.legs[side].agreed = legFormat{clock: own.clock}
		if other := s.across(); other != nil && other.party.Load() != nil {
			s.legs[side].agreed = *other.party.Load()
		}
	}
	a.plan, b.plan = compare(&a.agreed, &b.agreed), compare(&b.agreed, &a.agreed)
	s.charge()
}
