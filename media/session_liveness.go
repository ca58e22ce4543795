package media

import (
	"cmp"
	"time"
)

// Heard returns when the latest RTP or RTCP packet from a side arrived, or the zero time if none has.
func (s *Session) Heard(side Side) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := s.legs[side].flow.heard; at > 0 {
		return s.relay.start.Add(at)
	}
	return time.Time{}
}

// Silence returns how long neither side has sent RTP, although the SDP says that both should. It is 0 while the call is
// on hold.
func (s *Session) Silence() time.Duration {
	now := s.relay.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended || !s.legs[A].sending() || !s.legs[B].sending() {
		return 0
	}
	return now - max(s.legs[A].expected(), s.legs[B].expected())
}

// Withhold restricts the media of a party whose SIP messages may have a spoofed source address. The relay sends no RTP
// to the party until it has received RTP from it, so an attacker cannot direct media at a victim. The relay also drops
// the party's own RTP, so an attacker cannot talk without paying. Neither restriction applies if the party uses the
// same IP address for media and SIP.
func (s *Session) Withhold(side Side, on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.legs[side]
	l.withheld = on && l.browser == nil && l.rtp.dest.Addr() != l.remote.Signalling
}

// SetTimeout changes the limits on how long a side may send no RTP.
func (s *Session) SetTimeout(t Timeout) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.policy = Timeout{Alarm: cmp.Or(t.Alarm, defaultAlarm), End: t.End}
}

// Missing reports whether the call has one-way audio because of the given side. That is the case if the side's SDP says
// that it sends RTP, but only the other side has sent any.
func (s *Session) Missing(side Side) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.legs[side]
	return !l.vacant && l.sending() && l.flow.last == 0 && s.legs[side.Other()].flow.last != 0
}
