package media

import (
	"math/rand/v2"
	"strings"
	"time"

	"github.com/pion/rtp"
)

// Playback is a sound that a side hears in the place of the other side.
type Playback struct {
	Sound   Sound
	Codec   string // see Playable
	Payload uint8
	// The sound repeats from Start to End. A Start in the past joins it where it is by now.
	Start, End time.Time
}

// Playable reports whether sounds can be played in a codec.
func Playable(codec string) bool {
	return strings.EqualFold(codec, "PCMA") || strings.EqualFold(codec, "PCMU")
}

// Play replaces the playback of a side. One without a sound stops it.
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
		s.relay.players.Go(func() { s.play(to, next) })
	}
}

// play sends a playback as an RTP stream of its own. Its SSRC is new each time, also on a failover
// target: SRTP must never use an index twice.
func (s *Session) play(to Side, p *Playback) {
	ticker := time.NewTicker(streamPtime)
	defer ticker.Stop()
	ssrc := rand.Uint32()
	var h rtp.Header
	muLaw := strings.EqualFold(p.Codec, "PCMU")
	b := make([]byte, rtpHeader, rtpHeader+streamSamples+srtpOverhead)
	for frame := 0; ; {
		due := int(time.Since(p.Start) / streamPtime)
		for frame = max(frame, due-maxCatchUp); frame <= due; frame++ {
			h = rtp.Header{
				Version: rtpVersion, PayloadType: p.Payload, SSRC: ssrc,
				SequenceNumber: uint16(frame), Timestamp: uint32(frame * streamSamples),
			}
			h.MarshalTo(b) // cannot fail, because b has room for the header
			if !s.sendFrame(to, p, p.Sound.appendFrame(b, frame, muLaw), &h, frame) {
				return
			}
		}
		select {
		case <-s.relay.closing:
			return
		case <-ticker.C:
		}
	}
}

// sendFrame sends one packet of a playback, and reports whether that goes on.
func (s *Session) sendFrame(side Side, p *Playback, b []byte, h *rtp.Header, frame int) bool {
	s.mu.Lock()
	l := &s.legs[side]
	if l.playback == p && (s.ended || time.Duration(frame)*streamPtime >= p.End.Sub(p.Start)) {
		l.playback = nil
	}
	playing, to := l.playback == p, l.rtp.target()
	switch direction := l.remote.Direction; {
	case !playing || !l.reachable() || !to.IsValid() || direction == SendOnly || direction == Inactive:
		b = nil
	default:
		if l.splice.number(b, h); l.secure != nil { // bypass seal, whose stored counters belong to the relayed stream
			b = plainOf(l.secure.out.EncryptRTP(b, b, h))
		}
	}
	s.mu.Unlock()
	if b != nil {
		_ = s.link.send(componentOf(side, false), b, to) // lost, as it may be on the way
	}
	return playing
}
