package call

import (
	"errors"
	"fmt"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
)

// maxDetail is the longest text that a CDR gets from here; it is the bound of package fsm.
const maxDetail = 256

// sdpDetail says in a CDR what is wrong with an SDP.
func sdpDetail(who string, err error) string {
	switch {
	case errors.Is(err, media.ErrSDP):
		return "the SDP of the " + who + " is malformed: " + err.Error()
	case errors.Is(err, media.ErrDestination):
		return "the " + who + " wants its RTP at an address that is not allowed: " + err.Error()
	case errors.Is(err, media.ErrNoAudio):
		return "the SDP of the " + who + " has no voice that can be relayed: " + err.Error()
	}
	return "the SDP of the " + who + " cannot be used: " + err.Error()
}

// explain keeps what the CDR is to tell support; the first that is said is the cause.
func (td *teardown) explain(format string, args ...any) {
	if td.detail == "" {
		td.detail = clipped(fmt.Sprintf(format, args...))
	}
}

func clipped(s string) string { return s[:min(len(s), maxDetail)] }

// explainSilence says why a side was not heard.
func (td *teardown) explainSilence(stats *media.Stats) {
	for i := range stats.From {
		side, flow := media.Side(i), &stats.From[i]
		if n := flow.Dropped[media.DropSource]; n > 0 && n > flow.Packets && !td.legs[side].vacant() {
			td.explain("%d packets of voice for the %s's side were refused: they did not come from %s, as the SDP of the %s says",
				n, partyName(side), td.media.rtp[side].Addr(), partyName(side))
		}
	}
}

// unacknowledged is the end of a call whose caller has not confirmed the answer: the INVITE
// may have been forged.
func unacknowledged() *calls.EndCall {
	return &calls.EndCall{
		How: calls.EndDecision, Reason: core.EndUnacknowledged, By: core.ByServer, SIPStatus: 408, Q850: 102,
		Detail: "the caller never acknowledged the answer and sent no voice: if this happens often, somebody forges its address",
	}
}
