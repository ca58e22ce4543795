package media

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/pion/rtcp"
)

// The parties' RTCP is forwarded as long as each party gets the other's packets with their original numbers. Otherwise
// the reports would describe a stream that nobody receives, so the relay exchanges its own reports with each party.

const (
	// reportEvery is the interval between the relay's reports to a party (RFC 3550 section 6.2).
	reportEvery = 5 * time.Second
	// ntpEpoch is the number of seconds from 1900 to 1970.
	ntpEpoch = 2208988800
)

// reporter holds the state of the relay's RTCP reports to one party.
type reporter struct {
	due            time.Duration // when the next report is sent; 0 until the relay reports
	packets        uint32        // sender.packets at the previous report
	received, lost uint32        // the party's counts at the previous report
	stamp, stampAt uint32        // the party's latest sender report and its arrival, in units of reportClock
}

// forwardRTCP handles an accepted RTCP packet. Its results are those of admit.
func (s *Session) forwardRTCP(side Side, b []byte, now time.Duration) (out component, to netip.AddrPort, packet []byte) {
	from, peer := &s.legs[side], &s.legs[side.Other()]
	from.flow.counts.RTCP++
	from.flow.heard = now
	s.readFeedback(side, b, now)
	s.copyRTCP(side, false, b)
	if rtcp.PacketType(b[1]) == rtcp.TypeSenderReport && len(b) >= rtcpHeader+senderInfoSize {
		from.reporter.stamp, from.reporter.stampAt = binary.BigEndian.Uint32(b[rtcpHeader+2:]), arrival(now, reportClock)
	}
	if s.renumbers() {
		timeReports(b, &from.flow.roundTrip, &roundTrip{}, now)
		return 0, netip.AddrPort{}, nil
	}
	timeReports(b, &from.flow.roundTrip, &peer.flow.roundTrip, now)
	if out, to = s.rtcpTarget(side.Other()); !to.IsValid() || from.restricted() {
		return from.drop(DropNoPeer)
	}
	if b = s.seal(side.Other(), b, &s.packet.Header); b == nil {
		return from.drop(DropCrypto)
	}
	from.flow.relayed(b)
	return out, to, b
}

// rtcpTarget returns the socket and the address for RTCP to a side. The address is zero if nothing may be sent.
func (s *Session) rtcpTarget(side Side) (component, netip.AddrPort) {
	switch l, other := &s.legs[side], &s.legs[side.Other()]; {
	case !l.reachable():
		return 0, netip.AddrPort{}
	case l.browser != nil, l.remote.Mux && (other.vacant || other.remote.Mux):
		return componentOf(side, false), l.rtp.target()
	default:
		return componentOf(side, true), l.rtcp.target()
	}
}

// report is an RTCP packet that is ready to be sent.
type report struct {
	from   component
	to     netip.AddrPort
	packet []byte
}

// dueReport returns the relay's report to a side, or the zero value if none is due. The caller holds s.mu.
func (s *Session) dueReport(side Side, now time.Duration) (r report) {
	l := &s.legs[side]
	if s.ended || !s.renumbers() || l.remote.Opaque || now < l.reporter.due || l.sender.packets == 0 && l.flow.heard == 0 {
		return r
	}
	if l.reporter.due == 0 {
		l.reporter.due = now + reportEvery/2
		return r
	}
	l.reporter.due = now + reportEvery - watchEvery/2
	if r.from, r.to = s.rtcpTarget(side); !r.to.IsValid() {
		return r
	}
	first, name := l.describeStreams(s.relay.start.Add(now), now), sha256.Sum256([]byte(s.id+side.String()))
	cname := rtcp.NewCNAMESourceDescription(l.sender.ssrc, base64.StdEncoding.EncodeToString(name[:12])) // RFC 7022 section 5
	if b, err := rtcp.Marshal([]rtcp.Packet{first, cname}); err == nil {
		s.copyRTCP(side, true, b)
		r.packet = s.seal(side, b, &s.packet.Header)
	}
	return r
}

// describeStreams returns a sender report, or a receiver report if the party was sent no RTP since the previous report.
func (l *leg) describeStreams(wall time.Time, now time.Duration) rtcp.Packet {
	t, r, f := &l.sender, &l.reporter, &l.flow
	var blocks []rtcp.ReceptionReport
	if received := uint32(f.counts.Packets) - r.received; received > 0 {
		lost := uint64(max(int32(uint32(f.lost())-r.lost), 0))
		block := rtcp.ReceptionReport{
			SSRC: f.counts.SSRC, FractionLost: uint8(lost << 8 / (lost + uint64(received))), TotalLost: uint32(min(f.lost()-f.lostBefore, 1<<23-1)),
			LastSequenceNumber: f.cycles + uint32(f.highest), Jitter: f.jitter / jitterScale,
		}
		if r.stamp != 0 {
			block.LastSenderReport, block.Delay = r.stamp, uint32(max(int32(arrival(now, reportClock)-r.stampAt), 0))
		}
		blocks, r.received, r.lost = append(blocks, block), uint32(f.counts.Packets), uint32(f.lost())
	}
	if l.secure != nil && t.ssrc != l.secure.ownSSRC && (t.own || t.packets == 0) {
		t.ssrc, t.packets, t.octets, r.packets = l.secure.ownSSRC, 0, 0, 0
	} else if t.packets == 0 && t.ssrc == 0 {
		t.ssrc = rand.Uint32()
	}
	if t.packets == r.packets {
		return &rtcp.ReceiverReport{SSRC: t.ssrc, Reports: blocks}
	}
	r.packets = t.packets
	ntp, stamp := uint64(wall.Unix()+ntpEpoch)<<32|uint64(wall.Nanosecond())<<32/uint64(time.Second), t.clockAt(now, l.agreed.clock)
	if l.secure != nil && t.ssrc == l.secure.ownSSRC {
		stamp += t.shift
	}
	f.roundTrip.note(uint32(ntp>>16), arrival(now, reportClock))
	return &rtcp.SenderReport{SSRC: t.ssrc, NTPTime: ntp, RTPTime: stamp, PacketCount: t.packets, OctetCount: t.octets, Reports: blocks}
}
