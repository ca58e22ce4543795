package media

import (
	"cmp"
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
func (s *Session) tap(side Side, p *rtp.Packet, now time.Duration) {
	from, peer := &s.legs[side], &s.legs[side.Other()]
	id := from.remote.Formats.ByPayload(p.PayloadType).Codec
	if !s.converts() && !from.vacant { // a sender uses the payload types from the receiver's SDP (RFC 3264 section 5.1)
		id = cmp.Or(peer.remote.Formats.ByPayload(p.PayloadType).Codec, id)
	}
	dynamic := p.PayloadType >= firstDynamic
	if p.PayloadType == noisePayload || len(p.Payload) == 0 || dynamic && id == codec.None && len(p.Payload) == eventBody {
		return
	}
	if dynamic && id == codec.None && (s.converts() || from.vacant || peer.vacant) {
		id = from.format.Codec // the side uses the payload type from our own SDP
	}
	frame := record.Frame{Channel: uint8(side), Codec: id, Timestamp: p.Timestamp}
	if id != codec.None {
		frame.Payload = p.Payload
	}
	at := s.relay.start.Add(now)
	s.taps = slices.DeleteFunc(s.taps, func(t *record.Tap) bool { return !t.Add(at, frame) })
}
