package media

import (
	"math/rand/v2"
	"time"

	"github.com/pion/rtp"

	"tandem/media/codec"
	"tandem/media/record"
	"tandem/media/sdp"
)

// Voice is a callee that has no RTP, such as a voice agent. It hears the caller as channel 0 of its tap.
type Voice interface {
	Listener
	// Speak fills pcm with the voice's next audio at [codec.NarrowRate], or with silence. It must not block. It returns
	// false once the voice has been closed.
	Speak(pcm []int16) bool
}

// Connect puts a voice in the place of side B. The voice talks to side A, or to the party of the bridged session if side A
// is vacant. It pauses while a sound is played to that party.
func (s *Session) Connect(v Voice) {
	if s.relay.enter() != nil {
		return
	}
	defer s.relay.opening.Done()
	s.Tap(v)
	s.locked(func() {
		s.speaks = true
		s.charge()
	})
	s.relay.players.Go(func() {
		s.contained(func() { s.speak(v) })
		s.locked(func() {
			s.speaks = false
			s.charge()
		})
	})
}

// Disconnect discards the address, codec and keys of a side. Unlike [Session.Vacate], it does not free the side for a bridge.
func (s *Session) Disconnect(side Side) {
	s.change(func() {
		l := &s.legs[side]
		l.leaveBrowser()
		l.known, l.remote, l.secure, l.format = false, Remote{}, nil, sdp.Format{}
	})
}

// speak sends one packet of a voice per packet time, until the voice or the session ends.
func (s *Session) speak(v Voice) {
	var out *Output
	timer := time.NewTimer(0)
	defer timer.Stop()
	for due := time.Now(); ; timer.Reset(time.Until(due)) {
		select {
		case <-s.relay.closing:
			return
		case <-timer.C:
		}
		to, side, over := s.audience()
		var format sdp.Format
		var paused bool
		if to != nil {
			to.locked(func() { format, paused = to.legs[side].agreed.audio, to.legs[side].playing() || to.retired })
		}
		interval := streamPtime
		if format.Codec == codec.None || paused {
			out, over = nil, over || !v.Speak(nil)
		} else if !over {
			if out == nil || out.session != to || out.format != format {
				out = newOutput(to, side, format)
				to.locked(func() { to.ownStream(side) })
			}
			if interval, over = format.PacketTime(), !v.Speak(out.pcm); !over {
				s.say(out)
			}
		}
		if over {
			return
		}
		due = due.Add(interval)
		if oldest := time.Now().Add(-maxCatchUp * interval); due.Before(oldest) {
			due = oldest
		}
	}
}

// audience returns the session and the side that hear the session's voice, or nil. It also reports whether this node has
// stopped serving the session.
func (s *Session) audience() (to *Session, side Side, over bool) {
	var bridged bool
	if s.locked(func() { bridged, over = s.legs[A].vacant, s.ended || s.retired }); !bridged {
		return s, A, over
	}
	if to = s.across(); to != nil {
		to.locked(func() { side = to.vacancy().Other() })
	}
	return to, side, over
}

// say sends the audio in out.pcm. Counters and taps treat the packet as if it had arrived from a party.
func (s *Session) say(out *Output) {
	b := out.encode(out.pcm)
	heard := func(by *Session, from Side) {
		now := by.relay.now()
		by.legs[from].flow.rtp(&out.packets.header, len(b), out.format.Codec.Clock(), now)
		by.copyFrame(record.Frame{Channel: uint8(from), Codec: out.format.Codec, Timestamp: out.packets.header.Timestamp, Payload: b[rtpHeader:]}, now)
	}
	if out.session != s {
		s.locked(func() { heard(s, B) })
	}
	out.session.sendOwn(out.side, &out.packets.header, func() []byte {
		if out.session.ended {
			return nil
		}
		heard(out.session, out.side.Other())
		return b
	})
}

// Output sends audio to one side of a session as an RTP stream of its own. Only one goroutine may use it.
type Output struct {
	session *Session
	side    Side
	format  sdp.Format
	packets *packetizer
	next    rtp.Header
	pcm     []int16 // has the length of one packet
}

func newOutput(s *Session, to Side, format sdp.Format) *Output {
	packets := newPacketizer(format, codec.NarrowRate)
	return &Output{
		session: s, side: to, format: format, packets: packets, pcm: make([]int16, packets.samples),
		next: rtp.Header{Marker: true, SSRC: rand.Uint32()},
	}
}

// Output returns a stream of 20 ms packets to a side, in the side's agreed codec. It returns nil unless that codec is G.711.
func (s *Session) Output(to Side) *Output {
	format := s.Format(to)
	if !format.Codec.G711() {
		return nil
	}
	format.Millis = uint8(streamPtime.Milliseconds())
	return newOutput(s, to, format)
}

// Send sends the audio of one packet, at [codec.NarrowRate]. Nothing is sent while the side wants no audio.
func (o *Output) Send(pcm []int16) {
	b := o.encode(pcm)
	o.session.sendOwn(o.side, &o.packets.header, func() []byte {
		if o.session.ended {
			return nil
		}
		return b
	})
}

func (o *Output) encode(pcm []int16) []byte {
	o.packets.header = o.next
	o.next.Marker, o.next.SequenceNumber, o.next.Timestamp = false, o.next.SequenceNumber+1, o.next.Timestamp+o.packets.ticks
	return o.packets.packet(pcm)
}
