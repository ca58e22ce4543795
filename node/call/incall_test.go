package call

import (
	"bytes"
	"testing"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/call/internal/saved"
	"tandem/node/call/sipbody"
	"tandem/sip"
)

func TestCut(t *testing.T) {
	bubble(t, "money for 30 s", "0.30", func(t *testing.T, w *world) {
		w.connect()
		pause(29500 * time.Millisecond)
		if w.one.count(sip.BYE) != 0 {
			t.Error("cut too early")
		}
		pause(time.Second)
		if w.one.count(sip.BYE) != 1 || w.caller.count(sip.BYE) != 1 {
			t.Errorf("BYEs: callee %d, caller %d", w.one.count(sip.BYE), w.caller.count(sip.BYE))
		}
		cdr := w.ledger.lastCDR(t)
		if cdr.Reason != core.EndCredit || cdr.EndedBy != core.ByServer || cdr.Fee != 300_000 || cdr.OverGrant != 0 {
			t.Errorf("cdr: %+v", cdr)
		}
		if w.stat(CutCredit) != 1 || w.stat(Extended) == 0 {
			t.Errorf("cut %d, extended %d", w.stat(CutCredit), w.stat(Extended))
		}
		w.over()
		if left := w.ledger.account(t, "c1").Balance.Funds; left != 0 {
			t.Errorf("%s is left", left)
		}
	})
	bubble(t, "top-up in time", "0.30", func(t *testing.T, w *world) {
		w.connect()
		pause(27 * time.Second)
		w.ledger.must(t, &ledger.TopUp{Account: "c1", Amount: 600_000})
		pause(30 * time.Second)
		if w.one.count(sip.BYE) != 0 {
			t.Error("cut although money came")
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "rich account goes on", "1000", func(t *testing.T, w *world) {
		w.connect()
		pause(time.Hour)
		if w.one.count(sip.BYE) != 0 {
			t.Error("cut")
		}
		w.caller.sendBye()
		settle()
		if fee := w.ledger.lastCDR(t).Fee; fee != 36_010_000 && fee != 36_000_000 {
			t.Errorf("fee %s", fee)
		}
		w.over()
	})
	bubble(t, "longest call", "10000", func(t *testing.T, w *world) {
		w.connect()
		pause(14399 * time.Second)
		if w.one.count(sip.BYE) != 0 {
			t.Error("cut too early")
		}
		pause(2 * time.Second)
		if w.one.count(sip.BYE) != 1 || w.ledger.lastCDR(t).Reason != core.EndLimit {
			t.Errorf("cdr %+v", w.ledger.lastCDR(t))
		}
		w.over()
	})
	bubble(t, "no leader at the end of the grant", "0.30", func(t *testing.T, w *world) {
		w.connect()
		pause(20 * time.Second)
		w.ledger.setDeaf(true)
		pause(15 * time.Second)
		if w.one.count(sip.BYE) != 0 {
			t.Error("a decision was told without its commit")
		}
		if n := w.node.relay.Totals().Sessions; n != 0 {
			t.Error("media still flows after the grant has ended")
		}
		w.ledger.setDeaf(false)
		pause(2 * time.Second)
		if w.one.count(sip.BYE) != 1 || w.caller.count(sip.BYE) != 1 {
			t.Error("no BYE after the commit")
		}
		if fee := w.ledger.lastCDR(t).Fee; fee > 300_000 {
			t.Errorf("fee %s is above the funds", fee)
		}
		w.over()
	})
	bubble(t, "hang up while the cut waits", "0.30", func(t *testing.T, w *world) {
		w.connect()
		pause(20 * time.Second)
		w.ledger.setDeaf(true)
		pause(12 * time.Second)
		w.caller.sendBye()
		settle()
		if w.one.count(sip.BYE) != 1 {
			t.Error("BYE is not relayed at once")
		}
		w.ledger.setDeaf(false)
		pause(2 * time.Second)
		if w.caller.byeStatus() != 200 || w.caller.count(sip.BYE) != 0 {
			t.Errorf("BYE answered %d, %d sent", w.caller.byeStatus(), w.caller.count(sip.BYE))
		}
		w.over()
	})
}

func TestReinvite(t *testing.T) {
	hold := func(version int) string { return sdpAt(callerAddr, 40000, version) + "a=sendonly\r\n" }
	bubble(t, "passed through", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.asks(sip.INVITE, hold(2))
		settle()
		if w.one.count(sip.INVITE) != 2 {
			t.Fatal("not passed on")
		}
		req, _ := w.one.last(sip.INVITE)
		contains(t, string(req.Body), "c=IN IP4 10.0.0.1")
		contains(t, string(req.Body), "a=sendonly")
		w.one.sdp = sdpAt(gwOneAddr, 40002, 2)
		w.one.says(200, true)
		settle()
		answers := w.caller.answers()
		if len(answers) != 1 || answers[0].Status != 200 {
			t.Fatalf("answers: %v", answers)
		}
		contains(t, string(answers[0].Body), "c=IN IP4 10.0.0.1")
		if w.one.count(sip.ACK) != 2 {
			t.Errorf("callee got %d ACKs", w.one.count(sip.ACK))
		}
		if leg, err := saved.ReadLeg(w.ledger.live()[0].DialogB); err != nil || !bytes.Contains(leg.Sent, []byte("sendonly")) {
			t.Errorf("the new SDP was not committed: %q, %v", leg.Sent, err)
		}
		if w.stat(Extended) != 0 {
			t.Error("a change of SDP asked for money")
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "changed under the old version", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.asks(sip.INVITE, sdpAt(callerAddr, 40000, 1))
		settle()
		if w.one.count(sip.INVITE) != 1 {
			t.Error("the same SDP was passed on")
		}
		w.caller.asks(sip.INVITE, sdpAt(callerAddr, 41000, 1))
		settle()
		if w.one.count(sip.INVITE) != 2 {
			t.Fatal("another port was taken for no change")
		}
		w.one.says(200, true)
		settle()
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "before the caller's ACK", "10", func(t *testing.T, w *world) {
		mute := func(from, _ netAddrPort, raw []byte) bool {
			return from.String() == callerAddr && hasPrefix(raw, "ACK")
		}
		w.lose(mute)
		w.connect()
		w.one.asks(sip.INVITE, sdpAt(gwOneAddr, 40000, 2)+"a=sendonly\r\n")
		settle()
		if w.caller.count(sip.INVITE) != 0 {
			t.Error("the caller's first INVITE is not over (RFC 3261 section 14.1)")
		}
		w.mute("")
		pause(4 * time.Second) // the 200 is repeated and acknowledged
		if w.caller.count(sip.INVITE) != 1 {
			t.Error("not passed on after the ACK")
		}
		w.caller.says(200, true)
		settle()
		if a := w.one.answers(); len(a) != 1 || a[0].Status != 200 {
			t.Errorf("answers: %v", a)
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "the caller's ACK never comes", "10", func(t *testing.T, w *world) {
		w.lose(func(from, _ netAddrPort, raw []byte) bool {
			return from.String() == callerAddr && hasPrefix(raw, "ACK")
		})
		w.connect()
		w.one.asks(sip.INVITE, sdpAt(gwOneAddr, 40000, 2)+"a=sendonly\r\n")
		pause(33 * time.Second)
		if a := w.one.answers(); len(a) != 1 || a[0].Status != 487 {
			t.Errorf("answers: %v", a)
		}
		w.over()
	})
	bubble(t, "unchanged is answered here", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.asks(sip.INVITE, w.caller.sdp)
		settle()
		answers := w.caller.answers()
		if len(answers) != 1 || answers[0].Status != 200 || string(answers[0].Body) != string(w.caller.final().Body) {
			t.Errorf("answers: %v", answers)
		}
		if w.one.count(sip.INVITE) != 1 {
			t.Error("passed on")
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "refused: the session stays", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.asks(sip.INVITE, hold(2))
		settle()
		w.one.says(488, false)
		settle()
		if a := w.caller.answers(); len(a) != 1 || a[0].Status != 488 {
			t.Errorf("answers: %v", a)
		}
		if w.one.count(sip.BYE) != 0 {
			t.Error("ended")
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "481 ends the call", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.asks(sip.INVITE, hold(2))
		settle()
		w.one.says(481, false)
		settle()
		if w.caller.count(sip.BYE) != 1 || w.one.count(sip.BYE) != 0 {
			t.Errorf("BYEs: caller %d, callee %d", w.caller.count(sip.BYE), w.one.count(sip.BYE))
		}
		if cdr := w.ledger.lastCDR(t); cdr.EndedBy != core.ByCallee {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	})
	bubble(t, "glare", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.asks(sip.INVITE, hold(2))
		settle()
		w.one.asks(sip.INVITE, sdpAt(gwOneAddr, 40002, 2))
		settle()
		if a := w.one.answers(); len(a) != 1 || a[0].Status != 491 {
			t.Errorf("answers: %v", a)
		}
		w.one.says(200, true)
		settle()
		if a := w.caller.answers(); len(a) != 1 || a[0].Status != 200 {
			t.Errorf("answers: %v", a)
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "BYE in between", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.asks(sip.INVITE, hold(2))
		settle()
		w.one.sendBye()
		settle()
		if a := w.caller.answers(); len(a) != 1 || a[0].Status != 487 {
			t.Errorf("answers: %v", a)
		}
		if w.one.byeStatus() != 200 || w.caller.count(sip.BYE) != 1 {
			t.Error("BYE not answered, or not relayed")
		}
		w.over()
	})
	bubble(t, "UPDATE with SDP", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.asks(sip.UPDATE, hold(2))
		settle()
		if w.one.count(sip.UPDATE) != 1 {
			t.Fatal("not passed on")
		}
		req, tx := w.one.last(sip.UPDATE)
		res := req.Response(200, "")
		res.Headers.Add("Contact", "<"+w.one.Contact("callee", sip.UDP)+">")
		res.SetBody(sipbody.SDP, []byte(w.one.sdp))
		w.one.reply(tx, res)
		settle()
		if a := w.caller.answers(); len(a) != 1 || a[0].Status != 200 || len(a[0].Body) == 0 {
			t.Errorf("answers: %v", a)
		}
		w.caller.sendBye()
		w.over()
	})
}

func TestInDialog(t *testing.T) {
	bubble(t, "INFO, OPTIONS, UPDATE", "10", func(t *testing.T, w *world) {
		w.connect()
		w.one.asks(sip.INFO, "")
		settle()
		w.one.asks(sip.OPTIONS, "")
		settle()
		w.one.asks(sip.UPDATE, "")
		settle()
		w.one.asks(sip.MESSAGE, "")
		settle()
		var got []int
		for _, res := range w.one.answers() {
			got = append(got, res.Status)
		}
		if len(got) != 4 || got[0] != 200 || got[1] != 200 || got[2] != 200 || got[3] != 405 {
			t.Errorf("answers: %v", got)
		}
		if w.caller.count(sip.INFO) != 1 || w.caller.count(sip.OPTIONS) != 0 || w.caller.count(sip.UPDATE) != 0 {
			t.Error("only INFO is passed on")
		}
		if w.stat(Denied) != 1 || w.stat(Placed) != 1 {
			t.Errorf("%d requests denied, %d calls placed, want one of each", w.stat(Denied), w.stat(Placed))
		}
		w.caller.sendBye()
		settle()
		w.one.asks(sip.INFO, "")
		pause(40 * time.Second)
		if a := w.one.answers(); len(a) != 5 || a[4].Status != 481 && a[4].Status != 491 {
			t.Errorf("INFO after the end: %d answers", len(a))
		}
		w.over()
	})
	bubble(t, "operator", "10", func(t *testing.T, w *world) {
		w.connect()
		w.endByOperator()
		settle()
		if w.caller.count(sip.BYE) != 1 || w.one.count(sip.BYE) != 1 || w.ledger.lastCDR(t).Reason != core.EndOperator {
			t.Error("not ended")
		}
		w.over()
	})
	bubble(t, "ended by another command", "10", func(t *testing.T, w *world) {
		w.connect()
		rec := w.ledger.live()[0]
		w.ledger.must(t, &calls.EndCall{Call: rec.ID, Epoch: rec.Epoch, How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller})
		settle()
		if w.caller.count(sip.BYE) != 1 || w.one.count(sip.BYE) != 1 {
			t.Error("what is left got no BYE")
		}
		w.over()
	})
}

func TestLateOffer(t *testing.T) {
	without := func(s *sip.InviteSpec) { s.Body, s.ContentType = nil, "" }
	for name, fault := range map[string]func(*world){
		"the ACK to the callee is lost": func(w *world) {
			w.loseOnce(gwOneAddr, "ACK ")
			w.one.says(200, true)
		},
		"its owner dies before the caller has heard the 200": func(w *world) {
			w.loseOnce(callerAddr, "SIP/2.0 200")
			w.one.says(200, true)
			settle()
			w.restart(100 * time.Millisecond)
		},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.caller.ackBody = w.caller.sdp
			w.caller.call("4420", without)
			settle()
			fault(w)
			pause(4 * time.Second)
			ack, _ := w.one.last(sip.ACK)
			contains(t, string(ack.Body), "c=IN IP4 10.0.0.1")
			w.caller.sendBye()
			w.over()
		})
	}
	bubble(t, "no answer in the ACK", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", without)
		settle()
		w.one.says(200, true)
		settle()
		if w.caller.count(sip.BYE) != 1 || w.one.count(sip.BYE) != 1 || w.one.count(sip.ACK) != 1 {
			t.Errorf("%d and %d BYEs, want one for each leg", w.caller.count(sip.BYE), w.one.count(sip.BYE))
		}
		if cdr := w.ledger.lastCDR(t); cdr.Reason != core.EndMalformed || cdr.EndedBy != core.ByServer {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	})
	bubble(t, "offer in the 200", "10", func(t *testing.T, w *world) {
		w.caller.call("4420", without)
		w.caller.mu.Lock()
		w.caller.ackBody = w.caller.sdp
		w.caller.mu.Unlock()
		settle()
		if req, _ := w.one.last(sip.INVITE); len(req.Body) != 0 {
			t.Error("an offer from nowhere")
		}
		w.one.says(200, true)
		settle()
		contains(t, string(w.caller.final().Body), "c=IN IP4 10.0.0.1")
		ack, _ := w.one.last(sip.ACK)
		contains(t, string(ack.Body), "c=IN IP4 10.0.0.1")
		w.caller.sendBye()
		w.over()
	})
}

// TestCancelOfReinvite: a party that cancels its re-INVITE gets 487 once the other side has responded, and the call
// continues unchanged.
func TestCancelOfReinvite(t *testing.T) {
	bubble(t, "withdrawn", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.mu.Lock()
		req := w.caller.dialog.Request(sip.INVITE)
		w.caller.mu.Unlock()
		req.SetBody(sipbody.SDP, []byte(sdpAt(callerAddr, 40002, 2)))
		status := 0
		tx, err := w.caller.Endpoint.Request(req, sip.Options{}, func(res *sip.Response, _ error) {
			if res != nil {
				status = res.Status
			}
		})
		w.check(err)
		pause(5 * time.Second) // wait for a 100 on both legs, which a CANCEL needs (RFC 3261 section 9.1)
		w.check(tx.Cancel())
		settle()
		if status != 487 || w.one.count(sip.CANCEL) != 1 {
			t.Errorf("the re-INVITE got %d, the callee %d CANCEL", status, w.one.count(sip.CANCEL))
		}
		if res := w.reinvite(sdpAt(callerAddr, 40004, 3), sdpAt(gwOneAddr, 40000, 2)); res.Status != 200 {
			t.Errorf("the next one got %d", res.Status)
		}
		w.caller.sendBye()
		w.over()
	})
}
