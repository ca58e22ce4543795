package media

import (
	"cmp"
	"net/netip"

	"tandem/media/sdp"
)

// This file bridges sessions. One side of a session can be vacant, which means that it has no party. Two such sessions
// on the same relay can be bridged: packets from the party of one session are sent out with the ports and keys of the
// other session. A party can thus be connected to somebody else without being told a new address.

// Vacate disconnects the caller or callee from the media session. The session then stops sending packets to that party,
// accepts no packets from it, and no longer reports RTP timeouts for it.
func (s *Session) Vacate(side Side) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.legs[side]
	l.vacant, l.known, l.remote, l.secure, l.tones.queue = true, false, Remote{}, nil, nil
	l.format, l.tones.Inband = sdp.Format{}, false
	s.legs[side.Other()].splice.on = true
	s.charge()
}

// Bridge exchanges audio between this session and the session with the given SessionConfig.ID. Each session must have a
// party on only one side; the bridge uses the free side. Packets pass only after both sessions have called Bridge with
// each other's ID, in either order. A session that is bridged to itself echoes its party's audio.
func (s *Session) Bridge(id string) {
	r := s.relay
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, open := r.sessions[s]; !open {
		return
	}
	r.bridges[s.id] = bridgeEnd{s, id}
	other := r.bridges[id]
	if other.wants != s.id {
		s.bridged.Store(nil)
		return
	}
	s.bridged.Store(other.session)
	other.session.bridged.Store(s)
}

// bridgeEnd is a session together with the ID of the session that it wants to be bridged to.
type bridgeEnd struct {
	session *Session
	wants   string
}

// across returns the session at the other end of the bridge, or nil.
func (s *Session) across() *Session {
	if other := s.bridged.Load(); other != nil && other.bridged.Load() == s {
		return other
	}
	return nil
}

// vacancy returns the side of the session that has no party. The caller holds s.mu.
func (s *Session) vacancy() Side {
	if s.legs[B].vacant {
		return B
	}
	return A
}

// ssrcOffset is the position of the SSRC in an RTP packet.
const ssrcOffset = 8

// cross forwards an accepted packet over the bridge. It never holds the locks of both sessions at once.
func (s *Session) cross(side Side, b []byte) {
	other := s.across()
	s.mu.Lock()
	l := &s.legs[side]
	sender := origin{l.tones.Tones, l.format, l.remote.Formats}
	if other == nil {
		s.legs[side].drop(DropNoPeer)
	}
	s.mu.Unlock()
	if other == s {
		if isRTCP(b) {
			return
		}
		b[ssrcOffset] ^= 0x80 // the party would drop packets with its own SSRC as a loop (RFC 3550 section 8.2)
	}
	if other != nil {
		other.emit(b, &sender)
	}
}

// origin holds the media formats of the party that sent a packet from a bridged session.
type origin struct {
	tones   Tones
	format  sdp.Format
	formats sdp.Formats
}

// emit sends a packet from a bridged session to this session's only party. The packet is treated as if it had arrived
// on this session's unused side. The audio is transcoded if the two parties use different codecs.
func (s *Session) emit(b []byte, sender *origin) {
	if out, to, packet := s.admitBridged(b, sender); packet != nil && s.send(out, packet, to) != nil {
		s.unsent(componentOf(out.side().Other(), isRTCP(packet)), len(packet))
	}
}

// admitBridged processes a packet for emit, and returns what to send. The packet is nil if there is nothing to send.
func (s *Session) admitBridged(b []byte, sender *origin) (out component, to netip.AddrPort, packet []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	side, rtcp := s.vacancy(), isRTCP(b)
	from, party := &s.legs[side], &s.legs[side.Other()]
	from.tones.Payload, from.remote.Mux = sender.tones.Payload, party.remote.Mux
	from.remote.ClockRate = cmp.Or(sender.format.Codec.Clock(), party.remote.ClockRate)
	if from.format != sender.format || from.tones.Inband != sender.tones.Inband {
		from.format, from.remote.Formats, from.tones.Inband = sender.format, sender.formats, sender.tones.Inband
		s.charge()
	}
	switch h := &s.packet.Header; {
	case rtcp:
	case parseRTP(&s.packet, b):
		from.flow.rtp(h, len(b), max(from.remote.ClockRate, 1), s.relay.now())
		if len(s.taps) > 0 {
			s.tap(side, &s.packet, s.relay.now())
		}
		if s.converts() {
			s.convert(side, &s.packet, s.relay.now())
			b = nil
			break
		}
		b = s.convertDigits(side, b, &s.packet, s.relay.now())
	default:
		b = nil
	}
	if b == nil || s.ended {
		return out, to, nil
	}
	return s.pass(side, b, rtcp)
}

// SendDigitAcross sends a digit to the party at the other end of the bridge, using that party's DTMF method. It returns
// ErrDigit on failure.
func (s *Session) SendDigitAcross(d Digit) error {
	other := s.across()
	if other == nil || !d.valid() {
		return ErrDigit
	}
	other.mu.Lock()
	defer other.mu.Unlock()
	side := other.vacancy()
	if t := &other.legs[side].tones; t.Take && len(t.taken) < maxDigits {
		t.taken = append(t.taken, d)
		other.raise(EventDigit, side)
		return nil
	}
	return other.legs[side.Other()].tones.enqueue(d)
}
