package media

import (
	"cmp"
	"time"
)

// Heard returns when the newest packet of a side came, RTP or RTCP; zero: none has.
func (s *Session) Heard(side Side) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := s.legs[side].flow.heard; at > 0 {
		return s.relay.start.Add(at)
	}
	return time.Time{}
}

// Silence returns how long neither side has sent anything although both should, as their
// SDP says: on hold there is none.
func (s *Session) Silence() time.Duration {
	now := s.relay.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended || !s.legs[A].sending() || !s.legs[B].sending() {
		return 0
	}
	return now - max(s.legs[A].expected(), s.legs[B].expected())
}

// Withhold keeps packets from a side that has not proven where its media is, until it has
// sent one from there. What goes to where its signalling comes from is not kept.
func (s *Session) Withhold(side Side, on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.legs[side]
	l.withheld = on && l.rtp.target().Addr() != l.remote.Signalling
}

// SetTimeout changes what the silence of a side means.
func (s *Session) SetTimeout(t Timeout) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.policy = Timeout{Alarm: cmp.Or(t.Alarm, defaultAlarm), End: t.End}
}
