package media

import (
	"slices"
	"time"

	"github.com/pion/rtp"
)

// Limits of the jitter buffer.
const (
	// jitterMargin is how long before their playback time even the slowest packets should arrive.
	jitterMargin = 20 * time.Millisecond
	// jitterWindow is the number of packets over which the buffer looks for unnecessary delay.
	jitterWindow = 100
	// longestJitter is the maximum duration of audio in the jitter buffer. Excess audio is skipped.
	longestJitter = 300 * time.Millisecond
	// longestJump is the largest tolerated jump in RTP timestamps. A larger jump resets the buffer.
	longestJump = time.Second
	// maxBuffered is the number of packets that the buffer holds. More are dropped.
	maxBuffered = 48
)

// jitterBuffer puts the packets of a stream in order, and delays them just enough for even playback. The delay grows
// whenever a packet comes too late, and shrinks when all packets of a window have come early. Positions and lengths
// are in RTP timestamp units.
type jitterBuffer struct {
	clock     uint32
	lookahead time.Duration // extra delay, so that the packet after a lost packet arrives in time to repair the loss
	started   bool
	ssrc      uint32
	next      uint32     // the position of the audio that is played next
	played    uint32     // the position of the newest packet that has been played
	packets   []buffered // sorted by position; the elements beyond the length keep their memory

	seen     int   // number of packets in the current window
	earliest int32 // how early the slowest packet of the window came
}

// buffered is a packet in the jitter buffer.
type buffered struct {
	stamp   uint32
	kind    uint8 // payload type
	payload []byte
}

func (j *jitterBuffer) ticks(d time.Duration) int32 {
	return int32(d * time.Duration(j.clock) / time.Second)
}

// push stores a copy of a packet. It returns false if the packet is a duplicate, or comes after later packets have been
// played, or if the buffer is full.
func (j *jitterBuffer) push(p *rtp.Packet) bool {
	margin, early := j.ticks(jitterMargin+j.lookahead), int32(p.Timestamp-j.next)
	if !j.started || p.SSRC != j.ssrc || early > j.ticks(longestJump) || early < -j.ticks(longestJump) {
		next := p.Timestamp - uint32(margin)
		*j = jitterBuffer{clock: j.clock, lookahead: j.lookahead, started: true, ssrc: p.SSRC, next: next, played: next - 1, packets: j.packets[:0]}
		early = margin
	}
	if int32(p.Timestamp-j.played) <= 0 {
		if p.Timestamp != j.played && early > -j.ticks(longestJitter) && j.seen > 0 {
			j.next -= uint32(j.ticks(jitterMargin)) // reordering exceeds the delay, so wait longer from now on
			j.seen = 0
		}
		return false
	}
	at, found := slices.BinarySearchFunc(j.packets, p.Timestamp, func(b buffered, stamp uint32) int { return int(int32(b.stamp - stamp)) })
	if found || len(j.packets) == maxBuffered {
		return false
	}
	j.packets = slices.Grow(j.packets, 1)
	unused := j.packets[:len(j.packets)+1][len(j.packets)].payload
	j.packets = slices.Insert(j.packets, at, buffered{p.Timestamp, p.PayloadType, append(unused[:0], p.Payload...)})
	j.measure(max(early, 0))
	return true
}

// measure records how long before its playback time a packet has arrived. It shortens the buffer's delay if packets
// arrive earlier than necessary.
func (j *jitterBuffer) measure(early int32) {
	if j.seen == 0 || early < j.earliest {
		j.earliest = early
	}
	if j.seen++; j.seen == jitterWindow {
		j.skip(j.earliest - j.ticks(jitterMargin+j.lookahead))
	} else if excess := early - j.ticks(longestJitter); excess > 0 {
		j.skip(excess)
	}
}

// skip reduces the jitter buffer's delay by dropping whole packets, up to the given length of audio. It then restarts
// the delay measurement. Dropped packets are not decoded, so a peer that sends too fast causes no extra decoding.
func (j *jitterBuffer) skip(length int32) {
	j.next, j.seen = j.next+uint32(max(length, 0)), 0
	for length > 0 && len(j.packets) > 1 && int32(j.packets[1].stamp-j.next) <= 0 {
		j.played = j.packets[0].stamp
		j.removeFirst(j.packets[0].payload)
	}
}

// removeFirst removes the oldest packet from the jitter buffer. The argument is a spare byte slice, which the buffer
// keeps to store the payload of a later packet.
func (j *jitterBuffer) removeFirst(memory []byte) {
	last := copy(j.packets, j.packets[1:])
	j.packets[last], j.packets = buffered{payload: memory}, j.packets[:last]
}

// pop removes the next packet to play from the jitter buffer and stores it in p. It returns false if that packet is
// missing. A late packet is still played, which increases the delay. The buffer takes over p's previous payload slice
// for reuse. Call the advance method after pop.
func (j *jitterBuffer) pop(p *buffered) bool {
	if len(j.packets) == 0 || int32(j.packets[0].stamp-j.next) > 0 {
		return false
	}
	memory := p.payload
	*p = j.packets[0]
	j.removeFirst(memory)
	j.next, j.played = p.stamp, p.stamp
	return true
}

// peek copies the oldest packet to p, and returns the length of the audio that is missing before it. It returns 0 if the
// buffer is empty.
func (j *jitterBuffer) peek(p *buffered) (gap int) {
	if len(j.packets) == 0 {
		return 0
	}
	first := &j.packets[0]
	*p = buffered{first.stamp, first.kind, append(p.payload[:0], first.payload...)}
	return int(int32(first.stamp - j.next))
}

// advance moves the playback position forward by the length of the audio that has been decoded or concealed.
func (j *jitterBuffer) advance(length int) { j.next += uint32(length) }
