package call

import (
	"strings"
	"testing"
	"time"

	"tandem/fsm/directory"
	"tandem/media/codec"
	"tandem/sip"
	"tandem/sip/h323/h323test"
	"tandem/sip/h323/pdu"
)

// rejectsReinvites makes a SIP party reject every re-INVITE.
func (p *phone) rejectsReinvites() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.invite = func(req *sip.Request, tx *sip.ServerTx) {
		if req.ToTag != "" {
			p.reply(tx, req.Response(488, ""))
		}
	}
}

func TestH323FailedRenegotiation(t *testing.T) {
	noTranscoding := func(w *world) {
		for _, gateway := range []string{"", "gw1"} {
			w.ledger.profile(w.t, gateway, func(p *directory.Profile) { p.NoTranscoding = true })
		}
	}
	eachDevice(t, "the SIP party rejects a codec that it had offered", func(t *testing.T, w *world, d h323test.Device) {
		noTranscoding(w)
		w.caller.speaks(codec.PCMA, codec.PCMU)
		c := w.toH323(d)
		relay := w.sipSendsTo(w.caller)
		w.caller.rejectsReinvites()
		c.RequestMode(pdu.PCMU)
		w.flows(calleeRTP, talks(t, c, pdu.PCMA).SendTo, callerRTP)
		w.flows(callerRTP, relay, calleeRTP)
	})
	eachDevice(t, "the device rejects a codec that it had announced", func(t *testing.T, w *world, d h323test.Device) {
		noTranscoding(w)
		d.Unavailable = pdu.PCMU
		c := w.toH323(d)
		w.caller.asks(sip.INVITE, strings.NewReplacer("AVP 8", "AVP 0", "8 PCMA", "0 PCMU").Replace(w.caller.sdp))
		if talks(t, c, pdu.PCMA); w.caller.answers()[0].Status != 488 {
			t.Errorf("the re-INVITE got %d", w.caller.answers()[0].Status)
		}
	})
	bubble(t, "a device that insists on a rejected codec is released", "10", func(t *testing.T, w *world) {
		noTranscoding(w)
		c := w.toH323(h323test.Device{})
		c.Hold() // from now on, the device opens no channel on its own
		pause(time.Second)
		c.Send(pdu.Message{Type: pdu.Facility, Control: []pdu.Control{
			{Kind: pdu.Capabilities, Formats: []pdu.Format{{Codec: pdu.PCMA, Milliseconds: 20}}},
		}})
		pause(time.Second)
		w.caller.rejectsReinvites()
		for attempt := range uint16(3) {
			if c.Status().Released {
				t.Fatalf("released after %d attempts", attempt)
			}
			channel := pdu.Channel{Number: 50 + attempt, Session: 1, Format: pdu.Format{Codec: pdu.PCMU, Milliseconds: 20}}
			c.Send(pdu.Message{Type: pdu.Facility, Control: []pdu.Control{{Kind: pdu.OpenChannel, Channel: channel}}})
			pause(4 * time.Second)
		}
		if released(t, c, 88); w.node.h323.Stats().Timeouts.Load() != 1 {
			t.Error("the release was not counted")
		}
	})
	bubble(t, "a call without a previous session ends with cause 88", "10", func(t *testing.T, w *world) {
		noTranscoding(w)
		w.one.rejectsReinvites()
		c := w.place(h323test.Device{SlowStart: true, Codecs: []pdu.Codec{pdu.G729}}, "4420")
		w.one.says(183, true)
		pause(2 * time.Second)
		w.one.says(200, true)
		pause(time.Second)
		released(t, c, 88)
		if w.over(); w.ledger.lastCDR(t).Q850 != 88 {
			t.Errorf("CDR: %+v", w.ledger.lastCDR(t))
		}
	})
}
