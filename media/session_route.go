package media

import (
	"net/netip"
	"time"

	"github.com/pion/rtp"
)

// route checks one datagram and returns the packet to send, its destination and the socket to send it from. packet is
// nil if the datagram was dropped or sent over a bridge. This is the hot path and does not allocate.
// With SRTP, b is changed in place and needs srtpOverhead bytes of extra capacity.
func (s *Session) route(at component, b []byte, src netip.AddrPort, now time.Duration) (out component, to netip.AddrPort, packet []byte) {
	s.contained(func() {
		if len(b) > 0 && b[0]>>6 == 0 && s.negotiates(at, b, src, now) { // RTP starts with its version
			return
		}
		if out, to, packet = s.admit(at, b, src, now); packet != nil && !to.IsValid() {
			b, packet = packet, nil
			s.cross(at.side(), b, now)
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
	from := &s.legs[side]
	if s.ended {
		return 0, netip.AddrPort{}, nil
	}
	if len(b) > maxPacket {
		return from.drop(DropOversize)
	}
	if from.secure != nil || from.browser != nil {
		if b = s.unseal(from, at, b, src, now); b == nil {
			return 0, netip.AddrPort{}, nil
		}
	}
	opaque := from.plan.opaque
	rtcp := !opaque && isRTCP(b)
	var accepted bool
	switch {
	case rtcp:
		accepted = s.acceptRTCP(from, at, src, now)
	case at.rtcp(), !opaque && !parseRTP(&s.packet, b):
		return from.drop(DropMalformed)
	case opaque:
		accepted = s.acceptRTP(from, side, src, 0, now)
	default:
		accepted = s.acceptRTP(from, side, src, s.packet.SSRC, now)
	}
	switch {
	case !accepted:
		return from.drop(DropSource)
	case from.ring != nil && from.ring.again(b, !rtcp && !opaque, now):
		return from.drop(DropRing)
	case rtcp:
		return s.forwardRTCP(side, b, now)
	}
	return s.forward(side, b, now)
}

// reachable reports whether media may be sent to a side.
func (l *leg) reachable() bool {
	return l.known && !l.remote.held() && !l.awaitsKeys() && (!l.restricted() || l.flow.heard != 0 && !l.rtp.strayed)
}

// restricted reports whether the restrictions of [Session.Withhold] apply to a side now.
func (l *leg) restricted() bool { return l.withheld && l.rtp.target().Addr() != l.remote.Signalling }

// seal encrypts a packet for a side, if the side uses SRTP. It returns nil on failure.
func (s *Session) seal(to Side, b []byte, h *rtp.Header) []byte {
	if s.legs[to].secure == nil {
		return b
	}
	sealed, wrapped := s.legs[to].secure.seal(b, h)
	trimExtensions(h)
	if sealed != nil && wrapped {
		s.raise(EventLearned, to)
	}
	return sealed
}

// unseal decrypts an SRTP packet. This must happen before the packet's source address is learned, so that only
// authenticated packets can change the address (RFC 3711 section 3.3). A packet from an unacceptable source is dropped
// without being decrypted.
func (s *Session) unseal(from *leg, at component, b []byte, src netip.AddrPort, now time.Duration) []byte {
	if from.browser != nil {
		return s.unsealBrowser(at, b, src, now)
	}
	source := &from.rtp
	if at.rtcp() {
		source = &from.rtcp
	}
	if src != source.peer && !source.signalled(src) && !source.learnable(src.Addr(), now) {
		if from.drop(DropSource); !at.rtcp() {
			s.noteUnknownSource(at.side(), src, now)
		}
		return nil
	}
	return s.decrypt(from, at.side(), b)
}

// decrypt returns the content of a side's SRTP or SRTCP packet, or nil if the packet is not authentic.
func (s *Session) decrypt(from *leg, side Side, b []byte) []byte {
	plain, wrapped := from.secure.open(b, &s.packet.Header)
	trimExtensions(&s.packet.Header)
	if plain == nil {
		from.drop(DropCrypto)
		return nil
	}
	if wrapped {
		s.raise(EventLearned, side)
	}
	return plain
}

// acceptRTP validates the source of an RTP packet, and raises an event if the source has just been learned.
func (s *Session) acceptRTP(l *leg, side Side, src netip.AddrPort, ssrc uint32, now time.Duration) bool {
	if l.browser != nil { // the packet is authentic, and comes from a checked address
		l.rtp.accept(src, ssrc, now)
		return true
	}
	if !l.known || s.fromFormerParty(side, src) || l.remote.Source == SourceAny && !l.rtp.peer.IsValid() && s.relay.denies(src.Addr()) {
		return false
	}
	switch l.rtp.accept(src, ssrc, now) {
	case refused:
		s.noteUnknownSource(side, src, now)
		return false
	case learned:
		s.raise(EventLearned, side)
		if l.rtp.strayed || l.rtcp.allow == l.rtp.fallback && l.remote.RTCP.Addr() != l.rtp.fallback {
			l.followRTP(src)
		}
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

// unknownSource is the latest source that EventUnknownSource has reported.
type unknownSource struct {
	ip     netip.Addr
	next   time.Duration  // when another source may be reported
	former netip.AddrPort // the locked source before the latest change of the signalling address
}

// unknownSource returns the leg's record of unknown sources. It is created on demand, because most calls have none.
func (l *leg) unknownSource() *unknownSource {
	if l.unknown == nil {
		l.unknown = new(unknownSource)
	}
	return l.unknown
}

// noteUnknownSource reports a packet from an unknown IP address, if the side is silent and so may have moved there. The
// side's former source is reported without any silence, because it shows that the side may not have moved.
func (s *Session) noteUnknownSource(side Side, src netip.AddrPort, now time.Duration) {
	l := &s.legs[side]
	u := l.unknownSource()
	plausible := now-l.expected() >= relearnAfter || src == u.former
	if plausible && now >= u.next && l.remote.Source != SourceStrict && src.Addr() != l.remote.Signalling {
		u.ip, u.next = src.Addr(), now+rivalAfter
		s.raise(EventUnknownSource, side)
	}
}

// UnknownSource returns the IP address that has caused the latest EventUnknownSource of a side. To accept it, make it the side's
// signalling address with [Session.SetRemote].
func (s *Session) UnknownSource(side Side) netip.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.legs[side].unknownSource().ip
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
	case l.browser != nil:
		return true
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
