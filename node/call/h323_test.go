package call

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media/sdp"
	"tandem/sip"
	"tandem/sip/h323"
	"tandem/sip/h323/h323test"
	"tandem/sip/h323/pdu"
)

// eachDevice runs a test with each way in which a device can open its channels.
func eachDevice(t *testing.T, name string, body func(t *testing.T, w *world, d h323test.Device)) {
	t.Helper()
	for i := range 8 {
		d := h323test.Device{SlowStart: i&1 != 0, NoTunnelling: i&2 != 0, Terminal: i&4 != 0, Codecs: []pdu.Codec{pdu.PCMA, pdu.PCMU, pdu.T38}}
		bubble(t, fmt.Sprintf("%s/slow=%t,separate=%t,slave=%t", name, d.SlowStart, d.NoTunnelling, d.Terminal), "10", func(t *testing.T, w *world) {
			body(t, w, d)
		})
	}
}

// accepts makes a SIP party accept every re-INVITE with its usual SDP, or with T.38 if that is offered.
func (p *phone) accepts() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.invite = func(req *sip.Request, tx *sip.ServerTx) {
		if req.ToTag == "" {
			return
		}
		res := p.state(req).response(200)
		if res.SetBody("application/sdp", []byte(p.sdp)); strings.Contains(string(req.Body), "udptl") {
			res.Body = []byte(faxSDP(p.addr.String(), "2"))
		}
		p.reply(tx, res)
	}
}

// sipSendsTo returns the RTP address in the last SDP that a SIP party has received.
func (w *world) sipSendsTo(p *phone) netip.AddrPort {
	w.t.Helper()
	var body []byte
	if p.count(sip.INVITE) > 0 {
		req, _ := p.last(sip.INVITE)
		body = req.Body
	} else {
		body = p.final().Body
	}
	audio, err := sdp.MainStream(body)
	w.check(err)
	return audio.RTP
}

// flows checks that a packet from one party reaches the other, which has not sent anything first.
func (w *world) flows(from, via, to netip.AddrPort) {
	w.t.Helper()
	out, err := w.net.listen(from)
	w.check(err)
	defer out.Close()
	in, err := w.net.listen(to)
	w.check(err)
	defer time.AfterFunc(time.Second, func() { in.Close() }).Stop()
	defer in.Close()
	for n := range byte(5) {
		_, err = out.WriteTo(append([]byte{0x80, 8, 0, n, 0, 0, 0, n, 0, 0, 0, 7}, make([]byte, 160)...), udpAddr(via))
		w.check(err)
	}
	if _, _, err := in.ReadFrom(make([]byte, 2000)); err != nil {
		w.t.Errorf("RTP from %s through %s does not reach %s", from, via, to)
	}
}

func talks(t *testing.T, c *h323test.Call, codec pdu.Codec) h323test.Status {
	t.Helper()
	pause(2 * time.Second)
	s := c.Status()
	if !s.Talking() || s.Sending != codec {
		t.Fatalf("the device does not talk with %v: %+v", codec, s)
	}
	return s
}

func released(t *testing.T, c *h323test.Call, cause uint8) {
	t.Helper()
	if pause(time.Second); !c.Status().Released || c.Status().Cause != cause {
		t.Errorf("the device was not released with cause %d: %+v", cause, c.Status())
	}
}

// fromH323 connects a call from an H.323 device to the first SIP gateway.
func (w *world) fromH323(d h323test.Device) *h323test.Call {
	w.t.Helper()
	w.one.accepts()
	c := w.place(d, "4420")
	w.one.says(180, false)
	if settle(); !c.Status().Ringing {
		w.t.Errorf("the caller hears no ringing: %+v", c.Status())
	}
	w.one.says(200, true)
	talks(w.t, c, pdu.PCMA)
	return c
}

// toH323 connects a call from the SIP caller to an H.323 gateway.
func (w *world) toH323(d h323test.Device) *h323test.Call {
	w.t.Helper()
	next := w.expectH323(d)
	w.caller.accepts()
	w.caller.call("4420")
	c := next()
	c.Alert(false)
	settle()
	c.Answer()
	talks(w.t, c, pdu.PCMA)
	w.caller.want(100, 180, 200)
	return c
}

// lastOffer returns the SDP of the last INVITE that a SIP party has received.
func lastOffer(p *phone) string {
	req, _ := p.last(sip.INVITE)
	return string(req.Body)
}

func TestH323Calls(t *testing.T) {
	eachDevice(t, "H.323 to SIP", func(t *testing.T, w *world, d h323test.Device) {
		c := w.fromH323(d)
		if c.Status().FastConnect == d.SlowStart {
			t.Errorf("Fast Connect: %v", c.Status().FastConnect)
		}
		w.flows(calleeRTP, w.sipSendsTo(w.one), callerRTP)
		w.flows(callerRTP, c.Status().SendTo, calleeRTP)
		pause(7500 * time.Millisecond)
		c.Release(16)
		settle()
		if cdr := w.ledger.lastCDR(t); cdr.EndedBy != core.ByCaller || cdr.Fee != 100_000 || cdr.Caller != "4930123" || w.one.count(sip.BYE) != 1 {
			t.Errorf("CDR: %+v", cdr)
		}
		w.over()
	})
	eachDevice(t, "SIP to H.323", func(t *testing.T, w *world, d h323test.Device) {
		c := w.toH323(d)
		if s := c.Status().Setup; s.Called.Digits != "4420" || s.Calling.Digits != "4930123" || s.Hops != 31 {
			t.Errorf("Setup: %v", s)
		}
		w.flows(callerRTP, w.sipSendsTo(w.caller), calleeRTP)
		w.flows(calleeRTP, c.Status().SendTo, callerRTP)
		w.caller.sendBye()
		released(t, c, 16)
		w.over()
	})
	eachDevice(t, "H.323 to H.323", func(t *testing.T, w *world, d h323test.Device) {
		next := w.expectH323(d)
		caller := w.place(d, "4420")
		callee := next()
		callee.Alert(true)
		if pause(2 * time.Second); !caller.Status().InBand || caller.Status().Receiving != pdu.PCMA {
			t.Errorf("the caller gets no early media: %+v", caller.Status())
		}
		callee.Answer()
		w.flows(callerRTP, talks(t, caller, pdu.PCMA).SendTo, calleeRTP)
		w.flows(calleeRTP, talks(t, callee, pdu.PCMA).SendTo, callerRTP)
		caller.Press("12#")
		if settle(); callee.Status().Digits != "12#" {
			t.Errorf("the callee got the digits %q", callee.Status().Digits)
		}
		callee.Release(31)
		released(t, caller, 31)
		w.over()
	})
	eachDevice(t, "late offer", func(t *testing.T, w *world, d h323test.Device) {
		next := w.expectH323(d)
		w.caller.accepts()
		w.caller.ackBody = w.caller.sdp
		w.caller.call("4420", func(s *sip.InviteSpec) { s.Body = nil })
		c := next()
		c.Answer()
		talks(t, c, pdu.PCMA)
		w.flows(callerRTP, w.sipSendsTo(w.caller), calleeRTP)
		c.Release(16)
		w.over()
	})
	eachDevice(t, "is transcoded", func(t *testing.T, w *world, d h323test.Device) {
		d.Codecs = []pdu.Codec{pdu.G729A}
		next := w.expectH323(d)
		w.caller.call("4420")
		c := next()
		c.Answer()
		talks(t, c, pdu.G729A)
		w.caller.sendBye()
		if w.over(); w.ledger.lastCDR(t).Codec != "G729" {
			t.Errorf("CDR: %+v", w.ledger.lastCDR(t))
		}
	})
	for _, slow := range []bool{false, true} {
		bubble(t, fmt.Sprint("a G.729 caller is transcoded/slow=", slow), "10", func(t *testing.T, w *world) {
			w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.Codecs = "PCMA" })
			w.one.accepts()
			c := w.place(h323test.Device{SlowStart: slow, Codecs: []pdu.Codec{pdu.G729}}, "4420")
			w.one.says(200, true)
			talks(t, c, pdu.G729)
			c.Release(16)
			w.over()
		})
	}
	bubble(t, "the gateway's settings turn off Fast Connect and tunnelling", "10", func(t *testing.T, w *world) {
		w.tcp.set(func() { w.tcp.options = h323.Options{SlowStart: true, NoTunnelling: true} })
		next := w.expectH323(h323test.Device{})
		caller := w.place(h323test.Device{}, "4420")
		callee := next()
		callee.Answer()
		if a, b := talks(t, caller, pdu.PCMA), talks(t, callee, pdu.PCMA); a.FastConnect || b.FastConnect || b.Setup.Tunnelling {
			t.Errorf("caller: %+v, callee: %+v", a, b)
		}
		caller.Release(16)
		w.over()
	})
}

func TestH323Failures(t *testing.T) {
	for cause, status := range map[uint8]int{1: 404, 17: 486, 28: 484, 34: 503} {
		bubble(t, fmt.Sprint("cause ", cause, " goes end to end"), "10", func(t *testing.T, w *world) {
			w.two.invite = func(req *sip.Request, tx *sip.ServerTx) {
				res := w.two.state(req).response(status)
				res.Headers = append(res.Headers, sip.ReasonHeader(cause))
				w.two.reply(tx, res)
			}
			next := w.expectH323(h323test.Device{})
			caller := w.place(h323test.Device{}, "4420")
			next().Release(cause)
			want := cause
			if status == 503 {
				want = 3 // no route is left
			}
			released(t, caller, want)
			if w.over(); w.ledger.lastCDR(t).Attempts[0].Status != uint16(status) {
				t.Errorf("CDR: %+v", w.ledger.lastCDR(t))
			}
		})
	}
	bubble(t, "a silent gateway fails over to SIP", "10", func(t *testing.T, w *world) {
		w.expectH323(h323test.Device{})
		w.caller.call("4420")
		pause(5 * time.Second)
		w.two.says(200, true)
		settle()
		w.caller.want(100, 200)
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "the caller gives up", "10", func(t *testing.T, w *world) {
		next := w.expectH323(h323test.Device{})
		caller := w.place(h323test.Device{Restricted: true}, "4420")
		callee := next()
		if calling := callee.Status().Setup.Calling; !calling.Restricted || calling.Digits != "" {
			t.Errorf("an untrusted gateway sees the withheld caller as %+v", calling)
		}
		caller.Release(19)
		released(t, callee, 19)
		w.over()
	})
	bubble(t, "no money", "0", func(t *testing.T, w *world) {
		released(t, w.place(h323test.Device{}, "4420"), 21)
		w.over()
	})
	bubble(t, "a lost connection ends the call", "10", func(t *testing.T, w *world) {
		w.fromH323(h323test.Device{}).Close()
		if w.over(); w.one.count(sip.BYE) != 1 || w.ledger.lastCDR(t).Q850 != 41 {
			t.Errorf("CDR: %+v", w.ledger.lastCDR(t))
		}
	})
	bubble(t, "a flood ends the call", "10", func(t *testing.T, w *world) {
		c := w.fromH323(h323test.Device{})
		for range 250 {
			c.Press("1")
		}
		released(t, c, 111)
		if w.over(); w.node.h323.Stats().Limited.Load() == 0 {
			t.Error("the flood was not counted")
		}
	})
	for name, input := range map[string]string{"malformed input": "INVITE sip:x SIP/2.0\r\n", "silence": "", "half a message": "\x03\x00\x01\x00abc"} {
		bubble(t, name+" ends only its own connection", "10", func(t *testing.T, w *world) {
			c := w.fromH323(h323test.Device{})
			conn, err := w.tcp.dial(callerRTP.Addr(), nodePort)
			w.check(err)
			_, err = conn.Write([]byte(input))
			w.check(err)
			pause(5 * time.Second)
			if stats := w.node.h323.Stats(); stats.Calls.Load() != 1 || stats.Malformed.Load()+stats.Timeouts.Load() != 1 {
				t.Errorf("%d calls, %d malformed, %d timeouts", stats.Calls.Load(), stats.Malformed.Load(), stats.Timeouts.Load())
			}
			talks(t, c, pdu.PCMA)
			c.Release(16)
			w.over()
		})
	}
}

func TestH323InCall(t *testing.T) {
	eachDevice(t, "the device holds and moves", func(t *testing.T, w *world, d h323test.Device) {
		c := w.fromH323(d)
		c.Hold()
		pause(time.Second)
		contains(t, lastOffer(w.one), "a=inactive")
		moved := netipAddr("10.1.0.1:40100")
		c.Retrieve(moved)
		talks(t, c, pdu.PCMA)
		contains(t, lastOffer(w.one), "a=sendrecv")
		w.flows(calleeRTP, w.sipSendsTo(w.one), moved)
		c.Release(16)
		w.over()
	})
	eachDevice(t, "the SIP party holds, and changes the codec", func(t *testing.T, w *world, d h323test.Device) {
		c := w.toH323(d)
		w.caller.asks(sip.INVITE, strings.Replace(w.caller.sdp, "sendrecv", "sendonly", 1))
		talks(t, c, pdu.PCMA)
		contains(t, string(w.caller.answers()[0].Body), "a=recvonly")
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.NoTranscoding = true })
		w.caller.asks(sip.INVITE, strings.NewReplacer("AVP 8", "AVP 0", "8 PCMA", "0 PCMU").Replace(w.caller.sdp))
		talks(t, c, pdu.PCMU)
		contains(t, string(w.caller.answers()[1].Body), "AVP 0 101")
		c.Release(16)
		w.over()
	})
	eachDevice(t, "the device asks for T.38", func(t *testing.T, w *world, d h323test.Device) {
		c := w.toH323(d)
		c.RequestMode(pdu.T38)
		talks(t, c, pdu.T38)
		contains(t, lastOffer(w.caller), "T38MaxBitRate:9600")
		c.RequestMode(pdu.PCMA)
		talks(t, c, pdu.PCMA)
		c.Release(16)
		w.over()
	})
	eachDevice(t, "the SIP party asks for T.38", func(t *testing.T, w *world, d h323test.Device) {
		c := w.fromH323(d)
		w.one.asks(sip.INVITE, faxSDP(gwOneAddr, "2"))
		talks(t, c, pdu.T38)
		contains(t, string(w.one.answers()[0].Body), "udptl t38")
		c.Release(16)
		w.over()
	})
	bubble(t, "T.38 is refused on either side", "10", func(t *testing.T, w *world) {
		c := w.fromH323(h323test.Device{})
		w.one.asks(sip.INVITE, faxSDP(gwOneAddr, "2"))
		if talks(t, c, pdu.PCMA); w.one.answers()[0].Status != 488 {
			t.Errorf("the re-INVITE got %d", w.one.answers()[0].Status)
		}
		c.Release(16)
		w.over()
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.NoFax = true })
		c = w.fromH323(h323test.Device{Codecs: []pdu.Codec{pdu.PCMA, pdu.T38}})
		if c.RequestMode(pdu.T38); !talks(t, c, pdu.PCMA).ModeRejected {
			t.Error("the mode was not rejected")
		}
		c.Release(16)
		w.over()
	})
	for _, mode := range []h323.DTMF{h323.DTMFAuto, h323.DTMFSignal, h323.DTMFAlphanumeric, h323.DTMFKeypad} {
		bubble(t, fmt.Sprint("RFC 4733 is converted/mode ", mode), "10", func(t *testing.T, w *world) {
			w.tcp.set(func() { w.tcp.options.DTMF = mode })
			c := w.toH323(h323test.Device{})
			w.flows(callerRTP, w.sipSendsTo(w.caller), calleeRTP)
			conn, err := w.net.listen(callerRTP)
			w.check(err)
			defer conn.Close()
			_, err = conn.WriteTo([]byte{0x80, 101, 9, 9, 0, 0, 9, 9, 0, 0, 0, 7, 11, 0x8a, 3, 0x20}, udpAddr(w.sipSendsTo(w.caller)))
			w.check(err)
			if settle(); c.Status().Digits != "#" {
				t.Errorf("the device got the digits %q", c.Status().Digits)
			}
			c.Press("5")
			settle()
			audio, err := w.net.listen(calleeRTP) // the event takes the place of an audio packet
			w.check(err)
			defer audio.Close()
			_, err = audio.WriteTo(append([]byte{0x80, 8, 0, 1, 0, 0, 0, 1, 0, 0, 0, 8}, make([]byte, 160)...), udpAddr(c.Status().SendTo))
			w.check(err)
			time.AfterFunc(time.Second, func() { conn.Close() })
			packet := make([]byte, 2000)
			if _, _, err := conn.ReadFrom(packet); err != nil || packet[1]&0x7f != 101 || packet[12] != 5 {
				t.Errorf("the caller got % x, %v", packet[:16], err)
			}
			c.Release(16)
			w.over()
		})
	}
	eachDevice(t, "probes reach the device", func(t *testing.T, w *world, d h323test.Device) {
		w.set("RTP_TIMEOUT", "None")
		c := w.fromH323(d)
		if pause(5 * time.Minute); talks(t, c, pdu.PCMA).Probes == 0 {
			t.Error("the silent device was not probed")
		}
		c.Release(16)
		w.over()
	})
}

func TestH323Takeover(t *testing.T) {
	eachDevice(t, "a call continues through two failovers", func(t *testing.T, w *world, d h323test.Device) {
		next := w.expectH323(d)
		caller := w.place(d, "4420")
		callee := next()
		callee.Answer()
		for range 2 {
			talks(t, caller, pdu.PCMA)
			w.failOver()
			w.flows(callerRTP, talks(t, caller, pdu.PCMA).SendTo, calleeRTP)
			w.flows(calleeRTP, talks(t, callee, pdu.PCMA).SendTo, callerRTP)
			callee.Press("7")
		}
		callee.RequestMode(pdu.T38)
		if talks(t, caller, pdu.T38).Digits != "77" {
			t.Errorf("the caller got the digits %q", caller.Status().Digits)
		}
		caller.Release(16)
		released(t, callee, 16)
		w.over()
	})
	eachDevice(t, "a ringing call is dialled again", func(t *testing.T, w *world, d h323test.Device) {
		next := w.expectH323(d)
		caller := w.place(d, "4420")
		first := next()
		first.Alert(false)
		settle()
		w.failOver()
		released(t, first, 41)
		second := next()
		second.Answer()
		w.flows(callerRTP, talks(t, caller, pdu.PCMA).SendTo, calleeRTP)
		second.Release(16)
		released(t, caller, 16)
		w.over()
	})
	bubble(t, "a leg that has hung up is not restored", "10", func(t *testing.T, w *world) {
		w.fromH323(h323test.Device{}).Release(16)
		settle()
		w.failOver()
		for _, o := range w.ledger.state.Calls.Orphans("n1", w.ledger.incarnation()) {
			w.node.control.Orphan(o, logTime())
		}
		if w.over(); w.stat(Orphaned) != 1 || w.node.h323.Stats().Resumed.Load() != 0 {
			t.Errorf("%d orphans, %d legs resumed", w.stat(Orphaned), w.node.h323.Stats().Resumed.Load())
		}
	})
	bubble(t, "a call that cannot move is ended and charged", "10", func(t *testing.T, w *world) {
		c := w.fromH323(h323test.Device{})
		w.tcp.set(func() { w.tcp.stuck = true })
		w.beat()
		w.failOver()
		released(t, c, 0)
		if w.over(); w.one.count(sip.BYE) != 1 || w.ledger.lastCDR(t).Fee != 20_000 || w.node.h323.Stats().Lost.Load() != 1 {
			t.Errorf("CDR: %+v", w.ledger.lastCDR(t))
		}
	})
	bubble(t, "a call that moves without its address is released", "10", func(t *testing.T, w *world) {
		c := w.fromH323(h323test.Device{})
		w.node.control.Moved(w.ledger.live()[0].ID)
		pause(2 * time.Second)
		released(t, c, 41)
	})
}
