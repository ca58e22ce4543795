package media

// A session may have a party on one side only. Two such sessions of a relay can be bridged: what
// the party of one sends leaves by the ports, and with the keys, of the other. So neither party
// has to be told of a new address when it gets somebody else to talk to.

// Vacate takes the party off a side: nothing is sent there, accepted from there or missed.
func (s *Session) Vacate(side Side) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.legs[side]
	l.vacant, l.known, l.remote, l.secure, l.tones.queue = true, false, Remote{}, nil, nil
	s.legs[side.Other()].splice.on = true
}

// Bridge names the session, by its SessionConfig.ID, whose party takes the vacant side. Packets
// pass while each of the two names the other, in whichever order they came to.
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

// bridgeEnd is a session that waits for another one, or has it.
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

// vacancy returns the vacant side. The caller holds s.mu.
func (s *Session) vacancy() Side {
	if s.legs[B].vacant {
		return B
	}
	return A
}

// cross takes an accepted packet of a side over the bridge. The two sessions are never locked
// together.
func (s *Session) cross(side Side, b []byte) {
	other := s.across()
	s.mu.Lock()
	events := s.legs[side].tones.Payload
	if other == nil {
		s.legs[side].drop(DropNoPeer)
	}
	s.mu.Unlock()
	if other != nil {
		other.emit(b, events)
	}
}

// emit sends the party a packet as if it had come from the vacant side, where telephone events
// have the given payload type.
func (s *Session) emit(b []byte, events uint8) {
	s.mu.Lock()
	side, rtcp := s.vacancy(), isRTCP(b)
	from, party := &s.legs[side], &s.legs[side.Other()]
	from.tones.Payload, from.remote.Mux, from.remote.ClockRate = events, party.remote.Mux, party.remote.ClockRate
	switch h := &s.packet.Header; {
	case rtcp:
	case parseRTP(&s.packet, b):
		from.flow.rtp(h, len(b), max(from.remote.ClockRate, 1), s.relay.now())
		event := events != 0 && h.PayloadType == events && party.tones.Payload != 0
		if b = s.convertDigits(side, b, &s.packet); event && b != nil {
			h.PayloadType = party.tones.Payload // each leg has agreed on a number of its own
			rewriteRTP(b, h)
		}
	default:
		b = nil
	}
	if b == nil || s.ended {
		s.mu.Unlock()
		return
	}
	out, to, packet := s.pass(side, b, rtcp)
	s.mu.Unlock()
	if packet != nil && s.link.send(out, packet, to) != nil {
		s.unsent(componentOf(side, rtcp), len(packet))
	}
}

// SendDigitAcross gives a digit to the party at the other end of the bridge, in the way that it
// wants digits. Errors are ErrDigit.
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
