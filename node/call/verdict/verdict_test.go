package verdict

import (
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/sip"
)

func TestOutcome(t *testing.T) {
	for _, tc := range []struct {
		seen   []int
		status int
		cause  uint8
		reason core.EndReason
	}{
		{nil, 503, 3, core.EndFailed},
		{[]int{503}, 503, 3, core.EndFailed},
		{[]int{503, 500}, 500, 41, core.EndFailed},
		{[]int{500, 503}, 500, 41, core.EndFailed},
		{[]int{408, 503}, 408, 102, core.EndFailed},
		{[]int{302}, 502, 38, core.EndFailed},
		{[]int{407, 502}, 502, 38, core.EndFailed},
		{[]int{504, 302}, 504, 102, core.EndFailed},
	} {
		var best Outcome
		for _, status := range tc.seen {
			if Classify(status) != TryNext {
				t.Errorf("%d stops hunting", status)
			}
			if o := (Outcome{Status: status, Cause: sip.CauseOf(status)}); o.Better(best) {
				best = o
			}
		}
		status, cause := best.ForCaller()
		if status != tc.status || cause != tc.cause || best.EndReason() != tc.reason {
			t.Errorf("after %v the caller gets %d;%d (%v), want %d;%d", tc.seen, status, cause, best.EndReason(), tc.status, tc.cause)
		}
	}
	for status, reason := range map[int]core.EndReason{
		486: core.EndBusy, 600: core.EndBusy, 480: core.EndNoAnswer, 404: core.EndRejected, 603: core.EndRejected,
	} {
		if got := (Outcome{Status: status}).EndReason(); Classify(status) != stopHunting || got != reason {
			t.Errorf("%d ends as %v, want %v", status, got, reason)
		}
	}
}

// Route failover can continue after a response about the callee. That response must reach the caller, whether another
// gateway failed before it or after it.
func TestCalleeOutranksGateway(t *testing.T) {
	gateways := []Outcome{{Status: 480, Cause: 34}, {Status: 486, Cause: 34}, {Status: 603, Cause: 41}, {Status: 404, Cause: 3}}
	for _, status := range []int{400, 402, 403, 408, 415, 430, 488, 500, 503, 606} {
		gateways = append(gateways, Outcome{Status: status})
	}
	callees := []Outcome{{Status: 408, Cause: 18}}
	for _, status := range []int{404, 410, 480, 484, 486, 603} {
		callees = append(callees, Outcome{Status: status, Cause: sip.CauseOf(status)})
	}
	for _, callee := range callees {
		for _, gateway := range gateways {
			if callee.Or(gateway) != callee || gateway.Or(callee) != callee {
				t.Errorf("%d with cause %d hides %d", gateway.Status, gateway.Cause, callee.Status)
			}
		}
	}
}

// Congestion is temporary, so another gateway's permanent rejection must not hide it.
func TestCongestionOutranksRejection(t *testing.T) {
	congestion, rejection := Outcome{Status: 480, Cause: 34}, Outcome{Status: 403, Cause: 21}
	if rejection.Or(congestion) != congestion || congestion.Or(rejection) != congestion {
		t.Error("403 hides 480 with cause 34")
	}
}

func TestPeerHeaders(t *testing.T) {
	for value, want := range map[string]uint8{
		"Q.850;cause=17": 17,
		`SIP ;cause=200 ;text="x", q.850; cause=34`: 34,
		"Q.850;cause=999": 0,
		"SIP;cause=486":   0,
		"":                0,
	} {
		if got := sip.PeerCause(sip.Headers{{Name: "Reason", Value: value}}); got != want {
			t.Errorf("%q has cause %d, want %d", value, got, want)
		}
	}
	for value, want := range map[string]time.Duration{
		"30": 30 * time.Second, "30 (busy)": 30 * time.Second, "18;duration=3": 18 * time.Second,
		"x": 0, "": 0, "-1": 0, "99999999": maxRetryAfter,
	} {
		if got := RetryAfter(sip.Headers{{Name: "Retry-After", Value: value}}); got != want {
			t.Errorf("%q is %s, want %s", value, got, want)
		}
	}
}
