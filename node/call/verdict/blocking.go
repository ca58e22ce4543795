package verdict

import (
	"encoding/hex"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/sip"
)

// These values identify the response with which a network reports that its analytics have blocked a call ("603+",
// ATIS-1000099).
const (
	blockedPhrase  = "Network Blocked"
	blockedVersion = "v=analytics1"
)

// NetworkBlocked reports whether a gateway has answered with 603+. Such a call must not be tried on another route.
func (o Outcome) NetworkBlocked() bool {
	res := o.Response
	return res != nil && res.Status == 603 && (strings.EqualFold(strings.TrimSpace(res.Reason), blockedPhrase) ||
		slices.ContainsFunc(res.Headers.All("Reason"), func(reason string) bool { return strings.Contains(reason, blockedVersion) }))
}

// MarkBlocked turns our response into 603+ if a blacklist has blocked the call. The call's ID lets the operator find
// the CDR when the caller complains.
func MarkBlocked(res *sip.Response, params *core.Params, reason core.EndReason, call core.CallID) {
	b := &params.Blocking
	if res.Status != 603 || reason != core.EndBlocked || !b.On() {
		return
	}
	text := blockedVersion
	for _, contact := range [...][2]string{{"url", b.URL}, {"tel", b.Tel}, {"email", b.Email}, {"id", hex.EncodeToString(call[:])}} {
		if contact[1] != "" {
			text += ";" + contact[0] + "=" + contact[1]
		}
	}
	res.Reason, res.Headers = blockedPhrase, slices.DeleteFunc(res.Headers, func(h sip.Header) bool { return h.Name == "Reason" })
	res.Headers.Add("Reason", `SIP;cause=603;text="`+text+`";location=`+b.Location)
}
