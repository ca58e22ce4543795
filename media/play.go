package media

import (
	"math/rand/v2"
	"net/netip"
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
		s.legs[to].splice.on = true
		s.relay.players.Go(func() { s.contained(func() { s.play(to, next) }) })
	}
	s.charge()
}

// play sends a playback as a separate RTP stream. It picks a new SSRC each time, also after a node failover, because
// SRTP must never use a packet index twice.
func (s *Session) play(to Side, p *Playback) {
	for changed := true; changed; {
		format := s.Format(to)
		changed = format.Codec != codec.None && s.playIn(format, to, p, rand.Uint32())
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
			out.header.SSRC, out.header.SequenceNumber, out.header.Timestamp = ssrc, uint16(frame), uint32(frame)*out.ticks
			b := out.packet(p.Sound.appendSamples(pcm, frame*out.samples, out.samples))
			var over, changed bool
			s.sendOwn(to, &out.header, func() []byte {
				l := &s.legs[to]
				if over, changed = l.playback != p || s.ended, l.format != format; over || changed {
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

// sendOwn sends a packet that the relay has encoded, unless the side does not want audio. The function packet runs
// while s.mu is held, and returns the packet or nil.
func (s *Session) sendOwn(side Side, h *rtp.Header, packet func() []byte) {
	var b []byte
	var to netip.AddrPort
	s.locked(func() {
		l := &s.legs[side]
		b, to = packet(), l.rtp.target()
		switch direction := l.remote.Direction; {
		case b == nil:
		case !l.reachable() || !to.IsValid() || direction == sdp.SendOnly || direction == sdp.Inactive:
			b = nil
		default:
			if l.splice.number(b, h); l.secure != nil {
				b = l.secure.sealOwn(b, h)
			}
		}
	})
	if b != nil {
		_ = s.send(componentOf(side, false), b, to) // an error is just packet loss
	}
}
