package media

import (
	"fmt"
	"net/netip"
)

// This file relays between IPv4 and IPv6. A relay can have a twin, which is a service address of the other IP version.
// When a side's media address has that version, its session opens the same four ports on the twin as well. Each packet
// leaves through the socket that matches its destination, so a side can change its version at any time.

// Twin describes the service address of the other IP version. The zero value means that there is none.
type Twin struct {
	IP        netip.Addr
	Advertise netip.Addr // the address written into SDP; if it is not set, the field IP is used
	// Shares is an open relay that uses one of the two addresses too, or nil. The new relay takes its ports from the
	// same pool, so that no port is given to two sessions.
	Shares *Relay
}

// Twin returns the relay's service address of the other IP version, or the zero address.
func (r *Relay) Twin() netip.Addr { return r.cfg.Twin.IP }

// InRange reports whether a port is in the relay's range of media ports.
func (r *Relay) InRange(port uint16) bool {
	return port >= r.cfg.Ports.First && port <= r.cfg.Ports.Last
}

// foreign reports whether a peer has the other IP version than the relay's own address.
func (r *Relay) foreign(peer netip.Addr) bool { return peer.IsValid() && peer.Is4() != r.cfg.IP.Is4() }

// LocalFor is like [Session.Local], for a side that is known only by the address of its signalling.
func (s *Session) LocalFor(side Side, peer netip.Addr) netip.AddrPort {
	cfg := &s.relay.cfg
	if s.relay.foreign(peer) && cfg.Twin.IP.IsValid() {
		return netip.AddrPortFrom(cfg.Twin.Advertise, s.legs[side].port)
	}
	return netip.AddrPortFrom(cfg.Advertise, s.legs[side].port)
}

// openTwin opens the session's ports on the twin, if a peer needs them and they are not open yet.
func (s *Session) openTwin(peer netip.Addr) error {
	r := s.relay
	if !r.foreign(peer) || s.twin.Load() != nil {
		return nil
	}
	if !r.cfg.Twin.IP.IsValid() {
		return fmt.Errorf("%s: other address family than the service address: %w", peer, ErrDestination)
	}
	s.sockets.Lock()
	defer s.sockets.Unlock()
	if s.closed || s.twin.Load() != nil {
		return nil
	}
	return r.attach(s, r.cfg.Twin.IP, func(l link) { s.twin.Store(&l) })
}

// send sends a datagram from the socket that has the IP version of the destination.
func (s *Session) send(from component, b []byte, to netip.AddrPort) error {
	l := s.link.Load()
	if s.relay.foreign(to.Addr()) {
		l = s.twin.Load()
	}
	if l == nil {
		return ErrClosed
	}
	return (*l).send(from, b, to)
}
