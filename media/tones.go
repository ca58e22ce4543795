package media

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"tandem/media/codec"
	"tandem/media/dtmf"

	"github.com/pion/rtp"
)

// ErrDigit means that a digit cannot be sent in RTP: it is not a valid key, the side needs it in the signalling, or too
// many digits are queued.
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
	// minTone is the shortest DTMF tone that we send (ETSI ES 201 235-2 asks for 65 ms).
	minTone = 70 * time.Millisecond
	// usualDigit is the duration of a digit whose sender has stated none.
	usualDigit = 160 * time.Millisecond
	// reportAfter is how long a key may be held before it is reported without waiting for its release.
	reportAfter = 200 * time.Millisecond
	// sameKeyWithin is the longest pause after which the same key in another form counts as the same key press.
	sameKeyWithin = 500 * time.Millisecond
	// endOfEvent is the E bit in the second byte of a telephone event (RFC 4733 section 2.3.2).
	endOfEvent = 0x80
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
	// Info means that the side expects its digits in the signalling, even if it has agreed to telephone events.
	Info bool
	// Inband means that the side sends and expects its digits as tones, even with a codec other than G.711.
	Inband bool
	// KeepAudio forbids changing the audio between two sides that have the same codec.
	KeepAudio bool
	// Menu says whether the side's key presses raise EventDigit. It applies only while the other side is vacant.
	Menu MenuMode
}

// usesTones reports whether tones are the side's only agreed form of DTMF.
func (t Tones) usesTones() bool { return t.Payload == 0 && !t.Info }

// MenuMode says what a voice menu does with a party's key presses.
type MenuMode uint8

// The menu modes.
const (
	MenuNone    MenuMode = iota // only the other party gets the keys
	MenuWatches                 // the menu and the other party get the keys
	MenuTakes                   // only the menu gets the keys
)

// keyForm is a way to transport a key press. Forms can be combined as a bit mask.
type keyForm uint8

const (
	asEvents keyForm = 1 << iota // RFC 4733
	asTones                      // in the audio
	asInfo                       // SIP INFO, H.245 or Q.931
)

// keysIn merges the forms in which one party sends DTMF into one stream of key presses.
type keysIn struct {
	pressed pressing
	history [8]pastKey  // the latest key presses, oldest first
	taken   []Digit     // to be reported with EventDigit
	timer   *time.Timer // see reportLater; may be nil

	recent   [maxRecent]pastEvent // the telephone events that ended last
	finished int                  // number of events that have ended

	detector *dtmf.Detector // for audio that is not transcoded; may be nil
	next     rtp.Header     // the SSRC, sequence number and timestamp that would continue the detector's audio
}

// keysIn returns the state of the party's key presses. It is created on demand, because most calls have none.
func (l *leg) keysIn() *keysIn {
	if l.keys == nil {
		l.keys = new(keysIn)
	}
	return l.keys
}

// eventID identifies a telephone event. All packets of an event have the timestamp of its beginning.
type eventID struct {
	ssrc, stamp uint32
	code        byte
}

// pastEvent is a telephone event, and whether its packets are forwarded.
type pastEvent struct {
	eventID
	passes bool
}

// pastKey is a key press with the forms in which it has arrived.
type pastKey struct {
	key   byte
	forms keyForm
	seen  time.Duration
}

// pressing is the key that a party is holding down. Its form is 0 if there is none.
type pressing struct {
	Digit
	pastEvent
	form     keyForm
	seen     time.Duration // when the newest packet arrived
	reported bool          // call control needs no further report
	out      *outgoingKey  // the copy that the relay generates for the other party; may be nil
}

// SetTones sets the DTMF handling of a side. Call it for each new SDP from or to that side.
func (s *Session) SetTones(side Side, t Tones) {
	s.change(func() { s.legs[side].agreed.Tones = t })
}

// Signalled records a key press that a side has sent in the signalling. It returns false if the same key press has
// already arrived in RTP, and must therefore be ignored.
func (s *Session) Signalled(from Side, d Digit) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.legs[from].keysIn().repeats(d.Key, asInfo, s.relay.now())
}

// repeats records the start of a key press, and reports whether it has already arrived in another form.
func (in *keysIn) repeats(key byte, form keyForm, now time.Duration) bool {
	for i := range in.history {
		if past := &in.history[i]; past.key == key && past.forms&form == 0 && now-past.seen < sameKeyWithin {
			past.forms |= form
			return true
		}
	}
	in.history[copy(in.history[:], in.history[1:])] = pastKey{key, form, now}
	return false
}

// pressKey begins a key press in a side's RTP, and decides how the other party gets it.
func (s *Session) pressKey(side Side, key byte, form keyForm, id eventID, now time.Duration) {
	s.releaseKey(side)
	from, peer := &s.legs[side], &s.legs[side.Other()]
	k := &from.keys.pressed
	*k = pressing{Digit: Digit{Key: key}, pastEvent: pastEvent{eventID: id}, form: form}
	switch {
	case from.keys.repeats(key, form, now), from.restricted() && !peer.vacant:
		k.reported = true
	case form == asEvents && s.passesEvents(side, id.ssrc):
		k.passes = true
	case !peer.vacant && from.plan.keys != asInfo:
		if k.out = (&outgoingKey{Digit: k.Digit, held: true}); !s.queueKey(side.Other(), k.out) {
			from.drop(DropNoPeer)
		}
	}
	if from.agreed.Menu != MenuNone || !k.passes && k.out == nil {
		s.reportLater(side)
	}
}

// reportLater reports a side's new key press after reportAfter, even if the key is still held or its packets have stopped.
func (s *Session) reportLater(side Side) {
	in := s.legs[side].keys
	if in.timer != nil {
		in.timer.Reset(reportAfter)
		return
	}
	in.timer = time.AfterFunc(reportAfter, func() {
		s.contained(func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if !s.ended && s.legs[side].holdsKey() {
				s.reportKey(side)
			}
		})
	})
}

// passesEvents reports whether a side's telephone events fit into the stream to the other side as they are.
func (s *Session) passesEvents(side Side, ssrc uint32) bool {
	from, peer := &s.legs[side], &s.legs[side.Other()]
	if peer.vacant {
		return from.agreed.Menu != MenuTakes
	}
	shifted := peer.secure != nil && peer.sender.own && ssrc != peer.sender.source // the event could get several timestamps
	return from.plan.keys == asEvents && from.plan.treatment != transcoding && !peer.keysOut.sending && !peer.playing() && !shifted
}

// holdKey updates the duration of a side's current key press.
func (s *Session) holdKey(side Side, length, now time.Duration) {
	in := s.legs[side].keys
	k := &in.pressed
	k.Duration, k.seen = max(k.Duration, length), now
	if newest := &in.history[len(in.history)-1]; newest.key == k.Key {
		newest.seen = now
	}
	if k.out != nil {
		k.out.Duration = k.Duration
	}
}

// releaseKey ends a side's current key press, if there is one.
func (s *Session) releaseKey(side Side) {
	in := s.legs[side].keys
	if in.pressed.form == 0 {
		return
	}
	if s.reportKey(side); in.pressed.out != nil {
		in.pressed.out.held = false
	}
	if in.pressed.form == asEvents {
		in.remember()
	}
	in.pressed = pressing{}
}

// holdsKey reports whether the party is holding a key down.
func (l *leg) holdsKey() bool { return l.keys != nil && l.keys.pressed.form != 0 }

// expireKey ends a key press whose packets have stopped.
func (s *Session) expireKey(side Side, now time.Duration) {
	if l := &s.legs[side]; l.holdsKey() && now-l.keys.pressed.seen >= releaseAfter {
		s.releaseKey(side)
	}
}

// reportKey tells call control about a side's current key press once, if a menu or the other party's signalling needs it.
func (s *Session) reportKey(side Side) {
	from := &s.legs[side]
	in, k := from.keys, &from.keys.pressed
	switch vacant := s.legs[side.Other()].vacant; {
	case k.reported:
	case vacant && from.agreed.Menu != MenuNone && len(in.taken) < maxDigits:
		in.taken = append(in.taken, k.Digit)
		s.raise(EventDigit, side)
	case !vacant && !k.passes && k.out == nil:
		s.queueInfo(side.Other(), k.Digit)
	}
	k.reported = true
}

// remember adds the current telephone event to the events that have ended.
func (in *keysIn) remember() {
	in.recent[in.finished%maxRecent] = in.pressed.pastEvent
	in.finished++
}

// readEvents reads the key presses in a packet of telephone events, and reports whether the packet is to be forwarded.
func (s *Session) readEvents(side Side, p *rtp.Packet, now time.Duration) (passes bool) {
	stamp := p.Timestamp
	for events := p.Payload; len(events) >= eventBody; events = events[eventBody:] { // RFC 4733 section 2.5.1.5
		length := uint32(binary.BigEndian.Uint16(events[2:]))
		passes = s.readEvent(side, eventID{p.SSRC, stamp, events[0]}, ticks(length, s.legs[side].agreed.clock), events[1]&endOfEvent != 0, now)
		stamp += length
	}
	return passes && (s.legs[side.Other()].vacant || s.legs[side].plan.keys == asEvents)
}

// readEvent is like readEvents, for one event. Any of the packets of a key press may be lost, repeated or late.
func (s *Session) readEvent(side Side, id eventID, length time.Duration, end bool, now time.Duration) (passes bool) {
	if int(id.code) >= len(digits) { // not a key, but for example a hook flash
		return s.passesEvents(side, id.ssrc)
	}
	in := s.legs[side].keysIn()
	for _, past := range in.recent[:min(in.finished, maxRecent)] {
		if past.eventID == id {
			return past.passes
		}
	}
	k := &in.pressed
	switch same, step := k.form == asEvents && id.ssrc == k.ssrc && id.code == k.code, id.stamp-k.stamp; {
	case same && step == 0:
	case same && step >= longestSegment && step <= 1<<16: // the key continues in a new segment
		in.remember()
		k.eventID = id
	default:
		s.pressKey(side, digits[id.code], asEvents, id, now)
	}
	passes = k.passes
	if s.holdKey(side, length, now); end {
		s.releaseKey(side)
	}
	return passes
}

// readTones searches a G.711 packet for key presses, and reports whether it contains part of one.
func (s *Session) readTones(side Side, id codec.ID, p *rtp.Packet, now time.Duration) (tone bool) {
	in := s.legs[side].keysIn()
	if in.detector == nil {
		in.detector = new(dtmf.NewDetector(codec.NarrowRate))
	}
	ahead, same := int16(p.SequenceNumber-in.next.SequenceNumber), p.SSRC == in.next.SSRC
	if same && ahead < 0 && ahead > -maxStep { // a late or repeated packet
		return in.pressed.form == asTones
	}
	if same && (ahead == 0 || p.Marker) && int32(p.Timestamp-in.next.Timestamp) > 0 { // the sender has suppressed silence
		var pause [4 * streamSamples]int16
		s.heardTones(side, in.detector.Detect(pause[:min(p.Timestamp-in.next.Timestamp, uint32(len(pause)))]), now)
	}
	in.next = rtp.Header{SSRC: p.SSRC, SequenceNumber: p.SequenceNumber + 1, Timestamp: p.Timestamp + uint32(len(p.Payload))}
	expand := codec.FromALaw
	if id == codec.PCMU {
		expand = codec.FromMuLaw
	}
	var pcm [streamSamples]int16
	for piece := range slices.Chunk(p.Payload, len(pcm)) {
		for i, code := range piece {
			pcm[i] = int16(expand(code))
		}
		found := in.detector.Detect(pcm[:len(piece)])
		s.heardTones(side, found, now)
		tone = tone || found.Tone
	}
	return tone
}

// heardTones follows the key presses that a detector finds in a side's audio.
func (s *Session) heardTones(side Side, found dtmf.Result, now time.Duration) {
	k := &s.legs[side].keysIn().pressed
	if found.Key != 0 && k.form == asTones {
		s.holdKey(side, found.Length, now)
		s.releaseKey(side)
	}
	if found.Pressed != 0 {
		s.pressKey(side, found.Pressed, asTones, eventID{}, now)
	}
	if found.Held > 0 && k.form == asTones {
		s.holdKey(side, found.Held, now)
	}
}
