package media

import (
	"net/netip"
	"slices"
)

// Each side of a session can use its own service address (see Config.Others). The session then opens the same four
// ports on that address as well, so a side can change its address at any time.

// InRange reports whether a port is in the relay's range of media ports.
func (r *Relay) InRange(port uint16) bool {
	return port >= r.cfg.Ports.First && port <= r.cfg.Ports.Last
}

// localFor returns the service address from which a peer is reached: the preferred address if the relay has it and it
// has the peer's IP version, or else the first address of that version. It returns the zero address if there is none.
func (r *Relay) localFor(preferred, peer netip.Addr) netip.Addr {
	fits := func(ip netip.Addr) bool { return !peer.IsValid() || ip.Is4() == peer.Is4() }
	switch {
	case slices.Contains(r.cfg.Others, preferred) && fits(preferred):
		return preferred
	case fits(r.cfg.IP):
		return r.cfg.IP
	}
	if i := slices.IndexFunc(r.cfg.Others, fits); i >= 0 {
		return r.cfg.Others[i]
	}
	return netip.Addr{}
}

// Local returns the address at which a side's RTP is received. RTCP uses the next port.
func (s *Session) Local(side Side) netip.AddrPort {
	ip := s.relay.cfg.IP
	if other := s.via[side].Load(); other != nil {
		ip = other.ip
	}
	return netip.AddrPortFrom(ip, s.legs[side].port)
}

// otherLink holds a session's sockets on one of Config.Others.
type otherLink struct {
	link
	ip netip.Addr
}

// bind makes a side use the service address from which its peer is reached, and opens the ports there if necessary.
func (s *Session) bind(side Side, preferred, peer netip.Addr) error {
	ip := s.relay.localFor(preferred, peer)
	if ip == s.relay.cfg.IP || !ip.IsValid() { // Check has rejected a peer that cannot be reached, unless it is on hold
		s.via[side].Store(nil)
		return nil
	}
	s.sockets.Lock()
	defer s.sockets.Unlock()
	if s.closed {
		return nil
	}
	i := slices.IndexFunc(s.others, func(l *otherLink) bool { return l.ip == ip })
	if i < 0 {
		opened := &otherLink{ip: ip}
		if err := s.relay.attach(s, ip, func(l link) { opened.link = l }); err != nil {
			return err
		}
		i, s.others = len(s.others), append(s.others, opened)
	}
	s.via[side].Store(s.others[i])
	return nil
}

// linkOf returns the sockets from which packets are sent to a side, or nil if they are not open.
func (s *Session) linkOf(side Side) link {
	if other := s.via[side].Load(); other != nil {
		return other.link
	}
	if own := s.link.Load(); own != nil {
		return *own
	}
	return nil
}

// send sends a datagram from one of a side's sockets.
func (s *Session) send(from component, b []byte, to netip.AddrPort) error {
	if l := s.linkOf(from.side()); l != nil {
		return l.send(from, b, to)
	}
	return ErrClosed
}
