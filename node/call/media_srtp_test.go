package call

import (
	"bytes"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/sip"
)

// secured converts a phone's SDP to SRTP, with one key under the given tag.
func secured(t *testing.T, body string, tag int, suite sdp.Suite) (string, sdp.Keying) {
	t.Helper()
	key := sdp.NewKeying(suite, [64]byte{byte(tag)})
	out, err := parsed(t, []byte(body)).WithCrypto(0, sdp.Mandatory, sdp.CryptoLine{Tag: tag, Suite: suite, Key: key})
	if err != nil {
		t.Fatal(err)
	}
	return string(out), key
}

// cryptoIn returns the keys of an SDP.
func cryptoIn(t *testing.T, body []byte) []sdp.CryptoLine {
	t.Helper()
	return parsed(t, body).CryptoLines(0)
}

// parsed parses an SDP that must have a stream.
func parsed(t *testing.T, body []byte) sdp.Description {
	t.Helper()
	d, err := sdp.Parse(body)
	if err != nil || len(d.Media) == 0 {
		t.Fatalf("%v\n%s", err, body)
	}
	return d
}

func TestSRTP(t *testing.T) {
	bubble(t, "towards the gateway", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.SRTP = directory.SRTPOn })
		w.caller.call("4420")
		settle()
		offer, _ := w.one.last(sip.INVITE)
		ours := cryptoIn(t, offer.Body)
		if len(ours) != 1 || ours[0].Suite != sdp.SuiteAES128SHA80 || !strings.Contains(string(offer.Body), "RTP/SAVP") {
			t.Fatalf("offer:\n%s", offer.Body)
		}
		w.one.sdp, _ = secured(t, w.one.sdp, 1, sdp.SuiteAES128SHA80)
		w.one.says(200, true)
		settle()
		w.caller.want(100, 200)
		answer := w.caller.final().Body
		if len(cryptoIn(t, answer)) != 0 || !strings.Contains(string(answer), "RTP/AVP ") {
			t.Errorf("answer:\n%s", answer)
		}
		d, err := sdp.Parse(answer)
		w.check(err)
		from, err := w.net.listen(netipAddr("10.1.0.1:40000"))
		w.check(err)
		at, err := w.net.listen(netipAddr("10.2.0.1:40000"))
		w.check(err)
		plain := append([]byte{0x80, 8, 0, 1, 0, 0, 0, 0, 0, 0, 0, 7}, bytes.Repeat([]byte{0x55}, 160)...)
		buf := make([]byte, 300)
		for n := range 8 { // five packets lock the source
			plain[3] = byte(n)
			_, err = from.WriteTo(plain, udpAddr(d.Media[0].RTP))
			w.check(err)
			settle()
		}
		w.check(at.SetReadDeadline(time.Now().Add(time.Second)))
		n, _, err := at.ReadFrom(buf)
		if err != nil || n != len(plain)+10 || bytes.Contains(buf[:n], plain[12:]) {
			t.Errorf("%d bytes in the clear, or none: %v", n, err)
		}
		w.check(from.Close())
		w.check(at.Close())
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "from the caller, and not beyond", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.SRTP = directory.SRTPOff })
		w.caller.sdp, _ = secured(t, w.caller.sdp, 7, sdp.SuiteAES128SHA32)
		w.caller.call("4420")
		settle()
		offer, _ := w.one.last(sip.INVITE)
		if len(cryptoIn(t, offer.Body)) != 0 || strings.Contains(string(offer.Body), "SAVP") {
			t.Errorf("offer:\n%s", offer.Body)
		}
		w.one.says(200, true)
		settle()
		lines := cryptoIn(t, w.caller.final().Body)
		if len(lines) != 1 || lines[0].Tag != 7 || lines[0].Suite != sdp.SuiteAES128SHA32 {
			t.Errorf("answer:\n%s", w.caller.final().Body)
		}
		// The key stays the same for the whole call, also under another owner.
		w.node.stop()
		w.start()
		w.adoptAll()
		settle()
		hold := strings.Replace(w.caller.sdp, "o=- 7 1 ", "o=- 7 2 ", 1)
		again := w.reinvite(strings.Replace(hold, "sendrecv", "sendonly", 1), sdpAt(gwOneAddr, 40000, 2))
		if kept := cryptoIn(t, again.Body); again.Status != 200 || len(kept) != 1 || kept[0].Key != lines[0].Key {
			t.Errorf("re-INVITE: %d\n%s", again.Status, again.Body)
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "the callee inherits SRTP, but not the caller's key", "10", func(t *testing.T, w *world) {
		var key sdp.Keying
		w.caller.sdp, key = secured(t, w.caller.sdp, 1, sdp.SuiteAES128SHA80)
		w.caller.call("4420")
		settle()
		offer, _ := w.one.last(sip.INVITE)
		if lines := cryptoIn(t, offer.Body); len(lines) != 1 || lines[0].Key == key {
			t.Errorf("offer:\n%s", offer.Body)
		}
		w.one.says(486, false)
		w.over()
	})
	bubble(t, "no key in the clear to the gateway", "10", func(t *testing.T, w *world) {
		w.public[gwOneAddr] = true
		w.ledger.must(t, &fsm.Put{Record: &directory.RoutingGateway{ // whatever the media relay setting is
			ID: "gw1", Account: "v1", Prefixes: []string{"44"}, Addrs: []core.Addr{fsmAddr(netipAddr(gwOneAddr))}, Media: directory.MediaOff,
		}})
		w.caller.sdp, _ = secured(t, w.caller.sdp, 1, sdp.SuiteAES128SHA80)
		w.caller.call("4420")
		settle()
		offer, _ := w.one.last(sip.INVITE)
		if sdp.HasSRTP(offer.Body) {
			t.Errorf("offer:\n%s", offer.Body)
		}
		w.one.says(200, true)
		settle()
		if lines := cryptoIn(t, w.caller.final().Body); len(lines) != 1 {
			t.Errorf("answer:\n%s", w.caller.final().Body)
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "none to the caller", "10", func(t *testing.T, w *world) {
		w.public[callerAddr] = true
		plain := w.caller.sdp
		w.caller.sdp, _ = secured(t, w.caller.sdp, 1, sdp.SuiteAES128SHA80)
		w.caller.call("4420")
		settle()
		w.caller.want(488)
		w.caller.sdp += plain[strings.Index(plain, "m="):] // the same stream without SRTP, too
		w.caller.call("4420")
		settle()
		w.one.says(200, true)
		settle()
		if got := strings.Join(streamsIn(w.caller.final().Body), ", "); got != "m=audio 0 RTP/SAVP 8 101, m=audio P RTP/AVP 8 101" || len(cryptoIn(t, w.caller.final().Body)) != 0 {
			t.Errorf("answer: %s", got)
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "none where SRTP is asked for", "10", func(t *testing.T, w *world) {
		w.public[gwOneAddr] = true
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.SRTP = directory.SRTPOn })
		w.caller.call("4420")
		settle()
		if w.one.count(sip.INVITE) != 0 || w.two.count(sip.INVITE) != 1 {
			t.Error("the gateway was tried, or no other")
		}
		w.two.says(486, false)
		w.over()
	})
	bubble(t, "no key of use", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.SRTP = directory.SRTPOff })
		w.caller.sdp = strings.Replace(w.caller.sdp, "RTP/AVP", "RTP/SAVP", 1)
		w.caller.call("4420")
		settle()
		w.caller.want(100, 488)
		w.over()
	})
	bubble(t, "a gateway that answers in the clear", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.SRTP = directory.SRTPOn })
		w.caller.call("4420")
		settle()
		w.one.says(200, true)
		settle()
		w.caller.want(100, 488)
		if w.one.count(sip.BYE) != 1 {
			t.Error("the callee is left alone")
		}
		w.over()
	})
}

// A new owner rebuilds the INVITE of a ringing gateway. That INVITE must follow the gateway's profile, as the first one did.
func TestSRTPGatewayRingsAcrossATakeover(t *testing.T) {
	for _, status := range []int{180, 183} {
		bubble(t, strconv.Itoa(status), "10", func(t *testing.T, w *world) {
			w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.SRTP = directory.SRTPOn })
			w.one.sdp, _ = secured(t, w.one.sdp, 1, sdp.SuiteAES128SHA80)
			w.caller.call("4420")
			settle()
			offered := w.one.offered()
			w.one.says(status, status == 183)
			settle()
			w.restart(0)
			w.one.says(200, true)
			settle()
			if got := w.caller.final().Status; got != 200 {
				t.Fatalf("the caller got %d, want 200", got)
			}
			_, err := w.node.control.gather(t.Context(), func(c *Call) {
				if ours := c.legs[media.B].remote().Crypto.Ours; ours != cryptoIn(t, offered)[0].Key {
					t.Error("the relay does not use the key that the gateway was offered")
				}
			})
			w.check(err)
		})
	}
}
