package call

import (
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
	"tandem/media/codec"
	"tandem/sip"
	"tandem/sip/h323/h323test"
	"tandem/sip/h323/pdu"
)

func TestH323CannotScanPorts(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		c := w.fromH323(h323test.Device{})
		for port := range uint16(4) {
			c.Send(pdu.Message{Type: pdu.Facility, ControlAddress: netip.AddrPortFrom(netip.MustParseAddr("198.51.100.1"), 1+port)})
			settle()
		}
		released(t, c, 111)
		w.over()
	})
}

func TestH323Glare(t *testing.T) {
	bubble(t, "both devices ask for T.38", "10", func(t *testing.T, w *world) {
		d := h323test.Device{Codecs: []pdu.Codec{pdu.PCMA, pdu.PCMU, pdu.T38}}
		next := w.expectH323(d)
		caller := w.place(d, "4420")
		callee := next()
		callee.Answer()
		talks(t, caller, pdu.PCMA)
		caller.RequestMode(pdu.T38)
		callee.RequestMode(pdu.T38)
		pause(2 * time.Second)
		talks(t, caller, pdu.T38)
		talks(t, callee, pdu.T38)
	})
}

func TestH323HoldInAnAnswer(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		c := w.fromH323(h323test.Device{})
		relay := c.Status().SendTo
		w.one.sdp = strings.Replace(w.one.sdp, "c=IN IP4 10.2.0.1", "c=IN IP4 0.0.0.0", 1)
		w.one.asks(sip.INVITE, "")
		if s := talks(t, c, pdu.PCMA); s.SendTo != relay {
			t.Errorf("the device sends to %s instead of %s", s.SendTo, relay)
		}
	})
}

func TestH323RouteFailoverChangesTheCodec(t *testing.T) {
	eachDevice(t, "after early media", func(t *testing.T, w *world, d h323test.Device) {
		c := w.place(d, "4420")
		w.one.says(183, true)
		pause(2 * time.Second)
		w.one.says(503, false)
		settle()
		w.two.sdp = strings.NewReplacer("AVP 8", "AVP 0", "8 PCMA", "0 PCMU").Replace(w.two.sdp)
		w.two.accepts()
		w.two.says(200, true)
		talks(t, c, pdu.PCMU)
	})
}

func TestH323CapabilitiesBeforeTheAnswer(t *testing.T) {
	bubble(t, "include T.38", "10", func(t *testing.T, w *world) {
		c := w.fromH323(h323test.Device{Parallel: true, Codecs: []pdu.Codec{pdu.PCMA, pdu.T38}})
		w.one.asks(sip.INVITE, faxSDP(gwOneAddr, "2"))
		talks(t, c, pdu.T38)
	})
}

func TestH323DevicesWithNewPorts(t *testing.T) {
	bubble(t, "do not renegotiate forever", "10", func(t *testing.T, w *world) {
		g, _ := w.ledger.state.Directory.MappingGateway("in")
		g.Media = directory.MediaOff
		w.ledger.must(t, &fsm.Put{Record: &g})
		d := h323test.Device{SlowStart: true, NewPorts: true}
		next := w.expectH323(d)
		caller := w.place(d, "4420")
		next().Answer()
		w.flows(callerRTP, talks(t, caller, pdu.PCMA).SendTo, calleeRTP)
	})
}

func TestH323CarrierWithoutReinvites(t *testing.T) {
	bubble(t, "takes a slow-start call", "10", func(t *testing.T, w *world) {
		c := w.place(h323test.Device{SlowStart: true}, "4420")
		w.one.says(200, true)
		if talks(t, c, pdu.PCMA); w.one.count(sip.INVITE) != 1 {
			t.Errorf("the carrier got %d INVITEs", w.one.count(sip.INVITE))
		}
		w.failOver()
		w.flows(calleeRTP, w.sipSendsTo(w.one), callerRTP)
	})
}

func TestH323EarlyMedia(t *testing.T) {
	eachDevice(t, "is followed by an announcement", func(t *testing.T, w *world, d h323test.Device) {
		w.set("CALL_ANNOUNCEMENTS", "1")
		c := w.place(d, "4420")
		w.one.says(183, true)
		pause(2 * time.Second)
		w.one.says(503, false)
		settle()
		ear := w.listenAt(callerVoice)
		w.two.says(503, false)
		w.over()
		w.wantPhrase(ear.take(), "lines-busy")
		released(t, c, 3)
	})
	eachDevice(t, "reaches a silent caller, whose call survives a node failover", func(t *testing.T, w *world, d h323test.Device) {
		w.one.accepts()
		c := w.place(d, "4420")
		w.one.says(183, true)
		pause(2 * time.Second)
		if w.flows(calleeRTP, w.sipSendsTo(w.one), callerRTP); d.SlowStart && d.NoTunnelling {
			return // the H.245 connection of an unanswered call is not stored
		}
		w.failOver()
		pause(2 * time.Second)
		w.one.says(200, true)
		w.flows(callerRTP, talks(t, c, pdu.PCMA).SendTo, calleeRTP)
		w.flows(calleeRTP, w.sipSendsTo(w.one), callerRTP)
	})
}

func TestH323KeysBeforeTheAnswer(t *testing.T) {
	bubble(t, "reach a menu that plays as early media", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "gw1", func(p *directory.Profile) { p.DTMF = directory.DTMFInfo })
		c := w.place(h323test.Device{}, "4420")
		for _, status := range []int{183, 200} {
			w.one.says(status, true)
			settle()
			c.Press("1")
			settle()
		}
		if n := w.one.count(sip.INFO); n != 2 {
			t.Errorf("the carrier got %d of 2 key presses", n)
		}
	})
}

func TestH323AccessNumber(t *testing.T) {
	bubble(t, "answers a slow-start caller without PCMA", "10", func(t *testing.T, w *world) {
		w.takeOrders()
		w.ledger.must(t, &fsm.Put{Record: &ivr.AccessNumber{Number: "800", Free: true, Service: ivr.ServiceEcho}})
		c := w.place(h323test.Device{SlowStart: true, Codecs: []pdu.Codec{pdu.PCMU}}, "800")
		talks(t, c, pdu.PCMU)
		var payloads atomic.Uint32 // one bit for each payload type that the caller has received
		w.lose(func(_, to netip.AddrPort, raw []byte) bool {
			if to == callerRTP && isRTP(raw) {
				payloads.Or(1 << (raw[1] & 0x1f))
			}
			return false
		})
		pause(10 * time.Second)
		conn, err := w.net.listen(callerRTP)
		w.check(err)
		defer conn.Close()
		for n := range byte(5) {
			_, err = conn.WriteTo(append([]byte{0x80, 0, 0, n, 0, 0, 0, n, 0, 0, 0, 7}, make([]byte, 160)...), udpAddr(c.Status().SendTo))
			w.check(err)
		}
		if pause(time.Second); payloads.Load() != 1 {
			t.Errorf("the caller has received the payload types %b instead of PCMU only", payloads.Load())
		}
	})
}

func TestH323FailoverDuringAReinvite(t *testing.T) {
	eachDevice(t, "the hold still ends", func(t *testing.T, w *world, d h323test.Device) {
		c := w.fromH323(d)
		c.Hold()
		pause(2 * time.Second)
		w.one.mu.Lock()
		w.one.invite = nil
		w.one.mu.Unlock()
		moved := netipAddr("10.1.0.1:40100")
		c.Retrieve(moved)
		settle()
		w.one.accepts()
		w.failOver()
		talks(t, c, pdu.PCMA)
		w.flows(calleeRTP, w.sipSendsTo(w.one), moved)
	})
}

func TestH323EndSession(t *testing.T) {
	bubble(t, "does not start H.245 again", "10", func(t *testing.T, w *world) {
		c := w.fromH323(h323test.Device{})
		before := w.node.h323.Stats().MessagesOut.Load()
		c.Send(pdu.Message{Type: pdu.Facility, Control: []pdu.Control{{Kind: pdu.EndSession}}})
		if released(t, c, 16); w.node.h323.Stats().MessagesOut.Load() != before+1 {
			t.Errorf("%d messages instead of one Release Complete", w.node.h323.Stats().MessagesOut.Load()-before)
		}
	})
}

func TestH323RequestModeForAudio(t *testing.T) {
	eachDevice(t, "selects the second codec", func(t *testing.T, w *world, d h323test.Device) {
		w.caller.speaks(codec.PCMA, codec.PCMU)
		c := w.toH323(d)
		c.RequestMode(pdu.PCMU)
		talks(t, c, pdu.PCMU)
		contains(t, lastOffer(w.caller), "AVP 0")
	})
}
