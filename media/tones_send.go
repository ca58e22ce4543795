package media

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"strings"
	"time"

	"github.com/pion/rtp"

	"tandem/media/codec"
	"tandem/media/dtmf"
	"tandem/media/sdp"
)

// keysOut holds the key presses on their way to one party.
type keysOut struct {
	queue   []*outgoingKey // to be sent in RTP; the first key is being sent
	sending bool           // a goroutine is sending the queue, and the party gets no other audio
	info    []Digit        // to be reported with EventInfo
}

// outgoingKey is a key press that the relay generates. The session's lock guards it.
type outgoingKey struct {
	Digit
	held bool // the key is still pressed, so its duration grows
}

// SendDigit sends a key press that arrived in the signalling to a side, as RFC 4733 events or as tones. If the side is
// vacant, the bridged party gets the key in its own form. SendDigit returns ErrDigit if the key cannot be sent in RTP.
func (s *Session) SendDigit(to Side, d Digit) error {
	if strings.IndexByte(digits, d.Key) < 0 {
		return ErrDigit
	}
	var vacant, queued bool
	s.locked(func() { vacant, queued = s.legs[to].vacant, s.queueSignalled(to, d) })
	if other := s.across(); vacant && other != nil {
		other.locked(func() {
			side := other.vacancy()
			if from := &other.legs[side]; from.vacant && !from.keysIn().repeats(d.Key, asInfo, s.relay.now()) && !other.queueSignalled(side.Other(), d) {
				other.queueInfo(side.Other(), d)
			}
		})
	} else if !queued {
		return ErrDigit
	}
	return nil
}

// queueSignalled queues a key press from the signalling, and reports whether the side gets it in RTP.
func (s *Session) queueSignalled(to Side, d Digit) bool {
	d.Duration = cmp.Or(d.Duration, usualDigit)
	return s.legs[to.Other()].plan.infoKeys != asInfo && s.queueKey(to, &outgoingKey{Digit: d})
}

// queueInfo asks call control to send a key press to a side. The caller holds s.mu.
func (s *Session) queueInfo(to Side, d Digit) {
	if out := &s.legs[to].keysOut; len(out.info) < maxDigits {
		out.info = append(out.info, d)
		s.raise(EventInfo, to)
	}
}

// queueKey starts to send a key press in RTP, after the keys that are waiting. The caller holds s.mu.
func (s *Session) queueKey(to Side, k *outgoingKey) bool {
	out := &s.legs[to].keysOut
	if len(out.queue) >= maxDigits || s.ended || !s.legs[to].listening() {
		return false
	}
	if out.queue = append(out.queue, k); !out.sending {
		out.sending = true
		s.ownStream(to)
		s.relay.players.Go(func() { s.contained(func() { s.sendKeys(to) }) })
	}
	return true
}

// sendKeys sends a side's queued keys. It has its own clock, so it does not depend on audio from the other side.
func (s *Session) sendKeys(to Side) {
	l := &s.legs[to]
	for {
		var w *keyWriter
		s.locked(func() {
			if form := s.legs[to.Other()].plan.keys; len(l.keysOut.queue) == 0 || s.ended || form == asInfo {
				l.keysOut.queue, l.keysOut.sending = nil, false
			} else {
				w = newKeyWriter(l, form, s.relay.now())
			}
		})
		if w == nil || !s.sendKey(to, w) {
			return
		}
		s.locked(func() { l.keysOut.queue = l.keysOut.queue[1:] })
	}
}

// sendKey sends the first key of a side's queue. It returns false if the relay is closing.
func (s *Session) sendKey(side Side, w *keyWriter) bool {
	l := &s.legs[side]
	ticker := time.NewTicker(w.interval)
	defer ticker.Stop()
	for more := true; more; {
		var key outgoingKey
		s.locked(func() {
			s.expireKey(side.Other(), s.relay.now())
			key = *l.keysOut.queue[0]
		})
		var b []byte
		var to netip.AddrPort
		h := w.header
		b, more = w.next(key, &h)
		s.locked(func() {
			if s.ended || !l.listening() {
				b, more = nil, false
				return
			}
			h.SequenceNumber = l.sender.next(s.relay.now())
			b, to = s.finish(side, b, &h), l.rtp.target()
		})
		if b != nil {
			_ = s.send(componentOf(side, false), b, to) // an error is just packet loss
		}
		select {
		case <-s.relay.closing:
			return false
		case <-ticker.C:
		}
	}
	return true
}

// keyWriter builds the packets of one key press.
type keyWriter struct {
	form     keyForm
	audio    sdp.Format
	clock    uint32
	interval time.Duration
	header   rtp.Header    // of the first packet
	elapsed  time.Duration // covered by the packets so far
	ends     int           // end packets so far

	out  *packetizer // for tones only
	tone dtmf.Generator
}

func newKeyWriter(l *leg, form keyForm, now time.Duration) *keyWriter {
	f := &l.agreed
	w := &keyWriter{form: form, audio: f.audio, clock: f.clock, interval: cmp.Or(f.audio.PacketTime(), streamPtime)}
	w.header = rtp.Header{Version: rtpVersion, PayloadType: f.Payload}
	w.header.SSRC, w.header.Timestamp = l.sender.insertion(w.interval, w.clock, now)
	return w
}

// next returns the key's next packet and completes its header, except for the sequence number. It reports whether more
// packets follow.
func (w *keyWriter) next(key outgoingKey, h *rtp.Header) (b []byte, more bool) {
	start, length := w.elapsed, min(max(key.Duration, minDigit), maxDigit)
	w.elapsed, h.Marker = start+w.interval, start == 0
	held := key.held && w.elapsed < maxDigit
	if w.form == asTones {
		if w.out == nil {
			w.out, w.tone = newPacketizer(w.audio, codec.NarrowRate), dtmf.NewGenerator(key.Key, maxDigit, codec.NarrowRate)
		}
		if !held {
			w.tone.Shorten(max(length, minTone), codec.NarrowRate)
		}
		pcm := make([]int16, w.out.samples)
		w.tone.Play(pcm)
		h.PayloadType, h.Timestamp = w.audio.Payload, h.Timestamp+arrival(start, w.clock)
		return w.out.packet(pcm), w.tone.Playing()
	}
	flags := byte(volume)
	if !held && start >= length {
		flags, w.ends = flags|endOfEvent, w.ends+1
	}
	b = make([]byte, rtpHeader, rtpHeader+eventBody+srtpOverhead)
	h.MarshalTo(b) // cannot fail, because b has room for the header
	b = append(b, byte(strings.IndexByte(digits, key.Key)), flags)
	// The duration stops at its maximum, because some receivers count a second segment as a second key press.
	return binary.BigEndian.AppendUint16(b, uint16(min(arrival(min(w.elapsed, length), w.clock), 1<<16-1))), w.ends < endPackets
}
