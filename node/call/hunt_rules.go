package call

import (
	"slices"

	"tandem/fsm/directory"
	"tandem/media"
)

// turn says why hunting would go on to another gateway.
type turn uint8

const (
	onFailure turn = 1 + iota // it said that it cannot
	onBusy                    // the callee is busy
	onSilence                 // it said nothing at all
	onRinging                 // it rang, too long or until the callee declined
)

// mayGoOn reports whether hunting goes on after an attempt. How far the attempt
// has got counts first, then what has ended it.
func (h *hunt) mayGoOn(t *attempt, why turn) bool {
	profile, params := &h.plan.Candidates[t.candidate].Profile, h.params()
	switch {
	case t.sdp && !profile.AfterSDP.Or(!params.StopAfterSDP),
		h.heardFrom(t) && !profile.AfterRTP.Or(!params.StopAfterRTP):
		return false
	}
	switch why {
	case onRinging:
		return profile.AfterRing.Or(params.SwitchUntilAnswer)
	case onBusy:
		return profile.AfterBusy.Or(params.SwitchUntilAnswer)
	case onSilence:
		return profile.AfterTimeout.Or(!params.StopAfterTimeout)
	}
	return !t.rang || profile.AfterRing.Or(true)
}

// heardFrom reports that RTP has come from the callee's side during an attempt.
func (h *hunt) heardFrom(t *attempt) bool {
	return h.media.session != nil && h.media.session.Stats().From[media.B].Packets > t.heard
}

// huntsOn reports whether the next gateway is tried after a final answer. Before anything
// rang, a refusal is one carrier's opinion of the number; after that it is the callee's.
func (h *hunt) huntsOn(t *attempt, status int, o outcome) bool {
	profile := &h.plan.Candidates[t.candidate].Profile
	on, stop, _ := directory.ParseErrorCodes(profile.ErrorCodes) // checked when it was set
	switch {
	case slices.Contains(stop, uint16(status)):
		return false
	case slices.Contains(on, uint16(status)), judge(status) == tryNext, o.congested():
		return h.mayGoOn(t, onFailure)
	case status == 482, status == 483: // a loop would multiply with each gateway
		return false
	case status == 607, status == 608: // the call is unwanted by any route (RFC 8197, RFC 8688)
		return false
	case isBusy(status):
		return h.mayGoOn(t, onBusy)
	case t.rang:
		return h.params().SwitchUntilAnswer && h.mayGoOn(t, onRinging)
	}
	return h.mayGoOn(t, onFailure)
}

// isBusy reports the answers of a callee who is there and does not want to be
// called now.
func isBusy(status int) bool { return status == 486 || status == 600 }
