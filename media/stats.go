package media

import (
	"time"

	"github.com/pion/rtp"
)

// DropReason says why a packet was not relayed.
type DropReason uint8

// The drop reasons.
const (
	DropMalformed DropReason = iota // neither RTP nor RTCP
	DropSource                      // rejected by source validation
	DropNoPeer                      // the other side has no address, or is on hold
	DropOversize                    // longer than maxPacket
	DropSend                        // the operating system failed to send the packet
	DropCrypto                      // SRTP: failed authentication, replayed, or could not be encrypted
	DropRing                        // circling in a loop between relay ports
	DropLate                        // transcoding: a duplicate, or too late for the jitter buffer
	DropReasons                     // number of reasons
)

// String returns the reason as a metric label.
func (r DropReason) String() string {
	names := [DropReasons]string{"malformed", "source", "no_peer", "oversize", "send", "crypto", "ring", "late"}
	if r >= DropReasons {
		return "unknown"
	}
	return names[r]
}

// Flow holds the statistics of the packets from one side.
type Flow struct {
	Packets      uint64              // RTP packets accepted from the side
	Bytes        uint64              // UDP payload bytes of the accepted RTP packets
	RTCP         uint64              // RTCP packets, accepted from the side
	Relayed      uint64              // RTP and RTCP packets forwarded to the other side
	RelayedBytes uint64              // UDP payload bytes of the forwarded packets
	Dropped      [DropReasons]uint64 // packets not relayed, indexed by DropReason
	Lost         uint64              // packets lost (RFC 3550 appendix A.3), summed over all SSRCs
	Jitter       time.Duration       // jitter at the newest packet (RFC 3550 appendix A.8)
	MaxJitter    time.Duration       // highest value of Jitter
	RoundTrip    time.Duration       // average delay from the relay to the side and back; zero unless both sides send RTCP
	SSRC         uint32              // the current SSRC
	SSRCs        uint32              // number of SSRCs seen
	PayloadType  uint8               // payload type of the newest packet
	First, Last  time.Time           // arrival of the first and last RTP packet; zero if there was none
}

// Stats holds the statistics of a session for its CDR, counted from Open or Reopen.
type Stats struct {
	From      [2]Flow  // statistics of the packets from each side, indexed by Side
	Audio     [2]Audio // indexed by Side; zero before [Session.Measure]
	AnySource bool     // a source was accepted unverified (SourceAny)
}

// Limits of RFC 3550 appendix A.1 for sequence numbers.
const (
	maxDropout  = 3000 // a larger step forward is a restart, not loss
	maxMisorder = 100  // a smaller step back is reordering
)

// jitterScale is the fixed-point scale factor of the jitter estimate (RFC 3550 appendix A.8).
const jitterScale = 16

// flow counts the packets from one side. Times are relative to the start of the relay.
type flow struct {
	counts      Flow // Lost, Jitter, MaxJitter, RoundTrip, First and Last are filled in by report
	first, last time.Duration
	heard       time.Duration // when the newest RTP or RTCP packet arrived
	voiceType   uint8         // payload type of the newest packet that was not comfort noise

	base, highest uint16 // first and highest sequence number of the current SSRC
	cycles        uint32 // 65,536 times the number of sequence number wraps
	restart       uint32 // the sequence number that would confirm a restart, or noRestart
	received      uint64 // packets received since the sequence last restarted
	lostBefore    uint64 // packets lost before the sequence last restarted

	transit, timestamp uint32
	jitter, maxJitter  uint32 // in timestamp units, multiplied by jitterScale

	roundTrip roundTrip
}

// noRestart is the value of flow.restart that matches no packet, because it lies outside the 16-bit range of sequence
// numbers.
const noRestart = 1 << 16

// rtp counts an accepted RTP packet.
func (f *flow) rtp(h *rtp.Header, size int, clock uint32, now time.Duration) {
	c := &f.counts
	if c.Packets == 0 {
		f.first = now
	}
	if c.Packets == 0 || h.SSRC != c.SSRC {
		c.SSRC = h.SSRC
		c.SSRCs++
		f.begin(h)
		f.transit = arrival(now, clock) - h.Timestamp
	} else {
		f.sequence(h)
		// Packets of one DTMF event share a timestamp (RFC 4733 section
		// 2.5.1.2); their arrival says nothing about jitter.
		if h.Timestamp != f.timestamp {
			f.interarrival(arrival(now, clock) - h.Timestamp)
		}
	}
	f.timestamp = h.Timestamp
	f.last, f.heard = now, now
	c.Packets++
	c.Bytes += uint64(size)
	if c.PayloadType = h.PayloadType; h.PayloadType != noisePayload {
		f.voiceType = h.PayloadType
	}
}

// relayed counts a packet that is sent to the other side.
func (f *flow) relayed(b []byte) {
	f.counts.Relayed++
	f.counts.RelayedBytes += uint64(len(b))
}

// begin starts counting a new series of sequence numbers, like init_seq in RFC 3550 appendix A.1.
func (f *flow) begin(h *rtp.Header) {
	f.lostBefore = f.lost()
	f.base, f.highest, f.cycles, f.received = h.SequenceNumber, h.SequenceNumber, 0, 1
	f.restart = noRestart
}

// sequence implements update_seq of RFC 3550 appendix A.1, without the probation period, which source validation has
// already covered. A packet whose number is far from the current sequence does not count as received.
func (f *flow) sequence(h *rtp.Header) {
	step := h.SequenceNumber - f.highest
	switch {
	case step < maxDropout:
		if h.SequenceNumber < f.highest {
			f.cycles += 1 << 16
		}
		f.highest = h.SequenceNumber
	case step > 1<<16-maxMisorder: // a late or duplicate packet
	case uint32(h.SequenceNumber) == f.restart:
		f.begin(h) // two consecutive packets confirm that the sender has restarted
		return
	default:
		f.restart = uint32(h.SequenceNumber + 1)
		return
	}
	f.received++
}

// lost returns the number of lost packets (RFC 3550 appendix A.3), summed over all restarts of the sequence. Duplicates
// cannot make the result negative.
func (f *flow) lost() uint64 {
	if f.received == 0 {
		return f.lostBefore
	}
	expected := uint64(f.cycles) + uint64(f.highest) - uint64(f.base) + 1
	return f.lostBefore + expected - min(expected, f.received)
}

// interarrival updates the jitter estimate (RFC 3550 appendix A.8).
func (f *flow) interarrival(transit uint32) {
	d := int32(transit - f.transit)
	f.transit = transit
	if d < 0 {
		d = -d
	}
	f.jitter += uint32(d) - (f.jitter+jitterScale/2)/jitterScale
	f.maxJitter = max(f.maxJitter, f.jitter)
}

// report returns the statistics of the RTP stream, such as packet loss, jitter and round-trip time.
func (f *flow) report(start time.Time, clock uint32) Flow {
	c := f.counts
	c.Lost = f.lost()
	c.Jitter = ticks(f.jitter/jitterScale, clock)
	c.MaxJitter = ticks(f.maxJitter/jitterScale, clock)
	c.RoundTrip = f.roundTrip.mean()
	if c.Packets > 0 {
		c.First, c.Last = start.Add(f.first), start.Add(f.last)
	}
	return c
}

// arrival converts a time to timestamp units. It handles whole seconds separately, because the product of nanoseconds
// and clock rate would overflow after a few days.
func arrival(now time.Duration, clock uint32) uint32 {
	seconds, rest := uint64(now/time.Second), uint64(now%time.Second)
	return uint32(seconds*uint64(clock) + rest*uint64(clock)/uint64(time.Second))
}

// ticks converts RTP timestamp units to a duration.
func ticks(n, clock uint32) time.Duration {
	return time.Duration(n) * time.Second / time.Duration(clock)
}
