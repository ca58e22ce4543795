package verdict

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/sip"
)

// Response builds a failure response with a Q.850 cause in its Reason header (RFC 3326).
func Response(s *sip.InviteState, status int, cause uint8, wait time.Duration) *sip.Response {
	res := s.Response(status)
	if cause = cmp.Or(cause, sip.CauseOf(status)); cause != 0 {
		res.Headers = append(res.Headers, sip.ReasonHeader(cause))
	}
	if wait > 0 {
		res.Headers.Add("Retry-After", strconv.Itoa(int(wait/time.Second)))
	}
	return res
}

// Repeat copies the reason phrase and the Reason headers of a gateway's failure response to our response for the
// caller. It does nothing if theirs is nil, or if we have replaced the gateway's status or Q.850 cause.
func Repeat(ours, theirs *sip.Response) {
	if theirs == nil || ours.Status != theirs.Status ||
		sip.PeerCause(ours.Headers) != cmp.Or(sip.PeerCause(theirs.Headers), sip.CauseOf(theirs.Status)) {
		return
	}
	ours.Reason = cmp.Or(theirs.Reason, ours.Reason)
	if reasons := theirs.Headers.All("Reason"); len(reasons) > 0 {
		ours.Headers = slices.DeleteFunc(ours.Headers, func(h sip.Header) bool { return strings.EqualFold(h.Name, "Reason") })
		for _, reason := range reasons {
			ours.Headers.Add("Reason", reason)
		}
	}
}

// ReasonHeader returns the Reason header that tells the peers why we hang up.
func ReasonHeader(reason core.EndReason) []sip.Header {
	cause := uint8(16) // normal clearing
	switch reason {
	case core.EndCredit, core.EndLimit, core.EndOperator:
		cause = 31 // normal, unspecified
	case core.EndMediaTimeout, core.EndReaped, core.EndTimeout:
		cause = 102 // recovery on timer expiry
	}
	return []sip.Header{sip.ReasonHeader(cause)}
}
