package call

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/media"
	"tandem/sip"
)

// displace kills the node and lets one at another address adopt its calls. Both parties
// accept re-INVITEs.
func (w *world) displace() {
	w.t.Helper()
	w.node.stop()
	for _, p := range []*phone{w.caller, w.one} {
		p.mu.Lock()
		p.invite = func(req *sip.Request, tx *sip.ServerTx) {
			if req.ToTag != "" {
				w.noError(p.dialog.Receive(req))
				res := p.state(req).response(200)
				res.SetBody(sdpType, []byte(p.sdp))
				p.reply(tx, res)
			}
		}
		p.mu.Unlock()
	}
	w.startAt(otherAddr, func(c *Config) {
		fakeOf(c).standIn = func(netip.Addr) (netip.Addr, bool) { return netipAddr(otherAddr).Addr(), true }
	})
	w.t.Cleanup(w.node.stop)
	w.adoptAll()
	pause(time.Second)
}

func TestDisplacedInSetUp(t *testing.T) {
	for name, status := range map[string]int{"trying": 100, "ringing": 180, "early media": 183} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.caller.call("4420")
			settle()
			first, _ := w.one.last(sip.INVITE)
			w.one.says(status, status == 183)
			settle()
			w.displace()
			second, _ := w.one.last(sip.INVITE)
			if w.one.count(sip.CANCEL) != 1 || second.CallID == first.CallID {
				t.Fatalf("the callee must be cancelled and called anew:\n%s", w.net.transcript())
			}
			w.one.says(200, true)
			settle()
			moved, _ := w.caller.last(sip.INVITE)
			w.bothWays(moved.Body, second.Body, 0, 40000)
			if rec := w.ledger.live()[0]; !strings.HasPrefix(otherAddr, rec.ServiceAddr) || len(rec.Attempts) != 1 {
				t.Errorf("the call is recorded on %s with %+v", rec.ServiceAddr, rec.Attempts)
			}
			w.caller.sendBye()
			w.over()
		})
	}
}

func TestDisplacedAtTheAnswer(t *testing.T) {
	bubble(t, "the answer to the lost address is hung up on", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		first, _ := w.one.last(sip.INVITE)
		w.node.stop()
		w.one.says(200, true)
		w.displace()
		if bye, _ := w.one.last(sip.BYE); bye.CallID != first.CallID || bye.ToTag != "callee" {
			t.Errorf("the BYE is for another dialog:\n%s", w.net.transcript())
		}
	})
}

func TestDisplacedMedia(t *testing.T) {
	bubble(t, "keeps video and keys", "10", func(t *testing.T, w *world) {
		w.public[gwOneAddr] = true
		w.caller.sdp, _ = secured(t, w.caller.sdp+videoAt(40004), 7, media.SuiteAES128SHA80)
		w.one.sdp += videoAt(40004)
		w.connect()
		before := cryptoIn(t, w.caller.final().Body)
		w.displace()
		toCaller, _ := w.caller.last(sip.INVITE)
		toCallee, _ := w.one.last(sip.INVITE)
		if after := cryptoIn(t, toCaller.Body); len(after) != 1 || after[0] != before[0] {
			t.Errorf("the caller had %v, and is offered %v", before, after)
		}
		w.bothWays(toCaller.Body, toCallee.Body, 1, 40004)
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "that went past us stays so", "10", func(t *testing.T, w *world) {
		g, _ := w.ledger.state.Directory.RoutingGateway("gw1")
		g.Media = directory.MediaOff
		w.ledger.must(t, &fsm.Put{Record: &g})
		w.connect()
		w.displace()
		if moved, _ := w.caller.last(sip.INVITE); string(moved.Body) != w.one.sdp {
			t.Errorf("the caller is offered\n%s", moved.Body)
		}
		w.caller.sendBye()
		w.over()
	})
}
