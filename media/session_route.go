package media

import (
	"net/netip"
	"time"

	"github.com/pion/rtp"
)

// route judges one datagram and says on which component and where to send what; nothing when
// it is dropped or has crossed a bridge. It is the packet path: no allocation without SRTP. b is
// changed in place when a side has SRTP; it needs srtpOverhead bytes of extra capacity.
func (s *Session) route(at component, b []byte, src netip.AddrPort, now time.Duration) (out component, to netip.AddrPort, packet []byte) {
	if out, to, packet = s.judge(at, b, src, now); packet != nil && !to.IsValid() {
		s.cross(at.side(), packet)
		return 0, to, nil
	}
	return out, to, packet
}

// judge is route within the session. A packet without an address is for the bridge.
func (s *Session) judge(at component, b []byte, src netip.AddrPort, now time.Duration) (out component, to netip.AddrPort, packet []byte) {
	side := at.side()
	s.mu.Lock()
	defer s.mu.Unlock()
	from, peer := &s.legs[side], &s.legs[side.Other()]
	if s.ended {
		return 0, netip.AddrPort{}, nil
	}
	if len(b) > maxPacket {
		return from.drop(DropOversize)
	}
	if from.secure != nil {
		if b = s.unseal(from, at, b, src, now); b == nil {
			return 0, netip.AddrPort{}, nil
		}
	}
	rtcp := isRTCP(b)
	if from.remote.Opaque && peer.remote.Opaque {
		return s.routeOpaque(at, b, src, now)
	}
	if rtcp {
		if !s.acceptRTCP(from, at, src, now) {
			return from.drop(DropSource)
		}
		if from.ring != nil && from.ring.again(b, false, now) {
			return from.drop(DropRing)
		}
		from.flow.counts.RTCP++
		from.flow.heard = now
	} else {
		h := &s.packet.Header
		if at.rtcp() || !parseRTP(&s.packet, b) {
			return from.drop(DropMalformed)
		}
		if !s.acceptRTP(from, side, src, h.SSRC, now) {
			return from.drop(DropSource)
		}
		if from.ring != nil && from.ring.again(b, true, now) {
			return from.drop(DropRing)
		}
		from.flow.rtp(h, len(b), from.remote.ClockRate, now)
		if b = s.convertDigits(side, b, &s.packet); b == nil {
			return 0, netip.AddrPort{}, nil
		}
	}
	if peer.vacant {
		return 0, netip.AddrPort{}, b
	}
	return s.pass(side, b, rtcp)
}

// convertDigits takes the digits out of a side's stream that travel in another way, and puts
// those in that have. It returns nil for a packet that is used up.
func (s *Session) convertDigits(side Side, b []byte, p *rtp.Packet) []byte {
	from, peer := &s.legs[side], &s.legs[side.Other()]
	taken, ended := from.tones.takeDigit(p, from.remote.ClockRate)
	if ended {
		s.raise(EventDigit, side)
	}
	if taken {
		return nil
	}
	return peer.tones.replace(b, &p.Header, peer.remote.ClockRate)
}

// reachable reports whether media may be sent to a side.
func (l *leg) reachable() bool {
	return l.known && !l.remote.held() && (!l.withheld || l.flow.heard != 0)
}

// pass says where a packet from a side goes. Unless the packet is RTCP, s.packet holds its header.
func (s *Session) pass(side Side, b []byte, rtcp bool) (out component, to netip.AddrPort, packet []byte) {
	from, peer := &s.legs[side], &s.legs[side.Other()]
	if !peer.reachable() || peer.playback != nil && !rtcp {
		return from.drop(DropNoPeer)
	}
	out, to = componentOf(side.Other(), rtcp && !(from.remote.Mux && peer.remote.Mux)), peer.rtp.target()
	if out.rtcp() {
		to = peer.rtcp.target()
	}
	if !to.IsValid() {
		return from.drop(DropNoPeer)
	}
	if !rtcp {
		peer.splice.number(b, &s.packet.Header)
	}
	if peer.secure != nil {
		if b = s.seal(side.Other(), b); b == nil {
			return from.drop(DropCrypto)
		}
	}
	from.flow.counts.Relayed++
	from.flow.counts.RelayedBytes += uint64(len(b))
	return out, to, b
}

// routeOpaque is route for a stream that is no RTP: the source rule applies, and
// nothing else is known.
func (s *Session) routeOpaque(at component, b []byte, src netip.AddrPort, now time.Duration) (out component, to netip.AddrPort, packet []byte) {
	side := at.side()
	from, peer := &s.legs[side], &s.legs[side.Other()]
	if at.rtcp() {
		return from.drop(DropMalformed)
	}
	if !s.acceptRTP(from, side, src, 0, now) {
		return from.drop(DropSource)
	}
	if from.ring != nil && from.ring.again(b, false, now) {
		return from.drop(DropRing)
	}
	if to = peer.rtp.target(); !to.IsValid() || peer.remote.held() || peer.withheld && peer.flow.heard == 0 {
		return from.drop(DropNoPeer)
	}
	from.flow.last, from.flow.heard = now, now
	from.flow.counts.Relayed++
	from.flow.counts.RelayedBytes += uint64(len(b))
	return componentOf(side.Other(), false), to, b
}

// seal encrypts a packet to a side; nil: it cannot be.
func (s *Session) seal(to Side, b []byte) []byte {
	sealed, wrapped := s.legs[to].secure.seal(b, &s.packet.Header)
	trimExtensions(&s.packet.Header)
	if sealed != nil && wrapped {
		s.raise(EventLearned, to)
	}
	return sealed
}

// unseal decrypts a packet, before its source can be learned from it (RFC 3711
// section 3.3). A source that could not be believed costs no cryptography.
func (s *Session) unseal(from *leg, at component, b []byte, src netip.AddrPort, now time.Duration) []byte {
	source := &from.rtp
	if at.rtcp() {
		source = &from.rtcp
	}
	if src != source.peer && !source.learnable(src.Addr(), now) {
		from.drop(DropSource)
		return nil
	}
	plain, wrapped := from.secure.open(b, &s.packet.Header)
	trimExtensions(&s.packet.Header)
	if plain == nil {
		from.drop(DropCrypto)
		return nil
	}
	if wrapped {
		s.raise(EventLearned, at.side())
	}
	return plain
}

// acceptRTP applies the source rule and tells the owner what was learned.
func (s *Session) acceptRTP(l *leg, side Side, src netip.AddrPort, ssrc uint32, now time.Duration) bool {
	if !l.known || l.remote.Source == SourceAny && !l.rtp.peer.IsValid() && s.relay.denies(src.Addr()) {
		return false
	}
	switch l.rtp.accept(src, ssrc, now) {
	case refused:
		return false
	case learned:
		s.raise(EventLearned, side)
		if l.remote.Source == SourceAny {
			l.followRTP(src)
			l.relayed = s.relay.bound(src.Addr()).IsValid()
			s.watchRing()
			if !s.anySource {
				s.anySource = true
				s.raise(EventAnySource, side)
			}
		}
	}
	return true
}

// followRTP points RTCP at the source that RTP was learned from.
func (l *leg) followRTP(src netip.AddrPort) {
	if l.rtcp.allow == src.Addr() {
		return
	}
	l.rtcp.allow, l.rtcp.peer = src.Addr(), netip.AddrPort{}
	l.rtcp.dest = netip.AddrPortFrom(src.Addr(), l.rtcp.dest.Port())
}

// acceptRTCP applies the source rule of the socket that the packet came in on.
func (s *Session) acceptRTCP(l *leg, at component, src netip.AddrPort, now time.Duration) bool {
	switch {
	case !l.known:
		return false
	case !at.rtcp():
		return l.rtp.believes(src)
	}
	verdict := l.rtcp.accept(src, 0, now)
	if verdict == learned {
		s.raise(EventLearned, at.side())
	}
	return verdict != refused
}

// drop counts a packet that is not relayed.
func (l *leg) drop(why DropReason) (component, netip.AddrPort, []byte) {
	l.flow.counts.Dropped[why]++
	return 0, netip.AddrPort{}, nil
}

// oversize counts a datagram that an engine did not read in full.
func (s *Session) oversize(at component) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.legs[at.side()].drop(DropOversize)
	}
}

// unsent takes back the count of a packet that the system refused to send.
func (s *Session) unsent(at component, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return // the statistics are final
	}
	c := &s.legs[at.side()].flow.counts
	c.Relayed--
	c.RelayedBytes -= uint64(size)
	c.Dropped[DropSend]++
}
