package media

import (
	"slices"
	"time"

	"github.com/pion/rtp"

	"tandem/media/codec"
	"tandem/media/record"
)

// Listener receives the frames of a tap, as [record.Tap] does. Its methods run under the session's lock, and must not block.
type Listener interface {
	// Add copies a frame, and reports whether the listener wants further frames.
	Add(now time.Time, f record.Frame) bool
	// Close says that the session has ended.
	Close()
}

// Tap copies the audio of both sides to t, after decryption and before transcoding. A bridged session has a party on
// only one side, so the audio from the bridge is recorded as the other side. Telephone events, comfort noise, T.38 and
// the session's own playback are left out. Copying stops when t or the session is closed.
func (s *Session) Tap(t Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		t.Close()
		return
	}
	s.taps = append(s.taps, t)
}

// TapUnencrypted is like Tap, for a listener that must not get the audio of an encrypted call. As soon as a party uses SRTP,
// the session closes the listener and calls withheld, which must not block. The result is false if that is the case already.
func (s *Session) TapUnencrypted(t Listener, withheld func()) (open bool) {
	plain := &plainTap{t, s, withheld}
	if s.locked(func() { open = plain.check() }); open {
		s.Tap(plain)
	}
	return open
}

type plainTap struct {
	Listener
	session  *Session
	withheld func()
}

func (t *plainTap) Add(now time.Time, f record.Frame) bool {
	return t.check() && t.Listener.Add(now, f)
}

// check closes the tap if the call is encrypted, and reports whether it is still open. The caller holds the session's lock.
func (t *plainTap) check() bool {
	if legs := &t.session.legs; legs[A].agreed.encrypted || legs[B].agreed.encrypted {
		t.Close()
		t.withheld()
		return false
	}
	return true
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
	s.copyFrame(frame, now)
	if from := &s.legs[side]; s.speaks && from.vacant && id.G711() && from.agreed.usesTones() {
		s.readTones(side, id, p, now) // the voice needs the keys of the bridged party
	}
}

// copyFrame passes a frame to the taps. The caller holds s.mu.
func (s *Session) copyFrame(frame record.Frame, now time.Duration) {
	at := s.relay.start.Add(now)
	s.taps = slices.DeleteFunc(s.taps, func(t Listener) bool { return !t.Add(at, frame) })
}
