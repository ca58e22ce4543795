package sim_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm/core"
	"tandem/media/record"
)

// TestRecordingThroughTakeover kills the owner of recorded calls. When it is back, each call plays as one recording
// through any node, and only the failover is missing.
func TestRecordingThroughTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExchange(t, 3)
		x.provision(100 * billing.Unit)
		x.do(&core.SetParameter{Name: "RECORDING_PERCENT", Value: "100"})
		report := x.traffic(load.CallersConfig{CPS: 5, Calls: 3, Talk: 10 * time.Second, RTP: true}, schedule(t, "5s kill follower for 3s"))
		x.eventually("all addresses are home", atHome)
		moved := 0
		for i, s := range x.nodes {
			n := s.running()
			r, _, err := n.CDRs().Get(t.Context(), uint64(i+1))
			if err != nil || !r.Recorded || report.Cut > 0 {
				t.Fatalf("%v, %+v, %+v", err, r, report)
			}
			found := n.Recordings().Find(t.Context(), &r)
			gaps, _, err := found.FindGaps(t.Context())
			if len(r.Owners) > 1 {
				moved++
			}
			if err != nil || len(gaps) != min(len(r.Owners)-1, 1) || len(gaps) == 1 && gaps[0].To-gaps[0].From > 3500*time.Millisecond {
				t.Errorf("owners %v, gaps %v, %v", r.Owners, gaps, err)
			}
			var wav bytes.Buffer
			if err := found.WriteWAV(t.Context(), &wav); err != nil {
				t.Fatal(err)
			}
			for _, at := range []time.Duration{time.Second, 9 * time.Second} {
				if audio := wav.Bytes()[record.WAVSize(at):][:400]; bytes.Count(audio, []byte{0}) > 150 {
					t.Errorf("CDR %d lacks a voice at %v", r.Seq, at)
				}
			}
		}
		if moved == 0 {
			t.Error("no call was taken over")
		}
		x.exact()
		x.finish()
	})
}
