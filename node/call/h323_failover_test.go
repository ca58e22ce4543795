package call

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"tandem/sip"
	"tandem/sip/h323"
	"tandem/sip/h323/h323test"
	"tandem/sip/h323/pdu"
)

// A device that keeps its call without the signalling connection gets a new connection from the next owner.
func TestH323Reconnects(t *testing.T) {
	for name, fail := range map[string]func(*world){
		"no restoration":  (*world).failOver,
		"another address": (*world).displace,
	} {
		for _, incoming := range []bool{true, false} {
			bubble(t, fmt.Sprint(name, "/incoming=", incoming), "10", func(t *testing.T, w *world) {
				connect, own, other, phone := w.toH323, calleeRTP, callerRTP, w.caller
				if incoming {
					connect, own, other, phone = w.fromH323, callerRTP, calleeRTP, w.one
				}
				c := connect(h323test.Device{Outlasts: true})
				port := w.tcp.listen(netip.AddrPortFrom(own.Addr(), h323.Port))
				defer port.Close()
				go func() {
					if conn, err := port.Accept(); err == nil {
						c.Continue(conn)
					}
				}()
				w.tcp.set(func() { w.tcp.stuck = true })
				fail(w)
				pause(15 * time.Second)
				w.flows(own, talks(t, c, pdu.PCMA).SendTo, other)
				w.flows(other, w.sipSendsTo(phone), own)
				c.Release(16)
				if w.over(); phone.count(sip.BYE) != 1 || w.ledger.lastCDR(t).Q850 != 16 {
					t.Errorf("CDR: %+v", w.ledger.lastCDR(t))
				}
			})
		}
	}
	bubble(t, "the device ignores the new connection", "10", func(t *testing.T, w *world) {
		w.toH323(h323test.Device{})
		w.tcp.set(func() { w.tcp.stuck = true })
		w.failOver()
		if pause(3 * time.Second); w.caller.count(sip.BYE) != 1 || w.node.h323.Stats().Lost.Load() != 1 {
			t.Error("the call has not ended")
		}
		w.over()
	})
}

// The device's responses stay unread while the node is frozen in the middle of an H.245 negotiation.
func TestH323AbsenceEndsNoCall(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		w.one.accepts()
		c := w.place(h323test.Device{SlowStart: true}, "4420")
		w.tcp.delay.Store(int64(12 * time.Second))
		w.one.says(200, true)
		settle()
		w.tcp.delay.Store(0)
		w.absent(12 * time.Second)
		talks(t, c, pdu.PCMA)
		c.Release(16)
		w.over()
	})
}

// Another node may have continued and answered a ringing call while this node was absent.
func TestH323AbsenceReleasesNoRingingCall(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		c := w.place(h323test.Device{}, "4420")
		w.one.says(180, false)
		settle()
		w.node.control.Moved(w.ledger.live()[0].ID)
		if w.absent(12 * time.Second); c.Status().Released {
			t.Error("a node without a lease has released the call")
		}
		pause(5 * time.Second)
		released(t, c, 41) // the address has stayed here, so no other node has the call
	})
}
