package fraud_test

import (
	"fmt"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm/fraud"
)

// TestLimits replays one call per minute for 100 minutes, each costing 1.00, to neighbouring numbers. From the 90th
// call on, the numbers are in another country.
func TestLimits(t *testing.T) {
	for _, tt := range []struct {
		limits   fraud.Limits
		action   fraud.Action
		talk     time.Duration
		evidence string
		refused  int
	}{
		{fraud.Limits{Parallel: 2}, fraud.Block, 2 * time.Minute, "", 0},
		{fraud.Limits{Parallel: 2}, fraud.Block, 4 * time.Minute, "more than 2 concurrent calls", 98},
		{fraud.Limits{Parallel: 2}, fraud.Limit, 4 * time.Minute, "more than 2 concurrent calls", 50},
		{fraud.Limits{Parallel: 2}, fraud.Alarm, 4 * time.Minute, "more than 2 concurrent calls", 0},
		{fraud.Limits{Calls: 59}, fraud.Block, time.Minute, "more than 59 calls within 1h", 41},
		{fraud.Limits{Calls: 70}, fraud.Block, time.Minute, "", 0}, // the window slides
		{fraud.Limits{Spend: 5 * billing.Unit}, fraud.Block, time.Minute, "5.00 spent within 1h, the limit is 5.00", 95},
		{fraud.Limits{Short: 3}, fraud.Block, 9 * time.Second, "4 calls shorter than 10s within 1h", 96},
		{fraud.Limits{Short: 3, Unanswered: 80}, fraud.Block, 10 * time.Second, "", 0},
		{fraud.Limits{Short: 3, Unanswered: 80}, fraud.Block, 0, "20 of 20 calls unanswered within 1h", 80},
		{fraud.Limits{Sequential: 5}, fraud.Block, time.Minute, "more than 5 neighbouring numbers in a row", 95},
		{fraud.Limits{Sequential: 90}, fraud.Block, time.Minute, "", 0},
		{fraud.Limits{Learn: time.Hour}, fraud.Limit, time.Minute, "destination 882 was never called before", 10},
		{fraud.Limits{Learn: 2 * time.Hour}, fraud.Limit, time.Minute, "", 0},
		{fraud.Limits{}, fraud.Forbid, time.Minute, fraud.Forbidden, 100},
	} {
		var calls []fraud.PastCall
		for i := range 100 {
			start, callee := second(float64(3600+60*i)), fmt.Sprintf("%d555%02d", 881+i/90, i)
			calls = append(calls, fraud.PastCall{Start: start, End: start + tt.talk.Microseconds(), Callee: callee, Talk: tt.talk, Fee: billing.Unit})
		}
		tt.limits.Window = time.Hour
		if f := fraud.Replay(&tt.limits, tt.action, 24*time.Hour, calls); f.Evidence != tt.evidence || f.Refused != tt.refused {
			t.Errorf("%+v: %+v", tt, f)
		}
	}
}
