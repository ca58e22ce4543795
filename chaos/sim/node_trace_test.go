package sim_test

import (
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/lab/load"
	"tandem/node/data/trace"
)

// TestTraceThroughTakeover kills the owner of calls. When it is back, any node shows both legs from INVITE to BYE.
func TestTraceThroughTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newExchange(t, 3)
		x.provision(100 * billing.Unit)
		x.traffic(load.CallersConfig{CPS: 5, Calls: 3, Talk: 10 * time.Second, RTP: true}, schedule(t, "5s kill follower for 3s"))
		x.eventually("all addresses are home", atHome)
		moved := false
		for i, s := range x.nodes {
			r, _, err := s.running().CDRs().Get(t.Context(), uint64(i+1))
			if err != nil {
				t.Fatal(err)
			}
			moved = moved || len(r.Owners) > 1
			messages, err := s.running().Trace(t.Context(), r.Call, trace.Query{CallIDs: []string{r.SIPCallIDA}})
			count, seen := map[string]int{}, map[string]time.Time{} // counts legs, because a new owner repeats a BYE
			for _, m := range messages {
				key := trace.Summary(m.Raw) + m.CallID()
				if at, again := seen[key]; !again {
					count[trace.Summary(m.Raw)]++
				} else if at.Equal(m.At) {
					t.Errorf("CDR %d has this message twice: %s", r.Seq, m.Raw)
				}
				seen[key] = m.At
			}
			if err != nil || count["INVITE sdp"] != 2 || count["BYE"] != 2 || messages[0].At.After(r.Answered.Std()) {
				t.Errorf("CDR %d: %v, %v", r.Seq, count, err)
				_ = trace.Text(t.Output(), messages)
			}
		}
		if !moved {
			t.Error("no call was taken over")
		}
		x.finish()
	})
}
