package call

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/call/internal/presence"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// TestVanished: if a party disappears without a BYE, the call ends within minutes and is charged only for the time that
// the party was present.
func TestVanished(t *testing.T) {
	for name, lost := range map[string]func(from, to netAddrPort, raw []byte) bool{
		"both": func(_, _ netAddrPort, _ []byte) bool { return true },
		"the caller, and the callee talks on": func(from, to netAddrPort, _ []byte) bool {
			return from.Addr().String() == "10.1.0.1" || to.Addr().String() == "10.1.0.1"
		},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.connect()
			hush := w.talk()
			defer hush()
			pause(30 * time.Second)
			w.lose(lost)
			pause(2 * time.Minute)
			if n := len(w.ledger.live()); n != 0 || w.stat(Vanished) != 1 {
				t.Fatalf("%d calls are left, %d have vanished", n, w.stat(Vanished))
			}
			cdr := w.ledger.lastCDR(t)
			if d := cdr.Duration.Round(time.Second); cdr.Reason != core.EndReaped || !cdr.Estimated || d != 30*time.Second ||
				!strings.Contains(cdr.Detail, "stopped sending") {
				t.Errorf("charged %v for %s: %q", cdr.Reason, d, cdr.Detail)
			}
			if cdr.Unsold < time.Minute || cdr.Cost != cdr.CostRate.Cost(cdr.Duration+cdr.Unsold) {
				t.Errorf("the carrier's leg stayed up for %v more, and its cost is %s", cdr.Unsold, cdr.Cost)
			}
			hush()
			w.lose(nil)
			w.over()
		})
	}
	bubble(t, "a packet on a second stream is a sign of life", "10", func(t *testing.T, w *world) {
		w.caller.sdp += videoAt(40004)
		w.one.sdp += videoAt(40004)
		w.connect()
		pause(30 * time.Second)
		w.passes("10.1.0.1:40004", w.relayAt(w.caller.final().Body, 1), "10.2.0.1:40004")
		w.lose(func(_, to netAddrPort, _ []byte) bool { return to.Addr().String() == "10.1.0.1" })
		pause(2 * time.Minute)
		if cdr := w.ledger.lastCDR(t); cdr.Duration.Round(time.Second) != 30*time.Second {
			t.Errorf("charged for %v, want 30s", cdr.Duration)
		}
		w.lose(nil)
		w.over()
	})
	bubble(t, "no voice, and both answer", "1000", func(t *testing.T, w *world) {
		w.connect()
		pause(time.Hour)
		if len(w.ledger.live()) != 1 || w.caller.count(sip.OPTIONS) < 50 {
			t.Errorf("%d calls, %d questions", len(w.ledger.live()), w.caller.count(sip.OPTIONS))
		}
		w.caller.sendBye()
		w.over()
	})
}

// TestMappingGatewayTimeout checks how long a re-INVITE to a silent caller is waited for.
func TestMappingGatewayTimeout(t *testing.T) {
	for value, wait := range map[string]time.Duration{"3": 3 * time.Second, "20": 20 * time.Second, core.None: 32 * time.Second} {
		bubble(t, value, "10", func(t *testing.T, w *world) {
			w.set("SS_MAPPING_GATEWAY_TIMEOUT", value)
			w.connect()
			w.lose(func(_, to netAddrPort, _ []byte) bool { return to.Addr().String() == "10.1.0.1" })
			w.one.asks(sip.INVITE, sdpAt(gwOneAddr, 40002, 2))
			pause(wait - time.Second)
			if len(w.ledger.live()) != 1 {
				t.Error("the call ended too early")
			}
			pause(2 * time.Second)
			if answers := w.one.answers(); len(w.ledger.live()) != 0 || len(answers) == 0 || answers[0].Status != 408 {
				t.Errorf("%d calls are left, and the callee got %v", len(w.ledger.live()), answers)
			}
			w.lose(nil)
			w.over()
		})
	}
}

// TestSilentCalls checks that silent calls are reported to the state machine, unless they are on hold.
func TestSilentCalls(t *testing.T) {
	bubble(t, "silent", "10", func(t *testing.T, w *world) {
		silent := func() int {
			ids, err := w.silentCalls()
			w.check(err)
			return len(ids)
		}
		w.connect()
		if silent() != 0 {
			t.Error("silent at once")
		}
		pause(6 * time.Second)
		if silent() != 1 {
			t.Error("nobody was ever heard, and it is not silent")
		}
		w.one.invite = func(req *sip.Request, tx *sip.ServerTx) {
			res := w.one.state(req).response(200)
			res.SetBody(sipbody.SDP, []byte(strings.Replace(sdpAt(gwOneAddr, 40000, 2), "sendrecv", "inactive", 1)))
			w.one.reply(tx, res)
		}
		w.caller.asks(sip.INVITE, strings.Replace(sdpAt(callerAddr, 40000, 2), "sendrecv", "inactive", 1))
		pause(10 * time.Second)
		if silent() != 0 {
			t.Error("silent on hold")
		}
		w.caller.sendBye()
		w.over()
	})
}

// TestForgedCaller: an INVITE with a forged source neither bills that customer nor floods anybody with packets.
func TestForgedCaller(t *testing.T) {
	const victim = "198.51.100.6:40000"
	bubble(t, "never acknowledged", "10", func(t *testing.T, w *world) {
		flood := 0
		var reads atomic.Bool // the caller gets no response until this is set
		w.lose(func(from, to netAddrPort, raw []byte) bool {
			if to.String() == victim {
				flood++
			}
			return !reads.Load() && to.String() == callerAddr && !isRTP(raw)
		})
		_, err := w.net.listen(netipAddr(victim))
		w.check(err)
		w.caller.call("4420", func(s *sip.InviteSpec) { s.Body = []byte(sdpAt(victim, 40000, 1)) })
		settle()
		w.one.says(200, true)
		settle()
		offer, _ := w.one.last(sip.INVITE)
		voice, err := w.net.listen(netipAddr("10.2.0.1:40000"))
		w.check(err)
		for n := range 500 {
			packet := append([]byte{0x80, 8, byte(n >> 8), byte(n), 0, 0, 0, 0, 0, 0, 0, 7}, make([]byte, 160)...)
			_, err = voice.WriteTo(packet, udpAddr(w.mediaOf(offer.Body)))
			w.check(err)
			pause(20 * time.Millisecond)
		}
		cdr := w.ledger.lastCDR(t)
		if flood != 0 || cdr.Fee != 0 || cdr.Reason != core.EndUnacknowledged || w.one.byes != 1 || w.stat(Unacknowledged) != 1 {
			t.Errorf("%d packets for the victim, fee %s, %v, %d BYEs to the callee", flood, cdr.Fee, cdr.Reason, w.one.byes)
		}
		reads.Store(true)
		w.over()
	})
	for name, forged := range map[string]bool{"the callee hangs up in time": true, "the same, but the ACK is only late": false} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.lose(func(from, _ netAddrPort, raw []byte) bool {
				return from.String() == callerAddr && hasPrefix(raw, "ACK")
			})
			w.caller.call("4420")
			settle()
			w.one.says(200, true)
			pause(2 * time.Second)
			w.one.sendBye()
			if pause(3 * time.Second); !forged {
				w.lose(nil)
			}
			pause(5 * time.Second)
			cdr := w.ledger.lastCDR(t)
			if (cdr.Fee == 0) != forged || !forged && cdr.Duration.Round(time.Second) != 2*time.Second || w.one.byeStatus() != 200 {
				t.Errorf("%s for %v, %v; the BYE got %d", cdr.Fee, cdr.Duration, cdr.Reason, w.one.byeStatus())
			}
			w.over()
		})
	}
	bubble(t, "acknowledged", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", func(s *sip.InviteSpec) { s.Body = []byte(sdpAt(victim, 40000, 1)) })
		settle()
		w.one.says(200, true)
		settle()
		heard, err := w.net.listen(netipAddr(victim))
		w.check(err)
		w.mute("10.1.0.1:40000") // RTP from the address of the signalling would be answered there
		hush := w.talk()
		pause(time.Second)
		hush()
		if n := len(heard.(*packetConn).in); n < 45 {
			t.Errorf("a caller with a separate media address receives %d packets", n)
		}
		w.caller.sendBye()
		w.over()
	})
}

// TestWordsOfCDR: the CDR explains why a call failed, so that support can tell the customer.
func TestWordsOfCDR(t *testing.T) {
	bubble(t, "codecs", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		for _, gateway := range []*phone{w.one, w.one, w.two, w.two} { // each gateway also rejects our other codecs
			settle()
			gateway.says(488, false)
		}
		settle()
		contains(t, w.ledger.lastCDR(t).Detail, "rejected the offered codecs with status 488 (first codec: PCMA)")
		w.over()
	})
	bubble(t, "RTP from elsewhere", "10", func(t *testing.T, w *world) {
		w.connect()
		conn, err := w.net.listen(netipAddr("10.9.0.9:40000"))
		w.check(err)
		for range 50 {
			_, err = conn.WriteTo(append([]byte{0x80, 8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 7}, make([]byte, 160)...), udpAddr(w.mediaOf(w.caller.final().Body)))
			w.check(err)
		}
		settle()
		w.caller.sendBye()
		settle()
		contains(t, w.ledger.lastCDR(t).Detail, "50 RTP packets from the caller's side were dropped")
		w.over()
	})
	var refused []calls.Refused
	bubble(t, "malformed offer", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", func(s *sip.InviteSpec) { s.Body = []byte("v=0\r\nm=audio\r\n") })
		settle()
		if len(refused) != 1 || !strings.Contains(refused[0].Detail, "SDP of the caller is malformed") {
			t.Errorf("reported: %+v", refused)
		}
	}, func(c *Config) { fakeOf(c).refused = func(r calls.Refused) { refused = append(refused, r) } })
}

// TestQuestionCrossesTheEnd checks that a call ends only once if a side hangs up during an OPTIONS probe and then
// responds to the probe with 481.
func TestQuestionCrossesTheEnd(t *testing.T) {
	b := newBench(t)
	for _, words := range []string{"invite", "commit", "200", "commit", "ack"} {
		b.happen(words)
	}
	b.now = b.now.Add(2 * time.Minute)
	var question *sip.Request
	b.call.advancePresence(b.now)
	for _, a := range b.call.actions {
		if a, ok := a.(ask); ok && a.probe == presence.Silence && a.leg == media.A {
			question = a.req
		}
	}
	if question == nil {
		t.Fatal("nobody was asked")
	}
	b.happen("bye A")
	for _, a := range b.call.step(b.now, reply{leg: media.A, to: forProbe, probe: presence.Silence, req: question, res: &sip.Response{Status: 481}}) {
		if _, ok := a.(submit); ok {
			t.Error("it ended twice")
		}
	}
}
