package media

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtcp"

	"tandem/media/sdp"
)

// speaker is a party that sends a packet every 20 ms, and an RTCP report every 2 s.
type speaker struct {
	*peer
	port uint16

	muted, noise, noReports   bool
	loseOut, loseIn           int // lose each nth RTP packet on the way from and to the party
	loseReports, reportsOften bool

	sent, offered      uint32
	first, highest     uint16
	source             uint32
	received, reported uint32
}

func (p *speaker) step(n int) {
	for len(p.conn.queue) > 0 {
		b := (<-p.conn.queue).data
		if p.offered++; isRTCP(b) || p.loseIn > 0 && int(p.offered)%p.loseIn == 0 {
			continue
		}
		if p.highest, p.source = binary.BigEndian.Uint16(b[2:]), binary.BigEndian.Uint32(b[8:]); p.received == 0 {
			p.first = p.highest
		}
		p.received++
	}
	if packet := rtpPacket(p.ssrc, p.seq, uint32(n)*160); !p.muted || p.noise {
		if p.noise {
			packet[1], packet, p.noise = noisePayload, packet[:rtpHeader+1], false
		}
		if p.seq, p.sent = p.seq+1, p.sent+1; p.loseOut == 0 || int(p.sent)%p.loseOut != 0 {
			p.raw(p.port, packet)
		}
	}
	if (n%100 == 99 || p.reportsOften && n%25 == 0) && !p.noReports && !p.loseReports {
		p.report()
	}
}

func (p *speaker) report() {
	r := rtcp.SenderReport{SSRC: p.ssrc, PacketCount: p.sent}
	if p.received != p.reported {
		lost := uint32(p.highest-p.first) + 1 - p.received
		r.Reports = []rtcp.ReceptionReport{{SSRC: p.source, TotalLost: lost, LastSequenceNumber: uint32(p.highest), Jitter: 80}}
	}
	b, err := r.Marshal()
	if p.reported = p.received; err != nil {
		p.w.Fatal(err)
	}
	p.raw(p.port, b)
}

// conversation is an answered call between two speakers.
type conversation struct {
	*Session
	w     *world
	a, b  *speaker
	steps int
}

func (c *conversation) lasts(seconds int) {
	time.Sleep(10 * time.Millisecond) // no packet coincides with a sample
	for range 50 * seconds {
		c.a.step(c.steps)
		c.b.step(c.steps)
		c.steps++
		time.Sleep(20 * time.Millisecond)
	}
}

func (c *conversation) hold(direction sdp.Direction) {
	r := at(phone + ":4000")
	r.Direction = direction
	c.w.setRemote(c.Session, A, r)
}

// problems lists what has been measured on both sides, in whole percent and whole seconds.
func (c *conversation) problems() string {
	var found []string
	for side, a := range c.Stats().Audio {
		note := func(what string, n float64) {
			if n >= 1 {
				found = append(found, fmt.Sprintf("%s %s %.0f", Side(side), what, n))
			}
		}
		note("lost", 100*float64(a.Lost)/float64(max(a.Lost+a.Packets, 1)))
		note("missed", 100*float64(a.SentLost)/float64(max(a.Sent, 1)))
		note("silent", a.Silence.Seconds())
		note("deaf", a.Unheard.Seconds())
	}
	return strings.Join(found, ", ")
}

func TestAudioMeasurements(t *testing.T) {
	for name, c := range map[string]struct {
		story func(c *conversation)
		want  string
	}{
		"clean":               {func(c *conversation) { c.lasts(6) }, ""},
		"loss from a party":   {func(c *conversation) { c.a.loseOut = 10; c.lasts(8) }, "A lost 10"},
		"loss to a party":     {func(c *conversation) { c.b.loseIn = 10; c.lasts(8) }, "B missed 10"},
		"loss and renumbered": {func(c *conversation) { c.Renumber(B, 7); c.a.loseOut, c.b.loseIn = 5, 10; c.lasts(8) }, "A lost 20, B missed 10"},
		"never heard":         {func(c *conversation) { c.a.muted = true; c.lasts(6) }, "A silent 6"},
		"only RTCP arrives":   {func(c *conversation) { c.lasts(2); c.b.loseOut = 1; c.lasts(6) }, "B silent 6"},
		"only frequent RTCP":  {func(c *conversation) { c.b.reportsOften = true; c.lasts(2); c.b.loseOut = 1; c.lasts(6) }, "B silent 6"},
		"cut off":             {func(c *conversation) { c.lasts(4); c.b.loseOut, c.b.loseReports = 1, true; c.lasts(8) }, "B silent 8"},
		"cut off, no RTCP":    {func(c *conversation) { c.b.noReports = true; c.lasts(2); c.b.loseOut = 1; c.lasts(6) }, "B silent 6"},
		"cut off for a while": {func(c *conversation) { c.lasts(3); c.a.loseOut = 1; c.lasts(6); c.a.loseOut = 0; c.lasts(2) }, "A lost 60, A silent 6"},
		"gets nothing":        {func(c *conversation) { c.a.loseIn = 1; c.lasts(12) }, "A deaf 12"},
		"gets nothing later":  {func(c *conversation) { c.lasts(2); c.a.loseIn = 1; c.lasts(14) }, "A deaf 14"},
		"mute with RTCP":      {func(c *conversation) { c.lasts(2); c.a.muted = true; c.lasts(12) }, ""},
		"comfort noise":       {func(c *conversation) { c.a.noReports = true; c.lasts(2); c.a.muted, c.a.noise = true, true; c.lasts(8) }, ""},
		"silence suppression": {func(c *conversation) {
			c.a.noReports = true
			for range 2 {
				c.a.muted = false
				c.lasts(2)
				c.a.muted = true
				c.lasts(6)
			}
		}, ""},
		"hold, with skipped numbers": {func(c *conversation) {
			c.lasts(2)
			c.hold(sdp.SendOnly)
			c.a.loseOut, c.b.muted, c.b.noReports = 1, true, true
			c.lasts(12)
			c.hold(sdp.SendRecv)
			c.a.loseOut, c.b.muted, c.b.noReports = 0, false, false
			c.lasts(6)
		}, ""},
		"silent after a hold": {func(c *conversation) {
			c.lasts(2)
			c.hold(sdp.Inactive)
			c.b.muted, c.b.noReports = true, true
			c.lasts(3)
			c.hold(sdp.SendRecv)
			c.lasts(11)
		}, "B silent 11"},
		"closed by the switch": {func(c *conversation) { c.lasts(2); _ = c.Close(); time.Sleep(time.Minute) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(w *world) {
				s, a, b := w.call()
				b.ssrc, b.seq = 2, 65_500
				talk := &conversation{Session: s, w: w, a: &speaker{peer: a, port: s.ports()[A]}, b: &speaker{peer: b, port: s.ports()[B]}}
				s.Measure(false)
				if c.story(talk); talk.problems() != c.want {
					t.Errorf("got %q, want %q: %+v", talk.problems(), c.want, s.Stats().Audio)
				}
			})
		})
	}
}

func TestAudioIsMeasuredFromTheAnswer(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, b := w.call()
		talk := &conversation{Session: s, w: w, a: &speaker{peer: a, port: s.ports()[A], muted: true}, b: &speaker{peer: b, port: s.ports()[B], loseOut: 2}}
		talk.lasts(6)
		s.Measure(false)
		talk.a.muted, talk.b.loseOut = false, 0
		talk.lasts(6)
		if got := s.Stats().Audio[B]; talk.problems() != "" || got.Watched.Round(time.Second) != 6*time.Second || got.ReportedJitter != 10*time.Millisecond {
			t.Errorf("%s: %+v", talk.problems(), got)
		}
	})
}

func TestLeapOfTimestampsIsNoJitter(t *testing.T) {
	for _, leap := range []int{50, 3000, 1_000_000} { // packet times
		inBubble(t, func(w *world) {
			s, a, b := w.call()
			talk := &conversation{Session: s, w: w, a: &speaker{peer: a, port: s.ports()[A]}, b: &speaker{peer: b, port: s.ports()[B]}}
			s.Measure(false)
			talk.lasts(2)
			time.Sleep(800 * time.Millisecond)
			talk.steps += 40 + leap
			talk.lasts(5)
			if got := s.Stats().Audio[A].Jitter; got > 10*time.Millisecond {
				t.Errorf("after a leap of %d packets, the jitter is %v", leap, got)
			}
		})
	}
	var steady jitterMean
	for _, ms := range []time.Duration{60, 40, 80, 60} {
		steady.add(ms * time.Millisecond)
	}
	if steady.mean() != 60*time.Millisecond {
		t.Errorf("a lasting jitter of 60 ms gives %v", steady.mean())
	}
}
