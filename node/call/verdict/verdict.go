// Package verdict classifies SIP statuses and Q.850 causes. It decides whether a call fails over to the next gateway,
// which response the caller receives, and what is written to the CDR. It has no state and sends nothing.
package verdict

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/sip"
)

// Verdict says whether the next gateway should be tried after a gateway's final response.
type Verdict uint8

const (
	stopHunting Verdict = iota // the response is about the callee, not the gateway; see huntsOn
	TryNext                    // this gateway cannot complete the call, but another gateway may
)

// Classify evaluates a final response of 300 or above. It returns TryNext if the problem is the gateway and not
// the callee: the gateway rejects us (401, 403, 407), lacks a feature that another may have (415, 420, 488, 606), or is
// broken (408, 5xx). A 3xx without a usable Contact is a gateway failure too.
func Classify(status int) Verdict {
	switch status {
	case 401, 403, 407, 408, 415, 420, 421, 422, 430, 488, 606:
		return TryNext
	}
	if status < 400 || status >= 500 && status < 600 {
		return TryNext
	}
	return stopHunting
}

// Outcome is the result of a call attempt: the SIP status and Q.850 cause that may be passed on to the caller.
type Outcome struct {
	Status   int // 0: no response
	Cause    uint8
	TimedOut bool          // the ringing timed out
	Response *sip.Response // the gateway's failure response; nil if there was none
}

// Congested reports whether the Q.850 cause is in the class "resource unavailable". Carriers send such causes with 480,
// 486 and other statuses, but they describe the carrier's network and not the callee.
func (o Outcome) Congested() bool { return o.Cause >= 34 && o.Cause <= 47 }

// rank orders the outcomes of failed candidates. The lowest rank is the most informative and goes to the caller. A
// response about the callee, such as 404, ranks first. Congestion ranks before the other responses about one gateway,
// such as 403, because it tells the caller that a later attempt can succeed. A 503 and a missing response rank last.
func (o Outcome) rank() int {
	switch status := o.Status; {
	case o.aboutCallee() && status >= 600:
		return 0 // RFC 3261 section 16.7, step 6: a 6xx is the callee's global answer
	case o.aboutCallee():
		return 1
	case status == 0:
		return 9
	case status == 503:
		return 8
	case status == 408:
		return 7
	case betweenUs(status):
		return 6
	case status >= 500 && status < 600:
		return 5
	case o.Congested():
		return 2
	}
	return 3
}

// aboutCallee reports whether the outcome describes the called number or its user, and not the gateway that sent it.
// For example, 404 describes the number, but 402 means that our account with that carrier is empty.
func (o Outcome) aboutCallee() bool {
	if o.Congested() || o.Cause == 2 || o.Cause == 3 { // Q.850 causes 2 and 3: this carrier has no route
		return false
	}
	switch o.Status {
	case 404, 410, 433, 480, 484, 485, 486, 487:
		return true
	case 408:
		return o.Cause == 18 // no user responding
	}
	return o.Status >= 600 && o.Status != 606
}

// betweenUs reports whether a gateway's SIP status is meant for this switch and would mean nothing to the caller. This
// is true of redirects, authentication challenges and extension negotiation.
func betweenUs(status int) bool {
	switch status {
	case 401, 407, 420, 421, 422:
		return true
	}
	return status < 400
}

// Better reports whether o is a better failure response to give the caller than the best outcome so far.
func (o Outcome) Better(best Outcome) bool { return o.rank() < best.rank() }

// Or returns the other outcome if it is better than o, and otherwise o.
func (o Outcome) Or(other Outcome) Outcome {
	if other.Better(o) {
		return other
	}
	return o
}

// ForCaller returns the status and Q.850 cause that the caller receives when route failover ends with o.
func (o Outcome) ForCaller() (status int, cause uint8) {
	switch {
	case o.Status == 0, o.Status == 503: // no candidate left
		return 503, 3
	case betweenUs(o.Status):
		return 502, 38
	case o.Status == 430: // a phone's connection has ended
		return 480, 20
	case o.Status == 487: // our caller did not cancel, so 487 would be wrong
		return 480, cmp.Or(o.Cause, 31)
	}
	return o.Status, o.Cause
}

// EndReason returns the CDR's end reason for an unanswered call that ended with o.
func (o Outcome) EndReason() core.EndReason {
	switch {
	case o.Congested():
		return core.EndFailed
	case o.Status == 486, o.Status == 600:
		return core.EndBusy
	case o.Status == 480:
		return core.EndNoAnswer
	case o.Status != 0 && Classify(o.Status) == stopHunting:
		return core.EndRejected
	}
	return core.EndFailed
}

// Refusal returns the SIP response to send to the caller when the state machine rejects a call or a command fails.
func Refusal(code core.Code) core.Refusal {
	if r := code.Refusal(); r.Status != 0 {
		return r
	}
	if code == core.CallEnded || code == core.LostRace {
		return core.Refusal{Status: 487, Reason: core.EndCanceled}
	}
	return core.Refusal{Status: 500, Q850: 41, Reason: core.EndInternal}
}

// maxRetryAfter caps the Retry-After that a gateway may request.
const maxRetryAfter = time.Hour

// RetryAfter returns the Retry-After of a response, or 0 if there is none.
func RetryAfter(headers sip.Headers) time.Duration {
	text := strings.TrimSpace(headers.Get("Retry-After"))
	if i := strings.IndexAny(text, " ;("); i >= 0 {
		text = text[:i]
	}
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0
	}
	return min(time.Duration(n)*time.Second, maxRetryAfter)
}
