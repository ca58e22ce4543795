package media

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/pion/rtp"

	"tandem/media/codec"
	"tandem/media/dtmf"
	"tandem/media/sdp"
)

const (
	// noisePayload is the static payload type of comfort noise (RFC 3389).
	noisePayload = 13
	// maxFaxEvents is the maximum number of fax tone events that a transcoder raises. A single event would not be
	// enough, because it may come too early, before the call is answered.
	maxFaxEvents = 8
	// idleAfter is how long a converter continues to send after the last packet from its source. If the source has
	// announced a pause in speech, idleInPause applies instead.
	idleAfter, idleInPause = 500 * time.Millisecond, 30 * time.Second
)

// Agree sets the codec of the audio that is sent to each side. Call it once offer and answer are complete. Each codec
// must be listed in the side's Remote.Formats. If the two codecs differ, the session transcodes between them. If a
// later SDP from a side omits the agreed codec, the side switches to the first codec in that SDP, unless the switch
// would start transcoding.
func (s *Session) Agree(codecs [2]codec.ID) {
	s.change(func() {
		for side, id := range codecs {
			if l := &s.legs[side]; !l.vacant {
				l.format = l.remote.Formats.Find(id)
			}
		}
		s.admitted = 0
	})
}

// Format returns the audio format that the session sends to the caller or callee. It returns the zero Format if no
// codec has been negotiated with that party, or if we cannot encode the negotiated codec.
func (s *Session) Format(side Side) sdp.Format {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := &s.legs[side]; l.vacant {
		return l.agreed.audio
	}
	return s.legs[side].format
}

// Transcodes reports whether the audio is decoded and encoded again, because of the codecs or to convert in-band DTMF.
func (s *Session) Transcodes() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.converts()
}

// converts reports whether the session decodes the audio of either side. The caller holds s.mu.
func (s *Session) converts() bool { return s.legs[A].plan.decodes() || s.legs[B].plan.decodes() }

// converter transcodes the audio from one side to the other. The code that receives packets only puts them into the
// converter's jitter buffer. A separate goroutine decodes, encodes and sends one packet per packet time, so that
// transcoding never delays relayed calls. The goroutine ends when the source falls silent.
type converter struct {
	from, to sdp.Format
	rate     int

	// These fields are guarded by the session's lock.
	running bool
	buffer  jitterBuffer
	heard   time.Duration // when the newest packet arrived

	// Only the transcoding goroutine uses the following fields.
	decoders [codec.End]codec.Decoder
	current  codec.ID // the codec of the latest packet; a source may switch between its codecs
	packet   buffered
	paused   bool    // the source has announced a pause
	noise    float64 // amplitude of the comfort noise that the source has asked for
	pcm      []int16 // decoded audio that has not been sent yet
	detector dtmf.Detector
	fax      bool // a fax tone is sounding
	faxes    int  // how often EventFax has been raised
	out      *packetizer
}

func newConverter(from, to sdp.Format) *converter {
	c := &converter{from: from, to: to, rate: codec.NarrowRate, current: from.Codec, buffer: jitterBuffer{clock: from.Codec.Clock()}}
	if from.Codec.Wide() && to.Codec.Wide() {
		c.rate = codec.WideRate
	}
	if from.Codec == codec.Opus {
		c.buffer.lookahead = from.PacketTime()
	}
	return c
}

// prepare creates the encoder and the DTMF detector if they do not exist yet. This can be slow, so it runs on the
// transcoding goroutine.
func (c *converter) prepare() {
	if c.out == nil {
		c.out, c.detector = newPacketizer(c.to, c.rate), dtmf.NewDetector(c.rate)
	}
}

// joins reports whether c is the current converter between two legs. The caller holds the session's lock.
func (c *converter) joins(from, to *leg) bool {
	return c != nil && from.converter == c && c.from == from.agreed.audio && c.to == to.agreed.audio && from.plan.decodes()
}

// convert takes a received RTP packet for transcoding. s.mu must be held.
func (s *Session) convert(side Side, p *rtp.Packet, now time.Duration) {
	from, peer := &s.legs[side], &s.legs[side.Other()]
	if from.restricted() || s.ended {
		from.drop(DropNoPeer)
		return
	}
	c := from.converter
	if !c.joins(from, peer) {
		c = newConverter(from.agreed.audio, peer.agreed.audio)
		from.converter = c
		s.ownStream(side.Other())
	}
	if !c.buffer.push(p) {
		from.drop(DropLate)
	}
	if c.heard = now; !c.running {
		c.running = true
		// Start from the source's own sequence number and SSRC, so that the receiver does not notice a node failover.
		// With SRTP, sealOwn replaces the SSRC.
		first := rtp.Header{Marker: true, SSRC: p.SSRC, SequenceNumber: p.SequenceNumber}
		first.Timestamp = uint32(uint64(p.Timestamp) * uint64(c.to.Codec.Clock()) / uint64(c.buffer.clock))
		peer.sender.mapped = false
		s.relay.players.Go(func() { s.contained(func() { c.run(s, side, first) }) })
	}
}

// run sends transcoded packets at the packetization interval, until the incoming audio stops or the converter is
// replaced.
func (c *converter) run(s *Session, side Side, next rtp.Header) {
	c.prepare()
	ticker := time.NewTicker(c.to.PacketTime())
	defer ticker.Stop()
	for start, frame := time.Now(), 0; ; {
		due := int(time.Since(start) / c.to.PacketTime())
		for frame = max(frame, due-maxCatchUp); frame <= due; frame++ {
			c.out.header = next
			if !c.step(s, side) {
				return
			}
			next.Marker, next.SequenceNumber, next.Timestamp = false, next.SequenceNumber+1, next.Timestamp+c.out.ticks
		}
		select {
		case <-s.relay.closing:
			return
		case <-ticker.C:
		}
	}
}

// step sends one packet and reports whether the converter continues. It holds the session's lock only while it touches
// shared state, never while it decodes or encodes.
func (c *converter) step(s *Session, side Side) bool {
	from, peer := &s.legs[side], &s.legs[side.Other()]
	for len(c.pcm) < c.out.samples {
		c.decodeNext(s, from)
	}
	pcm := c.pcm[:c.out.samples]
	found := c.detector.Detect(pcm)

	var over, inband bool
	s.locked(func() {
		now := s.relay.now()
		if over = s.ended || !c.joins(from, peer) || c.idle(now, s.retired); over {
			c.running, c.buffer.started, c.pcm = false, false, c.pcm[:0]
			return
		}
		if inband = from.plan.takesTones; inband {
			s.heardTones(side, found, now)
		}
		if found.Fax && !c.fax && c.faxes < maxFaxEvents {
			c.faxes++
			s.raise(EventFax, side)
		}
		c.fax = found.Fax
	})
	if over {
		return false
	}

	if inband && found.Tone { // the receiver gets the key press from sendKeys or in the signalling
		clear(pcm)
	}
	b := c.out.packet(pcm)
	c.pcm = c.pcm[:copy(c.pcm, c.pcm[len(pcm):])]

	s.sendOwn(side.Other(), &c.out.header, func() []byte {
		if peer.playing() || s.ended || from.converter != c {
			return nil
		}
		from.flow.relayed(b)
		return b
	})
	return true
}

// idle reports whether the converter has nothing left to send. The caller holds the session's lock.
func (c *converter) idle(now time.Duration, retired bool) bool {
	limit := idleAfter
	if retired {
		limit = 2 * c.from.PacketTime()
	} else if c.paused {
		limit = idleInPause
	}
	return now-c.heard > limit
}

// decodeNext appends the next packet's audio to c.pcm, or a substitute if the packet is missing or malformed.
func (c *converter) decodeNext(s *Session, from *leg) {
	var due bool
	var gap int
	var id codec.ID
	s.locked(func() {
		if due = c.buffer.pop(&c.packet); !due {
			gap = c.buffer.peek(&c.packet)
		}
		id, _ = from.agreed.content(c.packet.kind)
	})

	before, payload := len(c.pcm), c.packet.payload
	var err error
	switch {
	case !due:
		if fec, ok := c.decoder().(codec.Corrector); ok && gap > 0 && id == c.current {
			c.pcm = fec.Recover(c.pcm, payload, gap)
		}
	case c.packet.kind == noisePayload && len(payload) > 0: // the first byte is the level in -dBov
		c.paused, c.noise = true, math.MaxInt16*math.Pow(10, -float64(max(payload[0]&0x7f, 20))/20)
	case id.Clock() != c.from.Codec.Clock() || c.rate == codec.WideRate && !id.Wide():
		err = codec.ErrPayload
	default:
		c.current, c.noise = id, 0
		c.paused = id == codec.G729 && len(payload)%g729Frame == g729SID // ends with a silence descriptor (RFC 3551 section 4.5.6)
		c.pcm, err = c.decoder().Decode(c.pcm, payload)
	}
	if len(c.pcm) == before {
		c.pcm = c.decoder().Conceal(c.pcm)
		for i := before; i < len(c.pcm) && c.noise > 0; i++ {
			c.pcm[i] = int16((rand.Float64()*2 - 1) * math.Sqrt(3) * c.noise)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		from.drop(DropMalformed)
	}
	c.buffer.advance((len(c.pcm) - before) * int(c.buffer.clock) / c.rate)
}

// decoder returns the decoder of the current codec.
func (c *converter) decoder() codec.Decoder {
	if c.decoders[c.current] == nil {
		c.decoders[c.current] = c.current.NewDecoder(c.rate)
	}
	return c.decoders[c.current]
}
