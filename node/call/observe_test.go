package call

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/call/internal/presence"
)

// rejectCommittedAnswer lets the node send 504 and BYE for an answer that is committed, and lose the call before it can commit
// the end. The last argument says whether the two messages reach the parties.
func (w *world) rejectCommittedAnswer(delivered bool) {
	w.caller.call("4420")
	settle()
	w.ledger.blind.Store(true)
	w.one.says(200, true)
	settle()
	w.ledger.setDeaf(true)
	if !delivered {
		w.mute(nodeAddr)
	}
	pause(5 * time.Second)
	w.node.stop()
	w.ledger.forget()
	w.ledger.blind.Store(false)
	w.mute("")
}

// A failure response that a node has sent counts, although the node has lost the call and its EndCall is never accepted.
func TestRejectionByAFormerOwner(t *testing.T) {
	for _, early := range []bool{true, false} {
		when := map[bool]string{true: ", reported before the end", false: ", reported after the end"}[early]
		report := func(w *world, now bool) {
			if now {
				w.drainBox()
			}
		}
		bubble(t, "the caller acknowledges a second final response"+when, "10", func(t *testing.T, w *world) {
			w.rejectCommittedAnswer(true)
			w.caller.want(100, 504)
			w.restart(time.Second)
			report(w, early)
			id := w.ledger.live()[0].ID
			pause(3 * time.Second)
			w.ledger.must(t, &calls.EndCall{Call: id, Epoch: 2, How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller, Acknowledged: true})
			report(w, !early)
			if cdr := w.ledger.lastCDR(t); cdr.Fee != 0 || cdr.Cost == 0 || w.ledger.account(t, "c1").Waived != 0 {
				t.Errorf("the caller got 504, and pays %s; the cost is %s", cdr.Fee, cdr.Cost)
			}
		})
		bubble(t, "the response never left, and the parties talk"+when, "10", func(t *testing.T, w *world) {
			w.rejectCommittedAnswer(false)
			w.restart(time.Second)
			report(w, early)
			pause(15 * time.Second)
			w.caller.sendBye()
			settle()
			report(w, !early)
			if cdr := w.ledger.lastCDR(t); cdr.Charged().Round(time.Second) != 15*time.Second {
				t.Errorf("the caller pays for %v, want 15s", cdr.Charged())
			}
			w.over()
		})
	}
}

// A caller that never acknowledges the 200 pays once its waiver budget is used up, unless the switch has kept it waiting.
func TestDelayNeedsNoWaiverBudget(t *testing.T) {
	for name, tc := range map[string]struct {
		start, answer time.Duration
		absent, free  bool
	}{
		"no delay":            {},
		"short delay":         {start: time.Second},
		"slow start":          {start: 3 * time.Second, free: true},
		"slow answer":         {answer: 3 * time.Second, free: true},
		"lease lost recently": {absent: true, free: true},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.ledger.must(t, &core.SetParameter{Name: "BILLING_WAIVER_BUDGET", Value: "0"})
			if tc.absent {
				w.node.control.lostLeaseWithin(time.Now(), 0)
				w.absent(20 * time.Second)
			}
			w.lose(func(_, to netAddrPort, raw []byte) bool {
				return to.String() == callerAddr && hasPrefix(raw, "SIP/2.0 200")
			})
			slowly := func(d time.Duration, send func()) {
				w.ledger.setDeaf(true)
				send()
				synctest.Wait()
				time.Sleep(d)
				w.ledger.setDeaf(false)
				settle()
			}
			slowly(tc.start, func() { w.caller.call("4420") })
			slowly(tc.answer, func() { w.one.says(200, true) })
			pause(20 * time.Second)
			if cdr := w.ledger.lastCDR(t); cdr.Reason != core.EndUnacknowledged || (cdr.Fee == 0) != tc.free || cdr.Cost == 0 {
				t.Errorf("the call ended with %s, the fee %s and the cost %s", cdr.Reason, cdr.Fee, cdr.Cost)
			}
		})
	}
}

// An answer that crosses our CANCEL is charged once the waiver budget is used up, unless the switch was slow.
func TestLateAnswerAfterADelay(t *testing.T) {
	for _, absent := range []time.Duration{0, 10 * time.Second} {
		bubble(t, absent.String(), "10", func(t *testing.T, w *world) {
			w.ledger.must(t, &core.SetParameter{Name: "BILLING_WAIVER_BUDGET", Value: "0"})
			w.caller.call("4420")
			settle()
			w.one.says(180, false)
			if settle(); absent > 0 {
				w.absent(absent)
			}
			w.loseOnce(gwOneAddr, "CANCEL")
			w.caller.tx.Cancel()
			settle()
			w.one.says(200, true)
			settle()
			w.drainBox()
			if cdr := w.ledger.lastCDR(t); cdr.Reason != core.EndLateAnswer || (cdr.Fee == 0) != (absent > 0) || cdr.Cost == 0 {
				t.Errorf("the leg ended with %s, the fee %s and the cost %s", cdr.Reason, cdr.Fee, cdr.Cost)
			}
		})
	}
}

func TestCallerPaysFromADelayed200(t *testing.T) {
	bubble(t, "the answer waits for a leader", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.ledger.setDeaf(true)
		w.one.says(200, true)
		pause(3500 * time.Millisecond)
		w.ledger.setDeaf(false)
		pause(5 * time.Second)
		w.caller.sendBye()
		w.over()
		if cdr := w.ledger.lastCDR(t); cdr.Charged().Round(time.Second) != 5*time.Second || cdr.CarrierTime() < 8*time.Second {
			t.Errorf("the caller pays for %v of %v", cdr.Charged(), cdr.CarrierTime())
		}
	})
}

// A call ends when its BYE has reached the switch, however long the BYE then waits for an overloaded node.
func TestByeIsDatedByItsArrival(t *testing.T) {
	const waited = 2 * time.Second
	for name, c := range map[string]struct{ before, after []string }{
		"talking":                    {[]string{"commit", "ack"}, nil},
		"the answer is not stored":   {nil, []string{"commit"}},
		"our own hang-up is pending": {[]string{"commit", "ack", "timer cut", "fail"}, nil},
	} {
		b := newBench(t)
		for _, event := range append([]string{"invite", "commit", "200"}, c.before...) {
			b.happen(event)
		}
		b.now = b.now.Add(3 * time.Second)
		bye := b.bye("A")
		bye.req.Since = b.now.Add(-waited)
		b.call.step(b.now, bye)
		for _, event := range c.after {
			b.happen(event)
		}
		if td := &b.call.teardown; td.end == nil || td.end.How != calls.EndFact || !td.endSince.Equal(bye.req.Since) {
			t.Errorf("%s: %+v is dated %s before now", name, td.end, b.now.Sub(td.endSince))
		}
	}
}

// The charge of a call whose party has vanished does not depend on whether the other party's BYE overtakes that decision.
func TestByeDoesNotHideThatTheOtherPartyHasVanished(t *testing.T) {
	for _, vanished := range []media.Side{media.A, media.B} {
		for _, sender := range []string{"A", "B"} {
			b := newBench(t)
			for _, event := range []string{"invite", "commit", "200", "commit", "ack"} {
				b.happen(event)
			}
			td, bye := &b.call.teardown, b.bye(sender)
			td.reap(b.now, presence.Vanished, &b.call.legs[vanished])
			b.call.step(b.now, bye)
			want := core.EndReaped
			if bye.leg == vanished { // it is there after all
				want = core.EndNormal
			}
			if td.end.Reason != want {
				t.Errorf("%s has vanished and %s hangs up: the reason is %s", vanished, sender, td.end.Reason)
			}
			if want == core.EndReaped && !strings.Contains(b.happen("commit"), sender+" 200 BYE") {
				t.Errorf("the BYE of %s gets no response", sender)
			}
		}
	}
}
