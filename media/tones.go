package media

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"time"

	"tandem/media/codec"
	"tandem/media/dtmf"

	"github.com/pion/rtp"
)

// ErrDigit means that a digit cannot be sent: it is not a valid key, the side has not negotiated telephone-event, or
// too many digits are queued.
var ErrDigit = errors.New("digit cannot be sent")

// digits lists the DTMF keys by event code (RFC 4733 section 3.2).
const digits = "0123456789*#ABCD"

// Limits and constants for DTMF.
const (
	// maxDigits limits the digits per side that wait to be sent or reported. Nobody types that many during a short
	// stall.
	maxDigits = 32
	// volume is the level of the digits that we send, in -dBm0 (RFC 4733 section 2.3.3).
	volume = 10
	// endPackets is how many times the last packet of a DTMF event is sent (RFC 4733 section 2.5.1.4).
	endPackets = 3
	// minDigit and maxDigit limit the duration of a digit that we send.
	minDigit = 40 * time.Millisecond
	maxDigit = 8 * time.Second
	// eventBody is the length in bytes of a telephone event's payload.
	eventBody = 4
	// releaseAfter is the timeout for a DTMF key press whose end packet never arrives. It is measured from the last
	// packet received.
	releaseAfter = 500 * time.Millisecond
	// maxRecent is how many reported telephone events are remembered, to recognise their late or duplicated packets.
	maxRecent = 16
	// longestSegment is a threshold for the jump in RTP timestamps between two DTMF events. A jump of at least this
	// size means that a very long key press continues in a new segment, not that the key was pressed again (RFC 4733
	// section 2.5.1.3).
	longestSegment = 0xf000
)

// Digit is a key that was pressed.
type Digit struct {
	Key      byte          // one of 0-9 * # A-D
	Duration time.Duration // 0 means 160 ms
}

// Tones configures the DTMF handling of a side.
type Tones struct {
	// Payload is the payload type of telephone-event that the side agreed to, or 0 if there is none. Type 0 itself
	// always means G.711.
	Payload uint8
	// If Take is set, the relay removes DTMF packets (RFC 4733) from this party's RTP and raises EventDigit for each
	// digit. Set it if the other party needs DTMF in another form, such as SIP INFO.
	Take bool
	// Inband means that the side sends and expects its digits as tones in the audio. If it is set for only one side,
	// the audio is decoded so that the digits can be converted.
	Inband bool
}

// tones is the DTMF state of a side.
type tones struct {
	Tones
	taken    []Digit // digits from the side that have yet to be reported
	pressed  pressing
	recent   [maxRecent]eventID // the events that were reported last
	reported int                // number of events ever reported
	queue    []Digit            // digits waiting to be sent to the side
	active   sending
	listener *listener // finds in-band digits while the other side is vacant; may be nil
	replaced position  // the newest packet to the side that a digit has replaced
}

// eventID identifies a telephone event. All packets of an event have the timestamp of its beginning.
type eventID struct {
	ssrc, stamp uint32
	code        byte
}

// pressing is the telephone event that a side is currently sending and that has not been reported yet.
type pressing struct {
	eventID
	held   bool          // the other fields are valid
	length time.Duration // duration so far
	seen   time.Duration // when the event's newest packet arrived
}

// position is an RTP sequence number together with its source.
type position struct {
	ssrc  uint32
	last  uint16
	valid bool
}

// sending is a DTMF telephone event that the relay is sending to one party. The event's packets take the place of the
// audio packets relayed to that party. The stream's sequence numbers and SSRC are therefore unaffected, even after a
// node failover.
type sending struct {
	code      byte
	begun     bool
	stamp     uint32 // timestamp of the event's first packet
	length    uint32 // duration in timestamp units
	ends      int    // end packets still to be sent
	remaining bool
}

// SetTones sets the DTMF handling of a side. Call it for each new SDP from that side.
func (s *Session) SetTones(side Side, t Tones) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.legs[side].tones.Tones = t
	s.charge()
}

// SendDigit queues a DTMF digit for one side of the call. The digit is sent as RFC 4733 events or as in-band tones, in
// place of audio packets from the other side. It is therefore delayed while the other side sends no audio. SendDigit
// returns ErrDigit on failure.
func (s *Session) SendDigit(to Side, d Digit) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.legs[to].tones.enqueue(d)
}

func (d Digit) valid() bool { return strings.IndexByte(digits, d.Key) >= 0 }

func (t *tones) enqueue(d Digit) error {
	if !d.valid() || t.Payload == 0 && !t.Inband || !t.push(d) {
		return ErrDigit
	}
	return nil
}

// push queues a digit for the side. It returns false if the queue is full.
func (t *tones) push(d Digit) bool {
	if len(t.queue) >= maxDigits {
		return false
	}
	d.Duration = min(max(cmp.Or(d.Duration, 160*time.Millisecond), minDigit), maxDigit)
	t.queue = append(t.queue, d)
	return true
}

// heard records a DTMF digit that a party has sent. A zero byte means no digit and is ignored; the digit '0' is not.
func (t *tones) heard(key byte, length time.Duration) {
	if key != 0 && len(t.taken) < maxDigits {
		t.taken = append(t.taken, Digit{Key: key, Duration: length})
	}
}

// listener detects in-band DTMF digits in one party's audio when the call is not transcoded.
type listener struct {
	detector dtmf.Detector
	pcm      []int16
}

// listen searches a G.711 packet for digits.
func (t *tones) listen(p *rtp.Packet, id codec.ID) {
	if !id.G711() {
		return
	}
	if t.listener == nil {
		t.listener = &listener{detector: dtmf.NewDetector(codec.NarrowRate)}
	}
	l, expand := t.listener, codec.FromALaw
	if id == codec.PCMU {
		expand = codec.FromMuLaw
	}
	l.pcm = l.pcm[:0]
	for _, code := range p.Payload {
		l.pcm = append(l.pcm, int16(expand(code)))
	}
	found := l.detector.Detect(l.pcm)
	t.heard(found.Key, found.Length)
}

// takeDigit reports whether a packet is a DTMF telephone event, which the caller must then not relay. A key press spans
// several packets, but is added to t.taken only once, when its first end-of-event packet arrives. If all end-of-event
// packets are lost, the key press is added when the next key press begins or when its packets stop arriving (see
// Session.reportDigits).
func (t *tones) takeDigit(p *rtp.Packet, clock uint32, now time.Duration) bool {
	if t.Payload == 0 || p.PayloadType != t.Payload {
		return false
	}
	stamp := p.Timestamp
	for events := p.Payload; len(events) >= eventBody; events = events[eventBody:] { // RFC 4733 section 2.5.1.5
		length := uint32(binary.BigEndian.Uint16(events[2:]))
		t.press(eventID{p.SSRC, stamp, events[0]}, ticks(length, max(clock, 1)), events[1]&0x80 != 0, now)
		stamp += length
	}
	return true
}

// press records the state of a telephone event from one received packet.
func (t *tones) press(id eventID, length time.Duration, end bool, now time.Duration) {
	if int(id.code) >= len(digits) || slices.Contains(t.recent[:min(t.reported, maxRecent)], id) {
		return
	}
	k := &t.pressed
	if k.held && k.eventID != id {
		if step := id.stamp - k.stamp; id.ssrc == k.ssrc && id.code == k.code && step >= longestSegment && step <= 1<<16 {
			t.remember(k.eventID) // the same key continues in a new segment
			k.eventID = id
		} else {
			t.release()
		}
	}
	*k = pressing{eventID: id, held: true, length: max(k.length, length), seen: now}
	if end {
		t.release()
	}
}

// release ends the current key press and queues its digit to be reported.
func (t *tones) release() {
	t.heard(digits[t.pressed.code], t.pressed.length)
	t.remember(t.pressed.eventID)
	t.pressed = pressing{}
}

func (t *tones) remember(id eventID) {
	t.recent[t.reported%maxRecent] = id
	t.reported++
}

// late reports whether an audio packet is too old to be sent, as can happen with duplicated or reordered packets. A
// packet is too old if we have already sent a DTMF event with the same or a later sequence number. Sending the packet
// could use a sequence number twice.
func (s *position) late(h *rtp.Header) bool {
	if ahead := int16(h.SequenceNumber - s.last); h.SSRC != s.ssrc || ahead > maxStep || ahead < -maxStep {
		s.valid = false
	}
	return s.valid && int16(h.SequenceNumber-s.last) <= 0
}

// replace overwrites an outgoing audio packet with a telephone event if a DTMF digit is waiting to be sent. It modifies
// and truncates the packet b in place, and updates its header h. It returns nil for a packet that arrives too late (see
// position.late).
func (t *tones) replace(b []byte, h *rtp.Header, clock uint32) []byte {
	if t.replaced.late(h) {
		return nil
	}
	a := &t.active
	if !a.remaining {
		if len(t.queue) == 0 || t.Payload == 0 {
			return b
		}
		d := t.queue[0]
		t.queue = t.queue[1:]
		*a = sending{
			code: byte(strings.IndexByte(digits, d.Key)), ends: endPackets, remaining: true,
			length: uint32(d.Duration * time.Duration(max(clock, 1)) / time.Second),
		}
	}
	size := h.MarshalSize()
	if h.Extension || len(b) < size+eventBody {
		return b // the packet has an extension or is too short; use the next packet
	}
	first := !a.begun
	if first {
		a.begun, a.stamp = true, h.Timestamp
	}
	length := h.Timestamp - a.stamp
	end := byte(0)
	if length >= a.length {
		length, end = a.length, 0x80
		a.ends--
		a.remaining = a.ends > 0
	}
	t.replaced = position{h.SSRC, h.SequenceNumber, true}
	b = b[:size+eventBody]
	h.Padding, h.PayloadType, h.Marker, h.Timestamp = false, t.Payload, first, a.stamp
	h.MarshalTo(b) // cannot fail, because b has room for size bytes
	b[size], b[size+1] = a.code, end|volume
	binary.BigEndian.PutUint16(b[size+2:], uint16(min(length, 1<<16-1)))
	return b
}
