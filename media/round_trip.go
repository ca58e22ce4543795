package media

import (
	"encoding/binary"
	"iter"
	"time"

	"github.com/pion/rtcp"
)

// Layout of sender and receiver reports, in bytes (RFC 3550 sections 6.4.1 and 6.4.2).
const (
	senderInfoSize  = 20 // follows rtcpHeader in a sender report, and starts with the NTP timestamp
	reportBlockSize = 24
	lsrOffset       = 16 // in a report block: the middle 32 bits of the NTP timestamp of the last sender report
	dlsrOffset      = 20 // in a report block: the delay since that sender report, in units of 1/65536 s
)

// reportClock is the number of units per second in which RTCP states delays.
const reportClock = 1 << 16

// maxRoundTrip is the longest plausible round-trip delay. A longer result comes from a faulty report and is ignored.
const maxRoundTrip = 10 * reportClock

// roundTrip measures the round-trip delay between the relay and one side (RFC 3550 section 6.4.1). The relay
// records when it sends or forwards a sender report to the side. The side's next report identifies
// that sender report (LSR) and states the delay since its arrival (DLSR). The round trip is the elapsed time minus
// DLSR. Times are in units of reportClock.
type roundTrip struct {
	// passed holds the last few RTCP sender reports that were forwarded to this party. The party's receiver report may
	// refer to an older sender report if the newest was lost or is still in transit.
	passed     [3]struct{ stamp, at uint32 }
	sum, count uint64
}

// eachReport yields the sender information and the report blocks of each report in a compound RTCP packet. The sender
// information of a receiver report is nil. It parses the packet by hand, because pion/rtcp would allocate.
func eachReport(b []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(info, blocks []byte) bool) {
		var h rtcp.Header
		for h.Unmarshal(b) == nil && 4*(int(h.Length)+1) <= len(b) {
			packet := b[:4*(int(h.Length)+1)]
			b = b[len(packet):]
			var info, blocks []byte
			switch {
			case h.Type == rtcp.TypeSenderReport && len(packet) >= rtcpHeader+senderInfoSize:
				info, blocks = packet[rtcpHeader:][:senderInfoSize], packet[rtcpHeader+senderInfoSize:]
			case h.Type == rtcp.TypeReceiverReport && len(packet) >= rtcpHeader:
				blocks = packet[rtcpHeader:]
			default:
				continue
			}
			if !yield(info, blocks[:reportBlockSize*min(int(h.Count), len(blocks)/reportBlockSize)]) {
				return
			}
		}
	}
}

// timeReports updates the round-trip measurements of both sides from the reports in a compound RTCP packet.
func timeReports(b []byte, from, to *roundTrip, now time.Duration) {
	at := arrival(now, reportClock)
	for info, blocks := range eachReport(b) {
		if info != nil {
			to.note(binary.BigEndian.Uint32(info[2:]), at)
		}
		from.measure(blocks, at)
	}
}

// note records the time at which an RTCP sender report was forwarded to the side.
func (r *roundTrip) note(stamp, at uint32) {
	copy(r.passed[1:], r.passed[:])
	r.passed[0].stamp, r.passed[0].at = stamp, at
}

// measure updates the average round-trip delay from the RTCP report blocks that one side has sent. It uses only blocks
// that refer to a sender report that we recently forwarded to that side (r.passed).
func (r *roundTrip) measure(blocks []byte, at uint32) {
	for ; len(blocks) > 0; blocks = blocks[reportBlockSize:] {
		stamp, held := binary.BigEndian.Uint32(blocks[lsrOffset:]), binary.BigEndian.Uint32(blocks[dlsrOffset:])
		for _, sent := range r.passed {
			// A zero "last SR" timestamp means that the peer has not received an RTCP sender report yet.
			if elapsed := at - sent.at; stamp != 0 && stamp == sent.stamp && held <= elapsed && elapsed-held <= maxRoundTrip {
				r.sum, r.count = r.sum+uint64(elapsed-held), r.count+1
				break
			}
		}
	}
}

// mean returns the average of the samples, or zero if there are none.
func (r *roundTrip) mean() time.Duration { return ticks(uint32(r.sum/max(r.count, 1)), reportClock) }
