package media

import (
	"net/netip"
	"time"

	"tandem/media/sdp"
)

// This file bridges sessions. One side of a session can be vacant, which means that it has no party. Two such sessions
// on the same relay can be bridged: packets from the party of one session are sent out with the ports and keys of the
// other session. A party can thus be connected to somebody else without being told a new address.

// Vacate disconnects the caller or callee from the media session. The session then stops sending packets to that party,
// accepts no packets from it, and no longer reports RTP timeouts for it.
func (s *Session) Vacate(side Side) {
	s.change(func() {
		l := &s.legs[side]
		l.leaveBrowser()
		l.vacant, l.known, l.remote, l.secure, l.format = true, false, Remote{}, nil, sdp.Format{}
		s.ownStream(side.Other())
	})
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
	var next *Session
	if other := r.bridges[id]; other.wants == s.id && other.session != nil {
		next = other.session
		next.bridged.Store(s)
	}
	s.setBridged(next)
}

// setBridged changes the other end of the bridge, and compares the legs of all affected sessions again.
func (s *Session) setBridged(next *Session) {
	for _, affected := range [...]*Session{s.bridged.Swap(next), s, next} {
		if affected != nil {
			affected.locked(affected.replan)
		}
	}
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

// cross hands an accepted packet to the bridged session, which forwards it as if it had arrived on its vacant side. It
// never holds the locks of both sessions at once.
func (s *Session) cross(side Side, b []byte, now time.Duration) {
	other := s.across()
	if other == nil {
		s.locked(func() { s.legs[side].drop(DropNoPeer) })
		return
	}
	if other == s && len(b) >= rtpHeader {
		b[ssrcOffset] ^= 0x80 // the party would drop packets with its own SSRC as a loop (RFC 3550 section 8.2)
	}
	var out component
	var to netip.AddrPort
	other.locked(func() {
		side = other.vacancy()
		if from := &other.legs[side]; from.vacant && !other.ended && (from.plan.opaque || parseRTP(&other.packet, b)) {
			out, to, b = other.forward(side, b, now)
		}
	})
	if to.IsValid() && other.send(out, b, to) != nil {
		other.unsent(componentOf(side, false), len(b))
	}
}
