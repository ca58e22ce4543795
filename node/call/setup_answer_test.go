package call

import (
	"slices"
	"testing"
	"time"

	"tandem/sip"
)

func TestAckMissing(t *testing.T) {
	bubble(t, "no ACK", "10", func(t *testing.T, w *world) {
		w.lose(func(_, _ netAddrPort, raw []byte) bool { return hasPrefix(raw, "ACK") })
		w.caller.call("4420")
		settle()
		w.one.says(200, true)
		pause(7 * time.Second)
		if w.caller.count(sip.BYE) != 0 {
			t.Error("BYE too early")
		}
		pause(2 * time.Second)
		if w.caller.count(sip.BYE) != 1 || w.one.count(sip.BYE) != 1 {
			t.Errorf("BYEs: %d and %d", w.caller.count(sip.BYE), w.one.count(sip.BYE))
		}
		w.over()
	})
	bubble(t, "a re-INVITE overtakes the caller's ACK", "10", func(t *testing.T, w *world) {
		w.lose(func(from, _ netAddrPort, raw []byte) bool {
			return from.String() == callerAddr && hasPrefix(raw, "ACK")
		})
		w.caller.call("4420")
		settle()
		w.one.says(200, true)
		settle()
		w.caller.asks(sip.INVITE, sdpAt(callerAddr, 40010, 2))
		settle()
		if w.one.count(sip.INVITE) != 2 {
			t.Fatalf("the re-INVITE did not reach the callee; the caller got %v", w.caller.answers())
		}
		w.one.says(200, true)
		settle()
		if a := w.caller.answers(); a[len(a)-1].Status != 200 {
			t.Errorf("answers: %v", a)
		}
		w.caller.sendBye()
		settle()
		w.over()
	})
	bubble(t, "the callee's is lost, and a re-INVITE is under way", "10", func(t *testing.T, w *world) {
		w.loseOnce(gwOneAddr, "ACK ")
		w.caller.call("4420")
		settle()
		w.one.says(200, true)
		settle()
		w.caller.asks(sip.INVITE, sdpAt(callerAddr, 40010, 2))
		settle()
		w.one.says(491, false) // the first INVITE is not over yet
		pause(time.Second)
		if w.one.count(sip.INVITE) != 2 || !slices.ContainsFunc(w.one.requests, func(r *sip.Request) bool {
			return r.Method == sip.ACK && r.CSeq == 1
		}) {
			t.Error("the callee waits for the ACK for its 200, and will hang up")
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "callee hangs up before the ACK", "10", func(t *testing.T, w *world) {
		w.lose(func(from, _ netAddrPort, raw []byte) bool {
			return from.String() == callerAddr && hasPrefix(raw, "ACK")
		})
		w.caller.call("4420")
		settle()
		w.one.says(200, true)
		settle()
		w.one.sendBye()
		settle()
		if w.caller.count(sip.BYE) != 0 {
			t.Error("BYE to the caller before its ACK (RFC 3261 section 15)")
		}
		w.mute("")
		pause(time.Second) // the 200 is repeated and acknowledged
		if w.caller.count(sip.BYE) != 1 {
			t.Error("no BYE after the ACK")
		}
		w.over()
	})
}
