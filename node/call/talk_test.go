package call

import (
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm/core"
	"tandem/sip"
)

func TestCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "10")
		w.connect()
		if w.one.count(sip.ACK) != 1 {
			t.Error("callee got no ACK")
		}
		pause(10 * time.Second)
		w.caller.sendBye()
		settle()
		if w.caller.byeStatus() != 200 || w.one.count(sip.BYE) != 1 {
			t.Errorf("bye answered %d, relayed %d times", w.caller.byeStatus(), w.one.count(sip.BYE))
		}
		cdr := w.ledger.lastCDR(t)
		if cdr.Reason != core.EndNormal || cdr.EndedBy != core.ByCaller || cdr.Fee != 100_000 || cdr.Cost != 50_000 {
			t.Errorf("cdr: %+v", cdr)
		}
		w.over()
	})
}

// The first call has reserved half of the money. Its grant is reduced, and it ends together with the other calls.
func TestShortenedGrant(t *testing.T) {
	bubble(t, "five calls, money for 400 s", "4", func(t *testing.T, w *world) {
		for range 5 {
			w.caller.call("4420")
			settle()
			w.one.says(200, true)
			settle()
		}
		pause(77 * time.Second)
		before := len(w.ledger.live())
		pause(6 * time.Second)
		if after := len(w.ledger.live()); before != 5 || after != 0 {
			t.Errorf("%d calls after 77 s, %d after 83 s", before, after)
		}
	})
}
