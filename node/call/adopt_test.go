package call

import (
	"net/netip"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/sip"
)

// restart kills the node abruptly and starts its next incarnation, which adopts the node's calls.
func (w *world) restart(away time.Duration, change ...func(*Config)) {
	w.t.Helper()
	w.node.stop()
	pause(away)
	w.start(change...)
	w.t.Cleanup(w.node.stop)
	w.adoptAll()
	settle()
}

// answerUnheard has the callee answer a call, but drops the 200 to the caller until packet loss is turned off.
func (w *world) answerUnheard() {
	w.t.Helper()
	w.lose(func(_, to netAddrPort, raw []byte) bool {
		return to.String() == callerAddr && hasPrefix(raw, "SIP/2.0 200")
	})
	w.caller.call("4420")
	settle()
	w.one.says(200, true)
	settle()
}

func TestAdoptAnswered(t *testing.T) {
	bubble(t, "goes on and is charged once", "10", func(t *testing.T, w *world) {
		w.connect()
		pause(60 * time.Second)
		w.restart(2 * time.Second)
		if w.node.relay.Totals().Sessions != 1 {
			t.Error("media was not reopened")
		}
		pause(30 * time.Second)
		if w.caller.byes+w.one.byes != 0 {
			t.Fatal("an answered call was dropped")
		}
		if w.caller.count(sip.OPTIONS) == 0 || w.one.count(sip.OPTIONS) == 0 {
			t.Error("the legs were not probed")
		}
		w.caller.sendBye()
		settle()
		if w.caller.byeStatus() != 200 || w.one.count(sip.BYE) != 1 {
			t.Errorf("BYE answered %d, relayed %d", w.caller.byeStatus(), w.one.count(sip.BYE))
		}
		cdr := w.ledger.lastCDR(t)
		if d := cdr.Duration.Round(time.Second); d != 92*time.Second || len(cdr.Owners) != 2 {
			t.Errorf("charged for %s, owners %v", d, cdr.Owners)
		}
		w.ledger.mu.Lock()
		if len(w.ledger.cdrs) != 1 {
			t.Errorf("%d cdrs", len(w.ledger.cdrs))
		}
		w.ledger.mu.Unlock()
		w.over()
	})
	bubble(t, "callee hangs up by the new owner", "10", func(t *testing.T, w *world) {
		w.connect()
		w.restart(time.Second)
		w.one.sendBye()
		settle()
		bye, _ := w.caller.last(sip.BYE)
		if w.one.byeStatus() != 200 || bye.CSeq < sip.CSeqJump {
			t.Errorf("BYE answered %d, relayed with CSeq %d", w.one.byeStatus(), bye.CSeq)
		}
		w.over()
	})
	bubble(t, "cut after the adoption", "0.30", func(t *testing.T, w *world) {
		w.connect()
		pause(10 * time.Second)
		w.beat() // as the node does every second
		w.restart(2 * time.Second)
		pause(19 * time.Second)
		cdr := w.ledger.lastCDR(t)
		if cdr.Reason != core.EndCredit || cdr.Fee != 300_000 {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	})
	bubble(t, "the grant is over, and the extension takes a while", "0.30", func(t *testing.T, w *world) {
		w.connect()
		w.node.stop()
		w.ledger.must(t, &ledger.TopUp{Account: "c1", Amount: 6_000_000})
		pause(30 * time.Second)
		w.start()
		t.Cleanup(w.node.stop)
		w.ledger.setDeaf(true)
		w.adoptAll()
		pause(2 * time.Second)
		w.ledger.setDeaf(false)
		pause(5 * time.Second)
		if w.caller.byes+w.one.byes != 0 {
			t.Error("cut although there is money")
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "caller is gone: 481", "10", func(t *testing.T, w *world) {
		w.connect()
		w.caller.mu.Lock()
		w.caller.forgets = true
		w.caller.mu.Unlock()
		w.restart(time.Second)
		pause(11 * time.Second)
		if w.one.count(sip.BYE) != 1 {
			t.Error("the other leg got no BYE")
		}
		if cdr := w.ledger.lastCDR(t); cdr.EndedBy != core.ByCaller || !cdr.Estimated || cdr.Duration > time.Second {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	})
	bubble(t, "nobody is there any more", "10", func(t *testing.T, w *world) {
		w.connect()
		pause(20 * time.Second)
		w.lose(func(from, to netAddrPort, raw []byte) bool { return true })
		w.restart(time.Second)
		pause(98 * time.Second)
		cdr := w.ledger.lastCDR(t)
		if cdr.Reason != core.EndReaped || !cdr.Estimated || w.stat(Reaped) != 1 {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	})
	bubble(t, "one leg has vanished", "10", func(t *testing.T, w *world) {
		w.connect()
		w.lose(func(from, to netAddrPort, _ []byte) bool {
			return from.String() == callerAddr || to.String() == callerAddr
		})
		w.restart(time.Second)
		pause(5 * time.Minute)
		if cdr := w.ledger.lastCDR(t); w.one.byes != 1 || w.stat(Vanished) != 1 || cdr.EndedBy != core.ByCaller || cdr.Duration > 2*time.Second {
			t.Errorf("the callee got %d BYEs, cdr: %+v", w.one.byes, cdr)
		}
		w.mute("")
		w.over()
	})
	bubble(t, "the voice of one party does not prove that the call is alive", "10", func(t *testing.T, w *world) {
		w.connect()
		stop := w.talk()
		w.lose(func(from, to netAddrPort, _ []byte) bool {
			return from.Addr().String() == "10.1.0.1" || to.Addr().String() == "10.1.0.1"
		})
		w.restart(time.Second)
		for _, want := range []int{1, 0} {
			pause(12 * time.Second)
			if silent, err := w.silentCalls(); len(silent) != want || err != nil {
				t.Errorf("%d calls are reported as silent, want %d: %v", len(silent), want, err)
			}
			w.lose(nil)
		}
		stop()
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "silent legs with voice stay", "10", func(t *testing.T, w *world) {
		w.connect()
		stop := w.talk()
		w.lose(func(from, to netAddrPort, raw []byte) bool { return !isRTP(raw) })
		w.restart(time.Second)
		pause(3 * time.Minute)
		if w.node.control.Live() != 1 {
			t.Error("a call with voice was reaped")
		}
		stop()
		w.mute("")
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "money is over before the caller has heard the 200", "0.01", func(t *testing.T, w *world) {
		w.answerUnheard()
		w.restart(2 * time.Second)
		if w.caller.byes != 0 || w.one.byes != 1 {
			t.Errorf("BYEs: caller %d, callee %d, want one for the callee", w.caller.byes, w.one.byes)
		}
		w.lose(nil)
		pause(4 * time.Second)
		if got := w.caller.final(); got.Status != 200 || w.caller.byes != 1 {
			t.Errorf("caller got %d and %d BYEs", got.Status, w.caller.byes)
		}
		w.over()
	})
	bubble(t, "the caller acknowledges the 200 once and no more", "10", func(t *testing.T, w *world) {
		w.connect()
		w.lose(func(from, _ netAddrPort, raw []byte) bool {
			return from.String() == callerAddr && hasPrefix(raw, "ACK ")
		})
		w.restart(time.Second)
		w.one.asks(sip.INVITE, sdpAt(gwOneAddr, 41002, 2))
		pause(ackTime)
		if w.caller.byes != 0 || w.caller.count(sip.INVITE) != 1 {
			t.Errorf("the caller got %d BYEs, and %d re-INVITEs of the callee", w.caller.byes, w.caller.count(sip.INVITE))
		}
		w.lose(nil)
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "before the caller's ACK", "10", func(t *testing.T, w *world) {
		w.answerUnheard()
		w.mute("")
		w.restart(2 * time.Second)
		if got := w.caller.final(); got.Status != 200 || len(got.Body) == 0 {
			t.Errorf("caller got %d", got.Status)
		}
		w.caller.sendBye()
		settle()
		if w.one.count(sip.BYE) != 1 {
			t.Error("BYE not relayed")
		}
		w.over()
	})
}

func TestAdoptUnanswered(t *testing.T) {
	bubble(t, "ringing goes on", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(180, false)
		settle()
		w.restart(2 * time.Second)
		if w.one.count(sip.CANCEL) != 0 {
			t.Fatal("cancelled")
		}
		w.one.says(200, true)
		settle()
		w.caller.want(100, 180, 200)
		pause(5 * time.Second)
		w.caller.sendBye()
		settle()
		if w.one.count(sip.INVITE) != 1 || w.one.count(sip.BYE) != 1 {
			t.Errorf("callee got %d INVITEs, %d BYEs", w.one.count(sip.INVITE), w.one.count(sip.BYE))
		}
		if cdr := w.ledger.lastCDR(t); cdr.Duration.Round(time.Second) != 5*time.Second {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	})
	bubble(t, "ringing at the second gateway", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(503, false)
		settle()
		w.two.says(180, false)
		settle()
		w.restart(2 * time.Second)
		w.two.says(200, true)
		settle()
		w.caller.want(100, 180, 200)
		w.caller.sendBye()
		settle()
		cdr := w.ledger.lastCDR(t)
		if attempts := cdr.Attempts; len(attempts) != 2 || attempts[0].Status != 503 || attempts[1].Gateway != cdr.RoutingGateway {
			t.Errorf("attempts of a former owner: %+v", attempts)
		}
		w.over()
	})
	bubble(t, "ringing, then cancelled", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(180, false)
		settle()
		w.restart(2 * time.Second)
		w.caller.tx.Cancel()
		settle()
		if w.one.count(sip.CANCEL) != 1 {
			t.Error("callee was not cancelled")
		}
		w.caller.want(100, 180, 487)
		w.over()
	})
	bubble(t, "nothing rang yet", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.restart(2 * time.Second)
		if w.one.count(sip.INVITE) != 1 || w.one.count(sip.CANCEL) != 0 {
			t.Errorf("callee got %d INVITEs, %d CANCELs: the one that is out is not only repeated", w.one.count(sip.INVITE), w.one.count(sip.CANCEL))
		}
		w.one.says(180, false)
		settle()
		w.one.says(200, true)
		settle()
		w.caller.want(100, 180, 200)
		pause(5 * time.Second)
		w.caller.sendBye()
		settle()
		if cdr := w.ledger.lastCDR(t); cdr.Duration.Round(time.Second) != 5*time.Second {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	})
	bubble(t, "answer of a leg that nobody knows", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(180, false)
		settle()
		w.node.stop()
		w.caller.tx.Cancel()
		w.start()
		w.t.Cleanup(w.node.stop)
		rec := w.ledger.live()[0]
		w.ledger.must(t, &calls.EndCall{Call: rec.ID, Epoch: rec.Epoch, How: calls.EndDecision, Reason: core.EndInternal})
		w.one.says(200, true)
		settle()
		if w.one.count(sip.ACK) != 1 || w.one.count(sip.BYE) != 1 {
			t.Errorf("unmatched answer got %d ACKs and %d BYEs", w.one.count(sip.ACK), w.one.count(sip.BYE))
		}
		w.over()
	})
}

func TestMoved(t *testing.T) {
	bubble(t, "another owner", "10", func(t *testing.T, w *world) {
		w.connect()
		w.node.control.Moved(w.ledger.live()[0].ID)
		pause(time.Minute)
		if w.node.control.Live() != 0 || w.caller.byes+w.one.byes != 0 {
			t.Error("a call that moved is dropped in silence")
		}
	})
	bubble(t, "stale epoch at the extension", "10", func(t *testing.T, w *world) {
		w.connect()
		w.ledger.must(t, &members.NodeUp{Node: "n1", Incarnation: 2, Level: fsm.Level}) // raises the epoch
		pause(time.Hour)
		if w.node.control.Live() != 0 || w.caller.byes+w.one.byes != 0 {
			t.Error("a call of another epoch is dropped in silence")
		}
	})
	bubble(t, "lazy adoption by a BYE", "10", func(t *testing.T, w *world) {
		w.connect()
		w.node.stop()
		w.start()
		w.t.Cleanup(w.node.stop)
		w.ledger.must(t, &members.NodeUp{Node: "n1", Incarnation: 2, Level: fsm.Level})
		w.caller.sendBye()
		settle()
		if w.caller.byeStatus() != 200 || w.one.count(sip.BYE) != 1 {
			t.Errorf("BYE answered %d, relayed %d", w.caller.byeStatus(), w.one.count(sip.BYE))
		}
		w.over()
	})
}

func TestByeOfAnEndedCall(t *testing.T) {
	bubble(t, "its 200 was lost with the process", "10", func(t *testing.T, w *world) {
		w.connect()
		w.lose(func(from, to netip.AddrPort, raw []byte) bool {
			return to.String() == callerAddr && hasPrefix(raw, "SIP/2.0 200")
		})
		w.caller.sendBye()
		settle()
		w.lose(nil)
		w.restart(time.Second)
		pause(4 * time.Second)
		if w.caller.byeStatus() != 200 {
			t.Errorf("BYE answered %d", w.caller.byeStatus())
		}
		w.over()
	})
}

// heldProposer keeps the first command pending, and passes all later commands on.
type heldProposer struct {
	Proposer
	done chan func(fsm.Result, error)
}

func (p heldProposer) Submit(cmd Command, done func(fsm.Result, error)) {
	select {
	case p.done <- done:
	default:
		p.Proposer.Submit(cmd, done)
	}
}

// A transfer can move a call between two addresses of one node, which then rebuilds the call from its record.
func TestRebuiltCallIgnoresEarlierResults(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		w.connect()
		held := heldProposer{w.ledger, make(chan func(fsm.Result, error), 1)}
		w.restart(time.Second, func(c *Config) { c.Proposer = held }) // the adopted call asks for more talk time
		w.node.control.Moved(w.ledger.live()[0].ID)
		w.adoptAll()
		done := <-held.done
		held.done <- nil // later commands are not held
		done(fsm.Result{Code: core.StaleEpoch}, nil)
		pause(time.Second)
		if w.node.control.Live() != 1 || w.stat(Adoptions) != 2 {
			t.Error("the rejection of a command with an older epoch has dropped the call")
		}
		w.caller.sendBye()
		w.over()
	})
}
