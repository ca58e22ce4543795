package media

import (
	"encoding/binary"
	"net/netip"
	"time"
)

// Offsets in bytes (RFC 3550 section 6.4.1).
const (
	packetCountOffset = 12 // in the sender information
	lostOffset        = 4  // in a report block: 8 bits of the fraction lost, and 24 bits of the cumulative number lost
	highestOffset     = 8
	jitterOffset      = 12
)

const (
	// mostInTransit is the number of packets by which a report and the relay's counters may differ because of the delay.
	mostInTransit = 50
	// longestReportPause is the longest usual time between two reports of a party, with a margin (RFC 3550 section 6.3.1).
	longestReportPause = 10 * time.Second
)

// feedback holds what a party's RTCP reports say about the packets that it has sent and received.
type feedback struct {
	sent    uint64 // our packets that the reports cover
	lost    int64  // those that the party has missed; a late packet can lower it
	jitter  jitterMean
	unheard time.Duration

	base      receipt       // the report with which the next report is compared
	based     bool          // base is valid
	fresh     bool          // nothing has interrupted the measurement, so a stream's first report covers the whole stream
	reception bool          // the party has sent a report block, or a sender report
	reached   time.Duration // when a report last showed that our packets arrive
	reachedAt uint32        // sender.total at that time

	reportedAt, longestPause time.Duration // of the party's reports

	claimed, counted uint32 // the packets that the party had sent, and that we had accounted for, at an earlier sender report
	claims           bool   // those two fields are valid
	missing          bool   // a sender report has counted packets that have not arrived
	missingAt        uint64 // flow.counts.Packets at that time
}

// receipt is a report block about our stream, with the state of that stream when the block arrived.
type receipt struct {
	ssrc    uint32
	lost    int32
	highest uint16
	last    uint16 // see sender
	packets uint32
}

// start begins the measurement.
func (r *feedback) start(t *sender, partial bool, now time.Duration) {
	*r = feedback{fresh: !partial, claims: !partial, reached: now, reachedAt: t.total}
}

// interrupt keeps the time of a hold out of the measurement.
func (r *feedback) interrupt(t *sender, now time.Duration) {
	r.based, r.fresh, r.claims, r.missing, r.reached, r.reachedAt = false, false, false, false, now, t.total
}

// readFeedback measures with a compound RTCP packet from a side. The caller holds s.mu.
func (s *Session) readFeedback(side Side, b []byte, now time.Duration) {
	if !s.expectsAudio(side) {
		return
	}
	l := &s.legs[side]
	r, reports, blocks := &s.measurement.feedback[side], 0, 0
	for info, rest := range eachReport(b) {
		if reports++; info != nil {
			r.readClaim(&l.flow, binary.BigEndian.Uint32(info[packetCountOffset:]))
		}
		for ; len(rest) > 0; rest = rest[reportBlockSize:] {
			if blocks++; l.sender.packets > 0 && binary.BigEndian.Uint32(rest) == l.sender.ssrc {
				r.readBlock(&l.sender, rest, l.agreed.clock, now)
			}
		}
	}
	if reports == 0 {
		return
	}
	if blocks == 0 && r.reception { // a party leaves out the block for a source that it has not heard (RFC 3550 section 6.4)
		r.noteUnheard(&l.sender, now)
	}
	if r.reportedAt != 0 {
		r.longestPause = max(r.longestPause, now-r.reportedAt)
	}
	r.reportedAt = now
}

// readClaim compares the number of packets in a sender report with the packets that have arrived or are known to be lost.
func (r *feedback) readClaim(f *flow, claimed uint32) {
	counted := uint32(f.counts.Packets + f.lost())
	if r.claims && int32((claimed-r.claimed)-(counted-r.counted)) > mostInTransit {
		r.missing, r.missingAt = true, f.counts.Packets
	}
	if !r.claims || counted != r.counted { // while nothing arrives, the differences of frequent reports add up
		r.claimed, r.counted = claimed, counted
	}
	r.claims, r.reception = true, true
}

// provesLoss reports whether the party says that it has sent RTP since its last packet arrived.
func (r *feedback) provesLoss(f *flow) bool { return r.missing && r.missingAt == f.counts.Packets }

// reporting reports whether the party sends RTCP, and its next report is not overdue. Its intervals vary by a factor of up
// to three (RFC 3550 section 6.3.1).
func (r *feedback) reporting(f *flow, now time.Duration) bool {
	patience := longestReportPause
	if r.longestPause > 0 {
		patience = min(3*r.longestPause, patience)
	}
	return r.reportedAt != 0 && now-f.heard < patience
}

// readBlock counts the loss that a report block shows since the previous block. The party also misses the packets that
// have never reached the relay. They have left holes in our sequence numbers, and are subtracted.
func (r *feedback) readBlock(t *sender, block []byte, clock uint32, now time.Duration) {
	is := receipt{
		ssrc: t.ssrc, lost: int32(binary.BigEndian.Uint32(block[lostOffset:])) << 8 >> 8,
		highest: uint16(binary.BigEndian.Uint32(block[highestOffset:])), last: t.last, packets: t.packets,
	}
	was, follows := r.base, r.based && r.base.ssrc == is.ssrc
	if r.reception = true; follows && is.highest == was.highest {
		r.noteUnheard(t, now)
		return
	}
	r.reached, r.reachedAt, r.unheard = now, t.total, 0
	if !follows && r.fresh && !r.based {
		was, follows = receipt{last: t.first - 1}, true
	}
	// A report that lags far behind cannot begin a measurement, because the next report would show older holes.
	r.base, r.based = is, follows || is.last-is.highest <= mostInTransit
	sent := int64(is.packets) - int64(was.packets)
	if holes := int64(is.last-was.last) - sent; follows && sent > 0 && holes > -maxMisorder && holes < maxDropout {
		r.sent, r.lost = r.sent+uint64(sent), r.lost+int64(is.lost-was.lost)-holes
		r.jitter.add(ticks(binary.BigEndian.Uint32(block[jitterOffset:]), max(clock, 1)))
	}
}

// noteUnheard records a report that shows none of our new packets. Only the time in which we have sent audio counts.
func (r *feedback) noteUnheard(t *sender, now time.Duration) {
	r.unheard = min(now-r.reached, time.Duration(t.total-r.reachedAt)*streamPtime)
}

// RTCP is an unencrypted compound RTCP packet that the relay has accepted from a party, or has written for it.
type RTCP struct {
	Session     string // SessionConfig.ID
	Side        Side
	Sent        bool // the relay has written the packet
	Local, Peer netip.AddrPort
	Packet      []byte
}

// copyRTCP passes an RTCP packet to Config.CopyRTCP. The caller holds s.mu.
func (s *Session) copyRTCP(side Side, sent bool, b []byte) {
	if s.relay.cfg.CopyRTCP == nil {
		return
	}
	ip := s.relay.cfg.IP
	if s.via[side].Load() != nil {
		ip = s.legs[side].remote.Local
	}
	if at, peer := s.rtcpTarget(side); peer.IsValid() {
		s.relay.cfg.CopyRTCP(RTCP{Session: s.id, Side: side, Sent: sent, Local: s.address(ip, at), Peer: peer, Packet: b})
	}
}
