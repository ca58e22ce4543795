package media

import (
	"slices"
	"time"

	"github.com/pion/rtp"

	"tandem/media/codec"
	"tandem/media/record"
)

// Tap copies the audio of both sides to t, after decryption and before transcoding. A bridged session has a party on
// only one side, so the audio from the bridge is recorded as the other side. Telephone events, comfort noise, T.38 and
// the session's own playback are left out. Copying stops when t or the session is closed.
func (s *Session) Tap(t *record.Tap) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		t.Close()
		return
	}
	s.taps = append(s.taps, t)
}

// tap passes an accepted RTP packet to the taps, and removes the taps that have been closed. The caller holds s.mu.
func (s *Session) tap(side Side, id codec.ID, p *rtp.Packet, now time.Duration) {
	if p.PayloadType == noisePayload || len(p.Payload) == 0 || id == codec.None && len(p.Payload) == eventBody {
		return
	}
	frame := record.Frame{Channel: uint8(side), Codec: id, Timestamp: p.Timestamp}
	if id != codec.None {
		frame.Payload = p.Payload
	}
	at := s.relay.start.Add(now)
	s.taps = slices.DeleteFunc(s.taps, func(t *record.Tap) bool { return !t.Add(at, frame) })
}
