package media

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/pion/rtp"

	"tandem/media/sdp"
)

const (
	// maxStep is the largest jump in a source's sequence numbers that is treated as loss or reordering and passed through.
	maxStep = 100
	// videoClock is the RTP clock rate of all video formats (RFC 3551 section 5).
	videoClock = 90000
	// longestOverlap is how long a call's former node may continue to send after a planned move.
	longestOverlap = 30 * time.Second
)

// sender is the RTP stream to one party. At first, packets keep the numbers of their source. Once the relay adds or
// removes packets, it owns the stream, and numbers all packets in one rising sequence, whichever source they come from.
// A new SSRC may start at any number (RFC 3550 section 5.1), but some phones treat lower numbers as late packets. They
// drop the new stream until its numbers overtake those of the old stream, which takes up to eleven minutes.
type sender struct {
	own    bool   // the relay numbers the packets
	sent   bool   // the field last is valid
	mapped bool   // the field offset is valid
	last   uint16 // highest sequence number that was sent
	offset uint16 // added to the sequence numbers of the source
	first  uint16 // the first sequence number that was sent with the SSRC in the field ssrc

	timed   bool          // the next three fields are valid
	source  uint32        // the SSRC of the current source
	stamp   uint32        // the source's newest timestamp
	stampAt time.Duration // when that timestamp was first sent
	step    uint32        // timestamp units between the source's packets; 0 if unknown
	shift   uint32        // added to the timestamps of the source, if all sources share one SSRC

	resumedAt, interval time.Duration // see Session.Continue

	ssrc            uint32 // the SSRC that the party last received
	packets, octets uint32 // sent with that SSRC (RFC 3550 section 6.4.1)
	total           uint32 // packets sent with any SSRC
}

// clockAt extrapolates the timestamps of the current source to the given time.
func (t *sender) clockAt(now time.Duration, clock uint32) uint32 {
	return t.stamp + arrival(max(now-t.stampAt, 0), clock)
}

// follow makes a packet's source the current source, and sets the packet's sequence number.
func (t *sender) follow(h *rtp.Header, clock uint32, now time.Duration) {
	changed := !t.timed || h.SSRC != t.source
	switch {
	case changed && t.timed:
		t.shift += t.clockAt(max(now, t.stampAt+streamPtime), clock) - h.Timestamp
	case !changed && !h.Marker && h.Timestamp != t.stamp && h.SequenceNumber+t.offset == t.last+1:
		t.step = h.Timestamp - t.stamp
	}
	if changed || h.Timestamp != t.stamp {
		t.timed, t.source, t.stamp, t.stampAt = true, h.SSRC, h.Timestamp, now
	}
	if !t.own || !t.sent {
		t.last, t.sent, t.mapped = h.SequenceNumber, true, true
		return
	}
	step := int16(h.SequenceNumber + t.offset - t.last)
	if !t.mapped || changed || step > maxStep || step < -maxStep {
		t.offset, step = t.next(now)-h.SequenceNumber, 0
		t.mapped, h.Marker = true, true // a talkspurt begins
	}
	t.last += uint16(max(step, 0))
	h.SequenceNumber += t.offset
}

// next takes the next sequence number for a packet that does not continue the numbers of its source.
func (t *sender) next(now time.Duration) uint16 {
	if t.interval > 0 {
		t.last += uint16(min(max(now-t.resumedAt, 0), longestOverlap) / t.interval)
	}
	t.last, t.sent, t.mapped, t.interval = t.last+1, true, false, 0
	return t.last
}

// skip closes the gap that a removed packet would leave in the relay's own numbers.
func (t *sender) skip(h *rtp.Header) {
	if t.own && t.mapped && h.SSRC == t.source && h.SequenceNumber+t.offset == t.last+1 {
		t.offset--
	}
}

// insertion returns the SSRC and the timestamp for packets that interrupt the current source.
func (t *sender) insertion(packet time.Duration, clock uint32, now time.Duration) (ssrc, stamp uint32) {
	if !t.timed {
		t.timed, t.source, t.stampAt = true, rand.Uint32(), now
	}
	return t.source, t.stamp + arrival(max(now-t.stampAt, 0).Truncate(packet)+packet, clock)
}

// ownStream makes the relay number the packets to a side from now on. The caller holds s.mu.
func (s *Session) ownStream(to Side) {
	if l := &s.legs[to]; !l.sender.own {
		l.sender.own = true
		s.raise(EventRenumbered, to)
		if l.secure != nil {
			s.raise(EventLearned, to)
		}
	}
}

// transmit numbers and encrypts an RTP packet for a side, in place. It returns nil if SRTP forbids sending the packet.
func (s *Session) transmit(to Side, b []byte, h *rtp.Header, now time.Duration) []byte {
	l := &s.legs[to]
	// Video is never renumbered, because its feedback messages name the sender's SSRCs and sequence numbers.
	if l.secure != nil && !l.sender.own && l.agreed.clock != videoClock && !l.secure.said.continues(h) {
		s.ownStream(to)
	}
	l.sender.follow(h, l.agreed.clock, now)
	return s.finish(to, b, h)
}

// finish writes a numbered header into its packet, and counts and encrypts the packet. Every RTP packet that user space
// sends passes through it.
func (s *Session) finish(to Side, b []byte, h *rtp.Header) []byte {
	l := &s.legs[to]
	t, size := &l.sender, len(b)-h.MarshalSize()
	switch {
	case l.awaitsKeys():
		return nil
	case l.secure != nil && t.own:
		h.Timestamp += t.shift
		b = l.secure.sealOwn(b, h)
		trimExtensions(h)
	case l.secure != nil:
		b = s.seal(to, b, h)
	case t.own:
		rewriteRTP(b, h)
	}
	if b == nil {
		return nil
	}
	if h.SSRC != t.ssrc {
		t.ssrc, t.packets, t.octets = h.SSRC, 0, 0
	}
	if t.packets == 0 {
		t.first = h.SequenceNumber
	}
	t.packets, t.total, t.octets = t.packets+1, t.total+1, t.octets+uint32(size)
	return b
}

// listening reports whether the party wants the packets that the relay generates.
func (l *leg) listening() bool {
	direction := l.remote.Direction
	return l.reachable() && l.rtp.target().IsValid() && !l.remote.Opaque && direction != sdp.SendOnly && direction != sdp.Inactive
}

// sendOwn sends audio that the relay has encoded, unless the side does not want audio or is being sent a key press. The
// function packet runs while s.mu is held, and returns the packet or nil.
func (s *Session) sendOwn(side Side, h *rtp.Header, packet func() []byte) {
	var b []byte
	var to netip.AddrPort
	s.locked(func() {
		if l, plain := &s.legs[side], packet(); plain != nil && l.listening() && !l.keysOut.sending {
			b, to = s.transmit(side, plain, h, s.relay.now()), l.rtp.target()
		} else {
			l.sender.skip(h)
		}
	})
	if b != nil {
		_ = s.send(componentOf(side, false), b, to) // an error is just packet loss
	}
}

// Renumbers reports whether the relay numbers the packets to either side itself, or will do so when audio arrives.
func (s *Session) Renumbers() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.renumbers()
}

func (s *Session) renumbers() bool {
	a, b := &s.legs[A], &s.legs[B]
	return a.sender.own || b.sender.own || a.plan.treatment == transcoding || b.plan.treatment == transcoding
}

// Sequence returns the highest RTP sequence number sent to a side. It returns false if none is known.
func (s *Session) Sequence(to Side) (uint16, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.legs[to].sender.last, s.legs[to].sender.sent
}

// PacketInterval returns the time between the latest packets to a side. It is at most the negotiated packet time.
func (s *Session) PacketInterval(to Side) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.legs[to]
	return min(ticks(l.sender.step, max(l.agreed.clock, 1)), max(l.agreed.audio.PacketTime(), streamPtime))
}

// Renumber sets the RTP sequence number of the last packet that was sent to a side. The packets that the session sends
// to that side from now on are numbered from last+1.
func (s *Session) Renumber(to Side, last uint16) { s.Continue(to, last, 0) }

// Continue is like Renumber, for a stream that another node may still be sending. It skips one more number for each
// interval that passes before this session's first packet. An interval of 0 skips nothing.
func (s *Session) Continue(to Side, last uint16, interval time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := &s.legs[to].sender
	t.last, t.sent, t.own, t.mapped = last, true, true, false
	t.resumedAt, t.interval = s.relay.now(), interval
}
