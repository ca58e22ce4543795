package call

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/fsm/directory"
	"tandem/media/sdp"
	"tandem/sip"
)

// streamsIn returns the m= lines of an SDP.
func streamsIn(body []byte) (list []string) {
	for line := range strings.Lines(string(body)) {
		if strings.HasPrefix(line, "m=") {
			fields := strings.Fields(line)
			if fields[1] != "0" {
				fields[1] = "P"
			}
			list = append(list, strings.Join(fields, " "))
		}
	}
	return list
}

// TestShortAnswer: a carrier omits rejected streams from its answers, but the caller gets as many streams as it offered
// (RFC 3264 section 6).
func TestShortAnswer(t *testing.T) {
	const video = "m=video 40004 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\n"
	bubble(t, "", "10", func(t *testing.T, w *world) {
		check := func(what string, body []byte, want ...string) {
			t.Helper()
			want = append([]string{"m=audio P RTP/AVP 8 101"}, want...)
			if got := streamsIn(body); strings.Join(got, "\n") != strings.Join(want, "\n") {
				t.Errorf("%s: %q, want %q", what, got, want)
			}
		}
		plain := w.caller.sdp
		w.caller.sdp += video
		w.caller.call("4420")
		settle()
		offer, _ := w.one.last(sip.INVITE)
		check("offer", offer.Body, "m=video P RTP/AVP 96")
		w.one.says(183, true)
		settle()
		w.caller.mu.Lock()
		early := w.caller.gotten[len(w.caller.gotten)-1]
		w.caller.mu.Unlock()
		check("183", early.Body, "m=video 0 RTP/AVP 96")
		w.one.says(200, true)
		settle()
		check("200", w.caller.final().Body, "m=video 0 RTP/AVP 96")
		more := strings.Replace(plain, "o=- 7 1 ", "o=- 7 2 ", 1) + video + "m=image 40006 udptl t38\r\n"
		check("re-INVITE", w.reinvite(more, w.one.sdp).Body, "m=video 0 RTP/AVP 96", "m=image 0 udptl t38")
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "that has no codec of the offer", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.sdp = strings.Replace(strings.Replace(w.one.sdp, "RTP/AVP 8 101", "RTP/AVP 0 101", 1), "a=rtpmap:8 PCMA/8000\r\n", "", 1)
		w.one.says(200, true)
		settle()
		w.caller.want(100, 488)
		if w.one.count(sip.BYE) != 1 {
			t.Error("the callee was not released")
		}
		w.over()
	})
}

// videoAt returns the m= section of a video stream on the given port.
func videoAt(port int) string {
	return fmt.Sprintf("m=video %d RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\n", port)
}

// relayAt returns the address that an SDP from us gives for the packets of a section.
func (w *world) relayAt(body []byte, section int) netip.AddrPort {
	w.t.Helper()
	d, err := sdp.Parse(body)
	w.check(err)
	return d.Media[section].RTP
}

// passes checks that a packet from one address to a relay port arrives at another.
func (w *world) passes(from string, relay netip.AddrPort, to string) {
	w.t.Helper()
	w.passesAs(8, from, relay, to)
}

func (w *world) passesAs(payload byte, from string, relay netip.AddrPort, to string) {
	w.t.Helper()
	out, err := w.net.listen(netipAddr(from))
	w.check(err)
	defer out.Close()
	in, err := w.net.listen(netipAddr(to))
	w.check(err)
	timeout := time.AfterFunc(time.Second, func() { in.Close() })
	_, err = out.WriteTo([]byte{0x80, payload, 0, 1, 0, 0, 0, 0, 0, 0, 0, 7, 5, 10, 0, 160}, udpAddr(relay))
	w.check(err)
	got := make([]byte, 100)
	if _, _, err := in.ReadFrom(got); err != nil || got[1]&0x7f != payload { // the top bit is the marker
		w.t.Errorf("what %s sends to %s does not arrive at %s", from, relay, to)
	}
	if timeout.Stop() {
		in.Close()
	}
}

// bothWays checks that one stream passes in both directions between the caller and the first gateway. Both use the
// given port. The arguments toCaller and toCallee are the SDPs that they were sent.
func (w *world) bothWays(toCaller, toCallee []byte, section, port int) {
	w.t.Helper()
	caller, callee := fmt.Sprint("10.1.0.1:", port), fmt.Sprint("10.2.0.1:", port)
	w.passes(caller, w.relayAt(toCaller, section), callee)
	w.passes(callee, w.relayAt(toCallee, section), caller)
}

// failOver kills the node and lets its next incarnation adopt the calls.
func (w *world) failOver() {
	w.t.Helper()
	w.node.stop()
	w.start()
	w.t.Cleanup(w.node.stop)
	w.adoptAll()
	settle()
}

func (w *world) wantSessions(n int) {
	w.t.Helper()
	if got := w.node.relay.Totals().Sessions; got != n {
		w.t.Errorf("%d media sessions are open, want %d", got, n)
	}
}

func TestSeveralStreams(t *testing.T) {
	for i, moment := range []string{"before it rings", "while it rings", "while they talk"} {
		bubble(t, "video, and the owner dies "+moment, "10", func(t *testing.T, w *world) {
			w.caller.sdp += videoAt(40004)
			w.one.sdp += videoAt(40004)
			for step, do := range []func(){func() { w.caller.call("4420") }, func() { w.one.says(183, true) }, func() { w.one.says(200, true) }} {
				do()
				if settle(); step == i {
					w.failOver()
				}
			}
			offer, _ := w.one.last(sip.INVITE)
			w.bothWays(w.caller.final().Body, offer.Body, 0, 40000)
			w.bothWays(w.caller.final().Body, offer.Body, 1, 40004)
			w.caller.sendBye()
			w.over()
		})
	}
	bubble(t, "video comes and goes in mid-call", "10", func(t *testing.T, w *world) {
		w.connect()
		answer := w.reinvite(w.caller.sdp+videoAt(40004), w.one.sdp+videoAt(40004))
		offer, _ := w.one.last(sip.INVITE)
		w.bothWays(answer.Body, offer.Body, 1, 40004)
		w.reinvite(w.caller.sdp+videoAt(0), w.one.sdp+videoAt(0))
		w.wantSessions(1)
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "the callee takes the second of two audio streams", "10", func(t *testing.T, w *world) {
		const second = "m=audio 40004 RTP/AVPF 0\r\n"
		w.caller.sdp += second
		w.one.sdp = strings.Replace(w.one.sdp, "audio 40000", "audio 0", 1) + second
		w.connect()
		w.wantSessions(1)
		w.failOver()
		offer, _ := w.one.last(sip.INVITE)
		w.bothWays(w.caller.final().Body, offer.Body, 1, 40004)
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "too many, and one at a forbidden address", "10", func(t *testing.T, w *world) {
		w.caller.sdp += videoAt(53) + videoAt(40004) + videoAt(40006) + videoAt(40008)
		w.connect()
		offer, _ := w.one.last(sip.INVITE)
		for section, want := range []bool{true, false, true, true, false} {
			if open := w.relayAt(offer.Body, section).Port() != 0; open != want {
				t.Errorf("section %d is offered: %v", section, open)
			}
		}
		if n := w.stat(StreamsRefused); n != 2 {
			t.Errorf("%d refusals are counted", n)
		}
		w.wantSessions(1)
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "a list of codecs without video", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.Codecs = "PCMA" })
		w.caller.sdp += videoAt(40004)
		w.connect()
		offer, _ := w.one.last(sip.INVITE)
		contains(t, string(offer.Body), "m=video 0 ")
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "no key of any stream goes to a plain trunk", "10", func(t *testing.T, w *world) {
		w.public[gwOneAddr] = true
		body := []byte(w.caller.sdp + videoAt(40004) + videoAt(0))
		for section := range 3 {
			var err error
			body, err = parsed(t, body).WithCrypto(section, sdp.Mandatory, sdp.CryptoLine{Tag: 1 + section, Suite: sdp.SuiteAES128SHA80})
			w.check(err)
		}
		w.caller.sdp = string(body)
		w.one.sdp += videoAt(40004)
		w.connect()
		offer, _ := w.one.last(sip.INVITE)
		if strings.Contains(string(offer.Body), "inline:") || streamsIn(offer.Body)[1] != "m=video P RTP/AVP 96" {
			t.Errorf("offer:\n%s", offer.Body)
		}
		answer := w.caller.final().Body
		video := parsed(t, answer).CryptoLines(1)
		if len(video) != 1 || video[0].Tag != 2 || video[0].Key == cryptoIn(t, answer)[0].Key {
			t.Errorf("the video needs a key of its own under its tag:\n%s", answer)
		}
		w.passes("10.2.0.1:40004", w.relayAt(offer.Body, 1), "10.1.0.1:40004")
		w.caller.sendBye()
		w.over()
	})
}

// TestHoldOutlastsMediaTimeout checks that missing RTP does not end a call on hold, but does once the call is resumed.
func TestHoldOutlastsMediaTimeout(t *testing.T) {
	for _, direction := range []string{"inactive", "sendonly"} {
		bubble(t, direction, "10", func(t *testing.T, w *world) {
			w.connect()
			caller, callee := w.caller.sdp, w.one.sdp
			w.reinvite(strings.Replace(caller, "sendrecv", direction, 1), strings.Replace(callee, "sendrecv", "inactive", 1))
			if pause(5 * time.Minute); !w.caller.inDialog() {
				t.Fatal("the held call was ended")
			}
			w.reinvite(caller, callee)
			if pause(15 * time.Second); w.caller.inDialog() {
				t.Error("the silent call was not ended")
			}
			w.over()
		}, func(c *Config) { c.Media.End = 10 * time.Second })
	}
}

// TestDigitsUnderTwoNumbers checks sides that use different payload types for DTMF. Each side learns the other side's
// payload type (RFC 3264 section 6.1), and the relay forwards the packets unchanged.
func TestDigitsUnderTwoNumbers(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		w.caller.sdp = strings.ReplaceAll(w.caller.sdp, "101", "96")
		w.connect()
		offer, _ := w.one.last(sip.INVITE)
		contains(t, string(offer.Body), "a=rtpmap:96 telephone-event")
		contains(t, string(w.caller.final().Body), "a=rtpmap:101 telephone-event")
		w.passesAs(101, "10.1.0.1:40000", w.relayAt(w.caller.final().Body, 0), "10.2.0.1:40000")
		w.passesAs(96, "10.2.0.1:40000", w.relayAt(offer.Body, 0), "10.1.0.1:40000")
		w.caller.sendBye()
		w.over()
	})
}

// TestUselessAnswerToReinvite: the re-INVITE is rejected, and the call continues unchanged.
func TestUselessAnswerToReinvite(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		w.connect()
		offer, _ := w.one.last(sip.INVITE)
		w.caller.asks(sip.INVITE, sdpAt(callerAddr, 41000, 2))
		settle()
		w.one.sdp = strings.Replace(w.one.sdp, "RTP/AVP 8 ", "RTP/AVP 18 ", 1)
		w.one.says(200, true)
		settle()
		if got := w.caller.answers(); len(got) != 1 || got[0].Status != 488 || w.one.count(sip.ACK) != 2 {
			t.Errorf("the caller got %v, the callee %d ACKs", got, w.one.count(sip.ACK))
		}
		w.bothWays(w.caller.final().Body, offer.Body, 0, 40000)
		w.caller.sendBye()
		w.over()
	})
}

// TestAnswerInAckIsCommitted checks that the caller's media address is committed if it arrives only in the ACK.
func TestAnswerInAckIsCommitted(t *testing.T) {
	bubble(t, "", "1000", func(t *testing.T, w *world) {
		w.caller.ackBody = w.caller.sdp
		w.caller.call("4420", func(spec *sip.InviteSpec) { spec.Body, spec.ContentType = nil, "" })
		settle()
		w.one.says(200, true)
		pause(ackTime + time.Second)
		w.failOver()
		ack, _ := w.one.last(sip.ACK)
		w.bothWays(w.caller.final().Body, ack.Body, 0, 40000)
		w.caller.sendBye()
		w.over()
	})
}
