package call

import (
	"strings"
	"testing"
	"time"

	"tandem/fsm/calls"
	"tandem/media"
)

// TestOutageEndsWithTheFirstPacket lets a new owner wait 4 s for the voice, as when a cloud moves the address slowly.
func TestOutageEndsWithTheFirstPacket(t *testing.T) {
	for name, tc := range map[string]struct {
		failover, resumes bool
		want              time.Duration
	}{
		"the voice returns late":                        {true, true, 4500 * time.Millisecond},
		"both parties stay muted and respond to probes": {true, false, 0},
		"silence without a failover":                    {false, true, 0},
	} {
		bubble(t, name, "10", func(t *testing.T, w *world) {
			w.connect()
			stop := w.talk()
			pause(10 * time.Second)
			w.ledger.must(t, &calls.Beat{})
			back := time.Now().Add(5 * time.Second)
			w.lose(func(_, _ netAddrPort, raw []byte) bool { return isRTP(raw) && !tc.resumes || time.Now().Before(back) })
			if tc.failover {
				w.restart(time.Second)
			}
			pause(15 * time.Second)
			w.caller.sendBye()
			stop()
			settle()
			if cdr := w.ledger.lastCDR(t); cdr.Unrelayed().Round(500*time.Millisecond) != tc.want {
				t.Errorf("%v are deducted, want %v", cdr.Unrelayed(), tc.want)
			}
			w.over()
		})
	}
}

// TestLastHeardNeverMovesBack closes the only stream in which the caller has sent packets, as a transfer does.
func TestLastHeardNeverMovesBack(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		w.caller.sdp += videoAt(40004)
		w.one.sdp += videoAt(40004)
		w.connect()
		pause(20 * time.Second)
		sent := time.Now()
		w.passes("10.1.0.1:40004", w.relayAt(w.caller.final().Body, 1), "10.2.0.1:40004")
		_, err := w.node.control.gather(t.Context(), func(c *Call) {
			c.media.closeSecondary(func(*stream) bool { return true })
			if heard := c.legs[media.A].lastHeard(); heard.Before(sent) {
				t.Errorf("the last sign of life has moved back by %v", sent.Sub(heard))
			}
		})
		w.check(err)
		w.caller.sendBye()
		w.over()
	})
}

// TestLateAnswerIsReportedOnce repeats a late answer with other names of its leg as the Call-ID.
func TestLateAnswerIsReportedOnce(t *testing.T) {
	bubble(t, "", "10", func(t *testing.T, w *world) {
		s := newShard(w.node.control)
		leg := s.kit.names.LegB([16]byte{1}, 0, 0)
		for _, id := range []string{leg.CallID, leg.CallID, strings.ToUpper(leg.CallID), leg.FromTag} {
			s.reportLateAnswer(lateAnswer{callID: id})
		}
		settle()
		w.ledger.mu.Lock()
		defer w.ledger.mu.Unlock()
		if n := len(w.ledger.box); n != 1 {
			t.Errorf("%d reports in the outbox, want 1", n)
		}
	})
}
