package call

import (
	"bytes"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/fsm/sounds"
	"tandem/media/sdp"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

// displace kills the node and lets a node at another address adopt its calls. Both parties accept re-INVITEs.
func (w *world) displace() {
	w.t.Helper()
	w.startElsewhere()
	w.adoptAll()
	pause(time.Second)
}

// startElsewhere is like displace, but the new node adopts no calls.
func (w *world) startElsewhere() {
	w.t.Helper()
	w.node.stop()
	for _, p := range []*phone{w.caller, w.one} {
		p.mu.Lock()
		p.invite = func(req *sip.Request, tx *sip.ServerTx) {
			if req.ToTag != "" {
				w.noError(p.dialog.Receive(req))
				res := p.state(req).response(200)
				res.SetBody(sipbody.SDP, []byte(p.sdp))
				p.reply(tx, res)
			}
		}
		p.mu.Unlock()
	}
	w.startAt(otherAddr, func(c *Config) {
		fakeOf(c).standIn = func(netip.Addr) (netip.Addr, bool) { return netipAddr(otherAddr).Addr(), true }
	})
	w.t.Cleanup(w.node.stop)
}

// assignElsewhere changes the record of the only call as an attended transfer does: the call is controlled by the
// switch, and is assigned to otherAddr before its parties have been told.
func (w *world) assignElsewhere() {
	w.t.Helper()
	rec := w.ledger.live()[0]
	w.ledger.must(w.t, &calls.Play{Call: rec.ID, Playback: calls.Playback{Sound: sounds.Tone, To: calls.LegA, Length: time.Second}})
	pause(time.Second)
	w.node.stop()
	w.ledger.must(w.t, &calls.UpdateLegs{Call: rec.ID, Epoch: rec.Epoch, ServiceAddr: netipAddr(otherAddr).Addr().String()})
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
				t.Fatalf("the callee must be cancelled and called again:\n%s", w.net.transcript())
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
		w.caller.sdp, _ = secured(t, w.caller.sdp+videoAt(40004), 7, sdp.SuiteAES128SHA80)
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

func TestDisplacedLeavesNothingPending(t *testing.T) {
	bubble(t, "the first 200 is not repeated once the caller has followed", "10", func(t *testing.T, w *world) {
		w.connect()
		var answers atomic.Int32
		w.lose(func(_, to netAddrPort, raw []byte) bool {
			if to.String() == callerAddr && bytes.HasPrefix(raw, []byte("SIP/2.0 200")) {
				answers.Add(1)
			}
			return to.String() == otherAddr && bytes.HasPrefix(raw, []byte("ACK")) // it goes to the lost address
		})
		w.displace()
		pause(20 * time.Second)
		if n := answers.Load(); n != 1 {
			t.Errorf("the 200 was sent %d times", n)
		}
	})
	bubble(t, "a node that is back rejects the re-INVITE of a call that has moved", "10", func(t *testing.T, w *world) {
		w.connect()
		w.node.stop()
		var rejected atomic.Bool
		w.lose(func(_, to netAddrPort, raw []byte) bool {
			if to.String() == callerAddr && bytes.HasPrefix(raw, []byte("SIP/2.0 500")) && bytes.Contains(raw, []byte("Retry-After")) {
				rejected.Store(true)
			}
			return false
		})
		w.start(func(c *Config) { c.Node = "n9" })
		t.Cleanup(w.node.stop)
		w.node.control.listenerFor(netipAddr(nodeAddr).Addr()).fixed = true
		w.caller.asks(sip.INVITE, sdpAt(w.caller.addr.String(), 40010, 2))
		if settle(); !rejected.Load() {
			t.Errorf("no 500 with Retry-After:\n%s", w.net.transcript())
		}
	})
}

func TestOwnerDiesWhileTransferMovesCall(t *testing.T) {
	bubble(t, "the next owner repeats the re-INVITE", "10", func(t *testing.T, w *world) {
		w.connect()
		stop := w.talk()
		pause(time.Second)
		w.assignElsewhere()
		stop()
		pause(markEvery) // the next owner has to commit new RTP sequence numbers
		w.lose(func(_, _ netAddrPort, raw []byte) bool { return hasPrefix(raw, "INVITE") })
		w.startElsewhere()
		w.adoptAll()
		pause(saveEvery + 200*time.Millisecond)
		w.node.stop()
		w.lose(nil)
		w.displace()
		toCaller, _ := w.caller.last(sip.INVITE)
		toCallee, _ := w.one.last(sip.INVITE)
		w.bothWays(toCaller.Body, toCallee.Body, 0, 40000)
		w.caller.sendBye()
		w.over()
	})
}

// A call that a transfer is moving needs new ports, and must not take the ports that another call is about to reopen.
func TestMovingCallTakesNoPortOfAnotherCall(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		w.connect()
		w.assignElsewhere()
		moving := w.ledger.live()[0]

		w.startElsewhere()
		w.caller.call("4420", func(s *sip.InviteSpec) { s.Dest.Addr = netipAddr(otherAddr) })
		settle()
		w.one.says(200, true)
		settle()
		offer, _ := w.one.last(sip.INVITE)
		answer := w.caller.final()

		w.startElsewhere()
		w.ledger.must(t, &members.NodeUp{Node: "n1", Incarnation: w.ledger.incarnation() + 1, Level: fsm.Level})
		w.node.control.AdoptAll(t.Context(), func(yield func(calls.Call) bool) {
			for _, first := range []bool{true, false} {
				for _, rec := range w.ledger.live() {
					if first == (rec.ID == moving.ID) {
						yield(rec)
					}
				}
				settle() // it takes time to read thousands of records
			}
		}, logTime())
		settle()
		w.wantSessions(2)
		w.bothWays(answer.Body, offer.Body, 0, 40000)
	})
}
