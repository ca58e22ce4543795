package call

import (
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm"
	"tandem/fsm/lists"
	"tandem/sip"
)

// stall blocks all shards, as a lack of CPU time does, until the returned function is called.
func (w *world) stall() (resume func()) {
	done := make(chan int)
	for _, s := range w.node.control.shards {
		s.post(item{ev: visit{each: func(*Call) {}, done: done}, sure: true})
	}
	synctest.Wait()
	return func() {
		for range w.node.control.shards {
			<-done
		}
		settle()
	}
}

func TestCallerWhoHasGivenUpIsNotDialled(t *testing.T) {
	bubble(t, "the CANCEL waits behind the failure of a route", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		resume := w.stall()
		w.one.says(503, false)
		settle()
		w.caller.tx.Cancel()
		settle()
		resume()
		w.caller.want(100, 487)
		if w.two.count(sip.INVITE) != 0 || w.stat(Canceled) != 1 {
			t.Errorf("%d INVITEs on the second route, %d calls cancelled", w.two.count(sip.INVITE), w.stat(Canceled))
		}
		w.over()
	})
	bubble(t, "the INVITE has waited too long", "10", func(t *testing.T, w *world) {
		resume := w.stall()
		w.caller.call("4420")
		pause(sip.InvitePatience + defaultCommitWait + time.Second)
		resume()
		w.caller.want(503)
		if w.one.count(sip.INVITE) != 0 {
			t.Error("the callee was dialled")
		}
		w.over()
	})
}

func TestLateEmergencyCallIsDialled(t *testing.T) {
	bubble(t, "the INVITE has waited long", "10", func(t *testing.T, w *world) {
		w.ledger.must(t, &fsm.Put{Record: &lists.NumberList{Name: lists.EmergencyList, Numbers: []string{"112"}}})
		w.configure("gw1", "prefixes=11")
		resume := w.stall()
		w.caller.call("112")
		pause(sip.InvitePatience + defaultCommitWait + time.Second)
		resume()
		if w.one.count(sip.INVITE) != 1 {
			t.Errorf("the emergency service was not dialled, and the caller got %v", w.caller.statuses())
		}
	})
}

func TestByePassesAFullMailbox(t *testing.T) {
	bubble(t, "other messages fill it", "10", func(t *testing.T, w *world) {
		w.connect()
		resume := w.stall()
		for _, s := range w.node.control.shards {
			for s.post(item{ev: shortened{}}) {
			}
		}
		w.caller.sendBye()
		settle()
		resume()
		if w.caller.byeStatus() != 200 || w.one.count(sip.BYE) != 1 {
			t.Errorf("the BYE got %d, and %d were passed on", w.caller.byeStatus(), w.one.count(sip.BYE))
		}
		w.over()
	})
}
