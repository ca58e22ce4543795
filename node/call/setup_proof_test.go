package call

import (
	"errors"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/members"
)

// moveUnnoticed raises the epoch of the node's calls without telling the node.
func (w *world) moveUnnoticed() {
	w.ledger.must(w.t, &members.NodeUp{Node: "n1", Incarnation: w.ledger.incarnation() + 1, Level: fsm.Level})
}

// A node must not discard a proof that no heartbeat has carried. The next owner may get none before the call ends.
func TestFormerOwnerReportsItsProof(t *testing.T) {
	address := func(w *world) *Listener { return w.node.control.listener(netipAddr(nodeAddr).Addr()) }
	for way, leave := range map[string]func(*world, core.CallID){
		"hand-over":        func(w *world, _ core.CallID) { w.node.control.Flush(address(w)) },
		"call moves":       func(w *world, id core.CallID) { w.node.control.Moved(id) },
		"address moves":    func(w *world, _ core.CallID) { w.node.control.Remove(address(w)) },
		"rejected command": func(*world, core.CallID) { pause(5 * time.Minute) }, // the call asks for its next quota
	} {
		for _, when := range []string{"live call", "ended call", "no leader"} {
			if way == "rejected command" && when != "live call" {
				continue // the state machine rejects the command only for a live call
			}
			bubble(t, way+", "+when, "10", func(t *testing.T, w *world) {
				w.connect()
				id := w.ledger.live()[0].ID
				w.moveUnnoticed()
				pause(5 * time.Second)
				if when == "ended call" {
					w.endByOperator()
					pause(time.Minute)
				}
				w.ledger.setDeaf(when == "no leader")
				leave(w, id)
				pause(5 * time.Second)
				if w.drainBox(); when != "ended call" {
					w.awaitsNoProof(id)
					w.endByOperator()
				}
				if cdr := w.ledger.lastCDR(t); cdr.Fee == 0 || cdr.Duration < 5*time.Second || cdr.Estimated {
					t.Errorf("the caller pays %s for %v; estimated: %t", cdr.Fee, cdr.Duration, cdr.Estimated)
				}
			})
		}
	}
	bubble(t, "rejected hang-up", "0.10", func(t *testing.T, w *world) {
		w.connect()
		id := w.ledger.live()[0].ID
		pause(9 * time.Second)
		w.moveUnnoticed()
		pause(5 * time.Second)
		w.awaitsNoProof(id)
	})
}

// awaitsNoProof fails the test if a live call is still unacknowledged.
func (w *world) awaitsNoProof(id core.CallID) {
	w.t.Helper()
	if rec, live := w.ledger.Call(id); !live || rec.Flags&calls.FlagUnacknowledged != 0 {
		w.t.Errorf("the call is unacknowledged, or has ended; live: %t", live)
	}
}

// A new owner that has a proof may die just after an operator has ended the call, before it can report anything.
func TestNewOwnerDiesAfterTheEnd(t *testing.T) {
	for name, begin := range map[string]func(*world){
		"ACK for both owners": func(w *world) { w.connect(); w.restart(0) },
		"lost 200": func(w *world) {
			w.answerUnheard()
			w.node.stop()
			w.lose(nil)
			w.restart(0)
		},
		"move before the answer": func(w *world) {
			w.caller.call("4420")
			settle()
			w.one.says(180, false)
			settle()
			w.restart(0)
			w.one.says(200, true)
			settle()
		},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.takeOrders()
			begin(w)
			pause(900 * time.Millisecond) // less than the interval between heartbeats
			w.ledger.setDeaf(true)
			w.ledger.mu.Lock()
			w.ledger.boxErr = errors.New("the node has died")
			w.ledger.mu.Unlock()
			w.endByOperator()
			settle()
			w.node.stop()
			w.ledger.forget()
			w.restart(0)
			pause(time.Minute)
			if cdr := w.ledger.lastCDR(t); cdr.Fee == 0 || cdr.Estimated {
				t.Errorf("the caller pays %s for %v; estimated: %t", cdr.Fee, cdr.Duration, cdr.Estimated)
			}
		})
	}
}

// A caller that receives the 200 only after the end of its call pays nothing, whichever node gets its ACK.
func TestACKAfterTheEndIsNoProof(t *testing.T) {
	for name, move := range map[string]func(*world){
		"former owner": (*world).moveUnnoticed,
		"last owner":   func(w *world) { w.restart(0) },
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.takeOrders()
			w.answerUnheard()
			id := w.ledger.live()[0].ID
			move(w)
			pause(time.Second)
			w.endByOperator()
			settle()
			w.lose(nil)
			pause(5 * time.Second)
			w.node.control.Moved(id)
			settle()
			w.drainBox()
			if cdr := w.ledger.lastCDR(t); cdr.Fee != 0 || w.caller.final().Status != 200 {
				t.Errorf("the caller got %v, and pays %s", w.caller.statuses(), cdr.Fee)
			}
		})
	}
}
