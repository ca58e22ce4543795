package media

import (
	"math/rand/v2"
	"time"

	"tandem/media/codec"
	"tandem/media/sdp"

	"github.com/pion/rtp"
)

// Playback describes a sound that is played to one side in place of the other side's audio.
type Playback struct {
	Sound Sound
	// The sound loops from Start to End. If Start is in the past, playback begins at the corresponding offset.
	Start, End time.Time
	// If Yields is set, the playback ends as soon as RTP arrives from the other side.
	Yields bool
}

// Play plays a sound to a side in the side's agreed codec (see [Session.Agree]). It replaces any sound that is already
// playing to that side. A Playback with an empty Sound stops the playback.
func (s *Session) Play(to Side, p Playback) {
	var next *Playback
	if p.Sound != "" && s.relay.enter() == nil {
		defer s.relay.opening.Done()
		next = &p
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.legs[to].playback = next; next != nil {
		s.ownStream(to)
		s.relay.players.Go(func() { s.contained(func() { s.play(to, next) }) })
	}
	s.charge()
}

// play sends a playback as a source of its own. It pauses while the side has no codec that we can encode, as happens
// between an offer of a new codec and its answer.
func (s *Session) play(to Side, p *Playback) {
	for more := true; more; {
		var format sdp.Format
		s.locked(func() { format, more = s.legs[to].agreed.audio, s.legs[to].playback == p && !s.ended })
		if format.Codec != codec.None {
			more = more && s.playIn(format, to, p, rand.Uint32())
			continue
		}
		select {
		case <-s.relay.closing:
			more = false
		case now := <-time.After(streamPtime):
			more = more && now.Before(p.End)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.legs[to].playback == p {
		s.legs[to].playback = nil
		s.charge()
	}
}

// playIn plays a sound to one side in the given audio format. It returns false when the playback is over. It returns
// true if it stopped early because that side switched to another format.
func (s *Session) playIn(format sdp.Format, to Side, p *Playback, ssrc uint32) bool {
	out := newPacketizer(format, codec.NarrowRate)
	ticker := time.NewTicker(format.PacketTime())
	defer ticker.Stop()
	pcm := make([]int16, 0, out.samples)
	for frame := 0; ; {
		due := int(time.Since(p.Start) / format.PacketTime())
		for frame = max(frame, due-maxCatchUp); frame <= due; frame++ {
			if time.Duration(frame)*format.PacketTime() >= p.End.Sub(p.Start) {
				return false
			}
			out.header = rtp.Header{SSRC: ssrc, SequenceNumber: uint16(frame), Timestamp: uint32(frame) * out.ticks}
			b := out.packet(p.Sound.appendSamples(pcm, frame*out.samples, out.samples))
			var over, changed bool
			s.sendOwn(to, &out.header, func() []byte {
				l := &s.legs[to]
				if over, changed = l.playback != p || s.ended, l.agreed.audio != format; over || changed {
					return nil
				}
				return b
			})
			if over || changed {
				return !over
			}
		}
		select {
		case <-s.relay.closing:
			return false
		case <-ticker.C:
		}
	}
}

// packetizer builds the RTP packets of a stream that the relay itself encodes.
type packetizer struct {
	encoder codec.Encoder
	payload uint8
	samples int    // audio samples in one packet
	ticks   uint32 // timestamp units in one packet
	header  rtp.Header
	buffer  []byte
}

func newPacketizer(format sdp.Format, rate int) *packetizer {
	millis := int(format.Millis)
	return &packetizer{
		encoder: format.Codec.NewEncoder(rate, format.PacketTime()), payload: format.Payload,
		samples: rate * millis / 1000, ticks: format.Codec.Clock() * uint32(millis) / 1000,
		buffer: make([]byte, rtpHeader, maxPacket+srtpOverhead),
	}
}

// packet encodes one packet with the current header. The result is valid until the next call.
func (p *packetizer) packet(pcm []int16) []byte {
	p.header.Version, p.header.PayloadType = rtpVersion, p.payload
	p.header.MarshalTo(p.buffer) // cannot fail, because the buffer has room for the header
	return p.encoder.Encode(p.buffer, pcm)
}

// playing reports whether the party hears a playback instead of the other side.
func (l *leg) playing() bool { return l.playback != nil && l.agreed.audio.Codec != codec.None }

// Retire notes that another node has taken the session over. Packets that still arrive are forwarded, but the session
// stops its sounds and no longer conceals missing audio, because the party would get two streams.
func (s *Session) Retire() {
	s.Play(A, Playback{})
	s.Play(B, Playback{})
	s.locked(func() { s.retired = true })
}
