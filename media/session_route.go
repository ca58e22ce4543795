package media

import (
	"net/netip"
	"time"

	"github.com/pion/rtp"
)

// route checks one datagram and returns the packet to send, its destination and the socket to send it from. packet is
// nil if the datagram was dropped or sent over a bridge. This is the hot path and does not allocate, except for SRTP.
// With SRTP, b is changed in place and needs srtpOverhead bytes of extra capacity.
func (s *Session) route(at component, b []byte, src netip.AddrPort, now time.Duration) (out component, to netip.AddrPort, packet []byte) {
	s.contained(func() {
		if out, to, packet = s.admit(at, b, src, now); packet != nil && !to.IsValid() {
			b, packet = packet, nil
			s.cross(at.side(), b)
		}
	})
	return out, to, packet
}

// admit checks an incoming media packet under the session's lock, and returns the packet to forward and its
// destination. A packet that is returned without a destination must be sent to the bridged session (see
// Session.Bridge).
func (s *Session) admit(at component, b []byte, src netip.AddrPort, now time.Duration) (out component, to netip.AddrPort, packet []byte) {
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
		timeReports(b, &from.flow.roundTrip, &peer.flow.roundTrip, now)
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
		if len(s.taps) > 0 {
			s.tap(side, &s.packet, now)
		}
		if peer.playback != nil && peer.playback.Yields {
			peer.playback = nil
			s.charge()
		}
		if !peer.vacant && s.converts() {
			s.convert(side, &s.packet, now)
			return 0, netip.AddrPort{}, nil
		}
		if b = s.convertDigits(side, b, &s.packet, now); b == nil {
			return 0, netip.AddrPort{}, nil
		}
	}
	if peer.vacant {
		return 0, netip.AddrPort{}, b
	}
	return s.pass(side, b, rtcp)
}

// convertDigits removes DTMF events from one party's RTP if the other party needs DTMF in a different format. It also
// inserts digits that are waiting to be sent. It returns nil if the packet must not be forwarded.
func (s *Session) convertDigits(side Side, b []byte, p *rtp.Packet, now time.Duration) []byte {
	from, peer := &s.legs[side], &s.legs[side.Other()]
	taken := from.tones.Take && from.tones.takeDigit(p, from.remote.ClockRate, now)
	if from.tones.Take && from.tones.Inband && peer.vacant {
		from.tones.listen(p, from.remote.Formats.ByPayload(p.PayloadType).Codec)
	}
	s.reportDigits(side, now)
	if taken {
		return nil
	}
	if from.tones.Payload != 0 && p.PayloadType == from.tones.Payload {
		if peer.tones.Payload != 0 && peer.tones.Payload != p.PayloadType && len(p.Payload) == eventBody {
			p.PayloadType = peer.tones.Payload // the sides have negotiated separately, as in a bridged call
			rewriteRTP(b, &p.Header)
		}
		return b // do not overwrite the side's own digit with a queued digit
	}
	return peer.tones.replace(b, &p.Header, peer.remote.ClockRate)
}

// reportDigits handles the complete DTMF digits that one party has sent. It reports them with EventDigit or, in a
// transcoded call, queues them to be sent to the other party. s.mu must be held.
func (s *Session) reportDigits(side Side, now time.Duration) {
	t := &s.legs[side].tones
	if t.pressed.held && now-t.pressed.seen >= releaseAfter {
		t.release()
	}
	switch {
	case len(t.taken) == 0:
	case t.Take:
		s.raise(EventDigit, side)
	default:
		for _, d := range t.taken {
			s.legs[side.Other()].tones.push(d)
		}
		t.taken = t.taken[:0]
	}
}

// reachable reports whether media may be sent to a side.
func (l *leg) reachable() bool {
	return l.known && !l.remote.held() && (!l.withheld || l.flow.heard != 0)
}

// pass prepares to forward a packet that was received from one side. It returns the outgoing socket, the destination
// and the packet. For an RTP packet, s.packet must hold the packet's header.
func (s *Session) pass(side Side, b []byte, rtcp bool) (out component, to netip.AddrPort, packet []byte) {
	from, peer := &s.legs[side], &s.legs[side.Other()]
	if from.withheld || !peer.reachable() || peer.playback != nil && !rtcp {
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
		if peer.secure != nil {
			peer.secure.rejoin(&peer.splice, s.packet.SSRC)
		}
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

// routeOpaque is like route, for a stream that is not RTP. It validates the source but does not parse the packet.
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
	if to = peer.rtp.target(); !to.IsValid() || from.withheld || peer.remote.held() || peer.withheld && peer.flow.heard == 0 {
		return from.drop(DropNoPeer)
	}
	from.flow.last, from.flow.heard = now, now
	from.flow.counts.Relayed++
	from.flow.counts.RelayedBytes += uint64(len(b))
	return componentOf(side.Other(), false), to, b
}

// seal encrypts an RTP packet that is being sent to the given side. It returns nil on failure.
func (s *Session) seal(to Side, b []byte) []byte {
	sealed, wrapped := s.legs[to].secure.seal(b, &s.packet.Header)
	trimExtensions(&s.packet.Header)
	if sealed != nil && wrapped {
		s.raise(EventLearned, to)
	}
	return sealed
}

// unseal decrypts an SRTP packet. This must happen before the packet's source address is learned, so that only
// authenticated packets can change the address (RFC 3711 section 3.3). A packet from an unacceptable source is dropped
// without being decrypted.
func (s *Session) unseal(from *leg, at component, b []byte, src netip.AddrPort, now time.Duration) []byte {
	source := &from.rtp
	if at.rtcp() {
		source = &from.rtcp
	}
	if src != source.peer && !source.signalled(src) && !source.learnable(src.Addr(), now) {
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

// acceptRTP validates the source of an RTP packet, and raises an event if the source has just been learned.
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

// followRTP directs RTCP to the host from which the side's RTP arrives.
func (l *leg) followRTP(src netip.AddrPort) {
	if l.rtcp.allow == src.Addr() {
		return
	}
	l.rtcp.allow, l.rtcp.peer = src.Addr(), netip.AddrPort{}
	l.rtcp.dest = netip.AddrPortFrom(src.Addr(), l.rtcp.dest.Port())
}

// acceptRTCP reports whether to accept an RTCP packet from the given source address. If the packet arrived on the RTP
// port, it must pass the RTP source validation. The RTCP port has its own source validation.
func (s *Session) acceptRTCP(l *leg, at component, src netip.AddrPort, now time.Duration) bool {
	switch {
	case !l.known:
		return false
	case !at.rtcp():
		return l.rtp.acceptsSource(src)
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

// oversize counts a datagram that was too long to be read completely.
func (s *Session) oversize(at component) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.legs[at.side()].drop(DropOversize)
	}
}

// unsent corrects the counters for a packet that the operating system failed to send.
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
