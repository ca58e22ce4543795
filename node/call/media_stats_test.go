package call

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/sip"
)

func verdictsOf(r calls.CDR) string {
	audio := r.Audio()
	return fmt.Sprintf("%s/%s %s/%s", audio.FromCaller.Verdict, audio.FromCaller.Fault, audio.FromCallee.Verdict, audio.FromCallee.Fault)
}

// No way of ending a call invents a fault.
func TestAudioAtEachEnd(t *testing.T) {
	const good, unknown = "good/ good/", "unknown/ unknown/"
	for name, c := range map[string]struct {
		funds  string
		end    func(w *world, stopTalking func())
		reason core.EndReason
		want   string
	}{
		"by the caller":    {"10", func(w *world, _ func()) { w.caller.sendBye() }, core.EndNormal, good},
		"by the callee":    {"10", func(w *world, _ func()) { w.one.sendBye() }, core.EndNormal, good},
		"balance used up":  {"0.1", func(*world, func()) { pause(10 * time.Second) }, core.EndCredit, good},
		"by another node":  {"10", func(w *world, _ func()) { w.endByOperator() }, core.EndOperator, unknown},
		"after a failover": {"10", func(w *world, _ func()) { w.restart(2 * time.Second); pause(7 * time.Second); w.caller.sendBye() }, core.EndNormal, unknown},
		"silent since a failover": {"10", func(w *world, stop func()) {
			stop()
			w.restart(2 * time.Second)
			pause(7 * time.Second)
			w.caller.sendBye()
		}, core.EndNormal, unknown},
		"on hold": {"10", func(w *world, stop func()) {
			w.caller.asks(sip.INVITE, sdpAt("0.0.0.0:1", 40000, 2))
			settle()
			w.one.says(200, true)
			settle()
			stop()
			pause(20 * time.Second)
			w.caller.sendBye()
		}, core.EndNormal, good},
		"without RTP": {"10", func(w *world, stop func()) { stop(); pause(8 * time.Second); w.caller.sendBye() }, core.EndNormal, "no-audio/caller no-audio/callee"},
	} {
		bubble(t, name, c.funds, func(t *testing.T, w *world) {
			w.connect()
			stop := w.talk()
			defer stop()
			pause(6 * time.Second)
			c.end(w, stop)
			settle()
			if r := w.ledger.lastCDR(t); r.Reason != c.reason || verdictsOf(r) != c.want {
				t.Errorf("ended as %s with %s: %+v, %+v", r.Reason, verdictsOf(r), r.MediaA, r.MediaB)
			}
		})
	}
}

func TestAudioAtTheMaximumDuration(t *testing.T) {
	for mode, want := range map[directory.MediaMode]string{directory.MediaAuto: "good/ good/", directory.MediaOff: "unknown/ unknown/"} {
		bubble(t, want, "10", func(t *testing.T, w *world) {
			g, _ := w.ledger.RoutingGateway("gw1")
			g.MaxDuration, g.Media = 7*time.Second, mode
			w.ledger.must(t, &fsm.Put{Record: &g})
			w.connect()
			defer w.talk()()
			pause(8 * time.Second)
			if r := w.ledger.lastCDR(t); r.Reason != core.EndLimit || verdictsOf(r) != want {
				t.Errorf("ended as %s with %s", r.Reason, verdictsOf(r))
			}
		})
	}
}

// Each kind of leg gets a verdict, and the party that stops sending is named.
func TestAudioOfEachKindOfLeg(t *testing.T) {
	for _, feature := range []string{"a-srtp", "a-h323-slow", "b-h323-fast", "a-browser", "g722"} {
		t.Run(feature, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMatrixCall(t, matrixCell{"direct", feature})
				m.join()
				pause(2 * time.Second)
				m.a.media.Mute(true)
				pause(6 * time.Second)
				m.a.HangUp()
				m.await("the call stays", func() bool { return len(m.ledger.live()) == 0 })
				if r := m.ledger.lastCDR(t); verdictsOf(r) != "no-audio/caller good/" {
					t.Errorf("%s: %+v, %+v", verdictsOf(r), r.MediaA, r.MediaB)
				}
			})
		})
	}
}
