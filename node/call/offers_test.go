package call

import (
	"cmp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/fsm/directory"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// faxSDP returns a phone's SDP with T.38 instead of audio.
func (p *phone) faxSDP() string {
	session, _, _ := strings.Cut(p.sdp, "m=")
	return session + "m=image 40000 udptl t38\r\na=T38FaxVersion:0\r\n"
}

// respondsWith accepts the latest re-INVITE with an SDP, and every later re-INVITE with the phone's own SDP.
func (p *phone) respondsWith(body string) {
	req, tx := p.last(sip.INVITE)
	res := p.state(req).response(200)
	res.SetBody(sipbody.SDP, []byte(body))
	p.accepts()
	p.reply(tx, res)
}

// TestHalfCompletedOffer covers each way in which one party can be left alone in a new session. Both must get audio again.
func TestHalfCompletedOffer(t *testing.T) {
	for name, story := range map[string]func(w *world) (left, partner *phone){
		"takeover": func(w *world) (*phone, *phone) {
			w.caller.asks(sip.INVITE, w.caller.faxSDP())
			pause(5 * time.Second) // our 100 Trying stops the retransmissions
			w.failOver()
			return w.one, w.caller
		},
		"takeover of bridged calls": func(w *world) (*phone, *phone) {
			w.transfer()
			pause(time.Second)
			w.caller.asks(sip.INVITE, w.caller.faxSDP())
			pause(5 * time.Second)
			w.failOver()
			return w.two, w.caller
		},
		"the requester is transferred away": func(w *world) (*phone, *phone) {
			w.one.asks(sip.INVITE, w.one.faxSDP())
			settle()
			w.transfer()
			pause(time.Second)
			return w.caller, w.two
		},
		"a late offer that the requester may not use": func(w *world) (*phone, *phone) {
			w.caller.sendBye()
			w.ledger.profile(w.t, "", func(p *directory.Profile) { p.NoFax = true })
			w.caller.call("4420")
			settle()
			w.one.says(200, true)
			settle()
			w.caller.asks(sip.INVITE, "")
			settle()
			return w.one, w.caller
		},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.takeOrders()
			w.connect()
			left, partner := story(w)
			left.respondsWith(left.faxSDP())
			pause(5 * time.Second)
			contains(t, string(left.offered()), "m=audio")
			w.plays(450, left, left.offered(), partner)
		})
	}
}

func TestCancelCrossesBridge(t *testing.T) {
	bubble(t, "re-INVITE", "10", func(t *testing.T, w *world) {
		w.takeOrders()
		w.connect()
		w.transfer()
		pause(time.Second)
		req, final := w.caller.dialog.Request(sip.INVITE), new(atomic.Int32)
		req.SetBody(sipbody.SDP, []byte(w.caller.faxSDP()))
		tx, err := w.caller.Endpoint.Request(req, sip.Options{}, func(res *sip.Response, _ error) {
			final.Store(int32(cmp.Or(res, &sip.Response{}).Status))
		})
		w.check(err)
		pause(5 * time.Second)
		w.check(tx.Cancel())
		settle()
		if final.Load() != 487 {
			t.Errorf("the cancelled re-INVITE got %d", final.Load())
		}
	})
}
