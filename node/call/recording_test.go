package call

import (
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/media/record"
	"tandem/media/sdp"
	"tandem/sip"
)

// Start keeps the taps that call control asks for.
func (f *fake) Start(_ core.CallID, _ core.Time, origin time.Time) *record.Tap {
	tap := record.NewTap(origin)
	f.taps.Store(tap)
	return tap
}

// recorded returns the number of frames in each channel of this node's part of the recording.
func (w *world) recorded() (frames [2]int, open bool) {
	w.t.Helper()
	tap := fakeOf(&w.node.control.cfg).taps.Load()
	if tap == nil {
		w.t.Fatal("the call is not recorded")
	}
	chunk, open := tap.Drain(time.Now())
	for _, f := range chunk.Frames() {
		frames[f.Channel]++
	}
	return frames, open
}

func TestRecording(t *testing.T) {
	bubble(t, "is relayed, and continues after a node failover", "10", func(t *testing.T, w *world) {
		g, _ := w.ledger.state.Directory.RoutingGateway("gw1")
		g.Media, g.Profile.Recording.Percent = directory.MediaOff, 100
		w.ledger.must(t, &fsm.Put{Record: &g})
		w.connect()
		for _, next := range []func(){w.failOver, w.caller.sendBye} {
			w.hearEachOther()
			if frames, open := w.recorded(); frames != [2]int{30, 30} || !open {
				t.Errorf("%v frames, open: %v", frames, open)
			}
			next()
		}
		w.over()
		if _, open := w.recorded(); open || !w.ledger.lastCDR(t).Recorded {
			t.Errorf("open: %v, CDR: %+v", open, w.ledger.lastCDR(t))
		}
	})
	bubble(t, "terminates SRTP", "10", func(t *testing.T, w *world) {
		w.set("RECORDING_PERCENT", "100")
		var key sdp.Keying
		w.caller.sdp, key = secured(t, w.caller.sdp, 1, sdp.SuiteAES128SHA80)
		w.one.sdp, _ = secured(t, w.one.sdp, 1, sdp.SuiteAES128SHA80)
		w.connect()
		for _, line := range cryptoIn(t, w.one.offered()) {
			if line.Key == key {
				t.Error("the caller's key was passed on")
			}
		}
		w.caller.sendBye()
		w.over()
	})
	bubble(t, "cannot be avoided by the choice of a codec", "10", func(t *testing.T, w *world) {
		w.set("RECORDING_PERCENT", "100")
		w.caller.sdp = strings.Replace(w.caller.sdp, "AVP 8", "AVP 4 8", 1)
		w.connect()
		contains(t, string(w.one.offered()), "AVP 8 101")
		w.caller.asks(sip.INVITE, strings.Replace(w.caller.sdp, "AVP 4 8", "AVP 4", 1))
		settle()
		if got := w.caller.answers(); len(got) != 1 || got[0].Status != 488 {
			t.Errorf("the change to G.723.1 got %v", got)
		}
	})
	bubble(t, "is announced", "10", func(t *testing.T, w *world) {
		w.ledger.profile(t, "", func(p *directory.Profile) { p.Recording = core.Recording{Percent: 100, Announce: 2} })
		callee, _ := sdp.MainStream([]byte(w.one.sdp))
		in, err := w.net.listen(callee.RTP)
		w.check(err)
		w.connect()
		time.AfterFunc(5*time.Second, func() { in.Close() })
		packets := 0
		for _, _, err := in.ReadFrom(make([]byte, 2000)); err == nil; _, _, err = in.ReadFrom(make([]byte, 2000)) {
			packets++
		}
		if packets < 50 || packets > 150 {
			t.Errorf("the callee got %d packets of the announcement", packets)
		}
		w.hearEachOther()
		w.caller.sendBye()
		w.over()
	})
}
