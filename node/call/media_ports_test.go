package call

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/media/sdp"
	"tandem/node/notify/alarm"
	"tandem/sip"
)

// mediaOf returns the media address in an SDP.
func (w *world) mediaOf(body []byte) netip.AddrPort {
	w.t.Helper()
	d, err := sdp.Parse(body)
	w.check(err)
	audio, err := d.Audio()
	w.check(err)
	return audio.RTP
}

// TestTargetOpensWhatWasAnnounced: the owner dies after a gateway has received the INVITE and before any further
// commit. The gateway treats the failover target's INVITE as a retransmission and keeps the first SDP.
func TestTargetOpensWhatWasAnnounced(t *testing.T) {
	for _, early := range []bool{false, true} {
		bubble(t, fmt.Sprintf("early media: %t", early), "10", func(t *testing.T, w *world) {
			w.caller.call("4420")
			settle()
			var reported netip.AddrPort // the media address that was sent to the caller
			if early {
				w.ledger.setDeaf(true) // the Progress is never committed
				w.one.says(183, true)
				settle()
				reported = w.mediaOf(w.caller.final().Body)
			}
			w.node.stop()
			w.ledger.forget()
			w.start()
			t.Cleanup(w.node.stop)
			w.adoptAll()
			settle()
			w.one.says(200, true)
			settle()
			if answer := w.mediaOf(w.caller.final().Body); early && answer != reported {
				t.Errorf("the caller was told %s, and then %s", reported, answer)
			}
			hush := w.talk() // sends RTP to the address in the first INVITE
			pause(time.Second)
			hush()
			if n := w.node.relay.Totals().Packets; n < 98 {
				t.Errorf("%d packets were relayed in a second, want 100", n)
			}
			w.caller.sendBye()
			w.over()
		})
	}
}

// TestRingingCallsLeavePorts checks that one customer's ringing calls take at most half of the free ports, that the
// next customer still gets ports, and that no call is dialled without a relay.
func TestRingingCallsLeavePorts(t *testing.T) {
	bubble(t, "ringing", "1000", func(t *testing.T, w *world) {
		w.node.stop()
		w.ports = media.PortRange{First: 20000, Last: 20199} // 100 pairs, 10 of them spare: 45 calls
		var alarms []string
		w.start(func(c *Config) {
			c.Ring, fakeOf(c).alarm = 20*time.Second, func(_ alarm.Kind, text string) { alarms = append(alarms, text) }
		})
		t.Cleanup(w.node.stop)
		for range 60 {
			w.caller.call("4420")
			settle()
		}
		if n := w.node.relay.Totals().Sessions; n < 22 || n > 24 {
			t.Errorf("%d ringing calls have ports, want half of 45", n)
		}
		w.one.mu.Lock()
		received := w.one.requests
		w.one.mu.Unlock()
		for _, req := range received {
			if req.Method == sip.INVITE && w.mediaOf(req.Body).Addr().String() != "10.0.0.1" {
				t.Fatalf("media past us: %s", req.Body)
			}
		}
		if w.caller.final().Status != 503 || w.caller.final().Headers.Get("Retry-After") != "" {
			t.Errorf("the last one got %d, Retry-After %q", w.caller.final().Status, w.caller.final().Headers.Get("Retry-After"))
		}
		if w.stat(NoPorts) < 36 || len(alarms) != 1 {
			t.Errorf("%d refusals counted, alarms: %q", w.stat(NoPorts), alarms)
		}
		if cdr := w.ledger.lastCDR(t); cdr.Reason != core.EndOverload || cdr.SIPStatus != 503 {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
		pause(3 * time.Second) // wait for the quarantine of the freed ports
		if in, rest := w.node.relay.Totals().PortsInUse, w.node.relay.FreeSessions(); in != 0 || rest != 45 {
			t.Errorf("%d ports are in use, there is room for %d calls", in, rest)
		}
	})
}

// TestTargetRepeatsTheInvite checks that the failover target resends the INVITE byte for byte, including its SRTP keys,
// because it cannot know whether the gateway received the original.
func TestTargetRepeatsTheInvite(t *testing.T) {
	bubble(t, "SRTP", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.SRTP = directory.SRTPOn })
		var sent []string
		w.lose(func(_, to netip.AddrPort, raw []byte) bool {
			if to.String() == gwOneAddr && hasPrefix(raw, "INVITE ") {
				sent = append(sent, string(raw))
			}
			return false
		})
		w.caller.call("4420")
		settle()
		w.node.stop()
		w.start()
		t.Cleanup(w.node.stop)
		w.adoptAll()
		pause(time.Second)
		if len(sent) < 2 || sent[0] != sent[len(sent)-1] {
			t.Errorf("%d INVITEs, the first and the last:\n%s\n%s", len(sent), sent[0], sent[len(sent)-1])
		}
		w.one.says(486, false)
		w.over()
	})
}
