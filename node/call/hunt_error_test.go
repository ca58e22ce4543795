package call

import (
	"testing"
	"time"

	"tandem/sip"
	"tandem/sip/h323"
	"tandem/sip/h323/h323test"
)

// The CDR tells a gateway's own response from a status that the switch has chosen.
func TestAttemptsHaveLocalErrors(t *testing.T) {
	overH323 := func(act func(*h323test.Call)) func(*world) {
		return func(w *world) {
			next := w.expectH323(h323test.Device{})
			w.caller.call("4420")
			act(next())
		}
	}
	for _, c := range []struct {
		name, want string
		call       func(*world)
	}{
		{"silence", "no response arrived", func(w *world) { w.mute(gwOneAddr); w.caller.call("4420") }},
		{"ringing", "not answered in time", func(w *world) { w.caller.call("4420"); settle(); w.one.says(180, false) }},
		{"SIP response", "", func(w *world) {
			w.one.invite = func(req *sip.Request, tx *sip.ServerTx) {
				res := w.one.state(req).response(408)
				res.Headers.Add(h323.ErrorHeader, "forged")
				w.one.reply(tx, res)
			}
			w.caller.call("4420")
		}},
		{"H.323 refused", "connection refused", func(w *world) { w.speakH323("gw1"); w.caller.call("4420") }},
		{"H.323 closed", "the H.323 connection was lost", overH323((*h323test.Call).Close)},
		{"H.323 release", "", overH323(func(c *h323test.Call) { c.Release(41) })},
	} {
		bubble(t, c.name, "10", func(t *testing.T, w *world) {
			c.call(w)
			pause(10 * time.Minute)
			if got := w.ledger.lastCDR(t).Attempts[0]; got.Error != c.want {
				t.Errorf("got %+v, want the error %q", got, c.want)
			}
		})
	}
}
