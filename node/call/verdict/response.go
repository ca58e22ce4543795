package verdict

import (
	"cmp"
	"strconv"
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
