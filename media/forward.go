package media

import (
	"net/netip"
	"time"

	"tandem/media/codec"
	"tandem/media/sdp"
)

// Sizes in bytes of the parts of a G.729 payload (RFC 3551 section 4.5.6).
const g729Frame, g729SID = 10, 2

// forward applies a side's plan to an accepted RTP packet or T.38 datagram, which came from the side's party or over the
// bridge. Its results are those of admit. For RTP, s.packet must hold the parsed packet.
func (s *Session) forward(side Side, b []byte, now time.Duration) (out component, to netip.AddrPort, packet []byte) {
	from, peer := &s.legs[side], &s.legs[side.Other()]
	if from.plan.opaque {
		from.flow.last, from.flow.heard = now, now
	} else if b = s.adapt(side, b, now); b == nil {
		return 0, netip.AddrPort{}, nil
	}
	if peer.vacant {
		return 0, netip.AddrPort{}, b
	}
	if to = peer.rtp.target(); !to.IsValid() || from.restricted() || !peer.reachable() || peer.playing() {
		return from.drop(DropNoPeer)
	}
	if !from.plan.opaque {
		if from.heldBy(peer) {
			peer.sender.skip(&s.packet.Header)
			return from.drop(DropNoPeer)
		}
		if b = s.transmit(side.Other(), b, &s.packet.Header, now); b == nil {
			return from.drop(DropCrypto)
		}
	}
	from.flow.relayed(b)
	return componentOf(side.Other(), false), to, b
}

// heldBy reports whether a party's audio is unwanted because the other party holds the call. A bridged party and an
// H.323 device are not told of a hold, so they go on sending.
func (l *leg) heldBy(peer *leg) bool {
	return (l.vacant || l.remote.Direction == sdp.RecvOnly || l.remote.Direction == sdp.Inactive) && !peer.listening()
}

// adapt counts and records an RTP packet, reads its key presses, and changes it in place to the receiver's format. It
// returns nil if the packet is not to be forwarded, for example because the transcoder has taken it.
func (s *Session) adapt(side Side, b []byte, now time.Duration) []byte {
	from, peer, p := &s.legs[side], &s.legs[side.Other()], &s.packet
	from.flow.rtp(&p.Header, len(b), from.agreed.clock, now)
	if peer.playback != nil && peer.playback.Yields {
		peer.playback = nil
		s.charge()
	}
	s.expireKey(side, now)
	m := s.mapping(side, p.PayloadType)
	id, events := m.codec, m.events
	if len(s.taps) > 0 && !events {
		s.tap(side, id, p, now)
	}
	switch {
	case events && !s.readEvents(side, p, now):
		b = nil
	case peer.vacant: // the bridged session adapts the packet
		if id.G711() && from.agreed.Menu != MenuNone && from.agreed.usesTones() {
			s.readTones(side, id, p, now)
		}
	case events:
		p.PayloadType = m.out
	case from.plan.treatment == transcoding, from.plan.recodes && id != codec.None && !id.G711():
		s.convert(side, p, now)
		return nil
	default:
		if id != codec.None {
			from.converter = nil
		}
		if p.PayloadType = m.out; from.plan.treatment == rewriting {
			b = s.rewrite(side, id, b, now)
		}
	}
	if b == nil || peer.keysOut.sending && !events {
		peer.sender.skip(&p.Header)
		return nil
	}
	if p.PayloadType != m.in {
		rewriteRTP(b, &p.Header)
	}
	return b
}

// rewrite changes the audio packet b and its parsed form s.packet as the side's plan demands. It returns nil if nothing
// is left of the packet.
func (s *Session) rewrite(side Side, id codec.ID, b []byte, now time.Duration) []byte {
	from, to, p := &s.legs[side], &s.legs[side.Other()].agreed, &s.packet
	if from.plan.takesTones && id.G711() && s.readTones(side, id, p, now) {
		id.Silence(p.Payload)
	}
	if from.plan.recodes && id.G711() && id != to.audio.Codec {
		id.SwapLaw(p.Payload)
		p.PayloadType = to.audio.Payload
	}
	if from.plan.stripsSID && id == codec.G729 && len(p.Payload)%g729Frame == g729SID && !p.Padding {
		if s.ownStream(side.Other()); len(p.Payload) == g729SID {
			return nil
		}
		return b[:len(b)-g729SID]
	}
	return b
}
