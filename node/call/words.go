package call

import (
	"errors"
	"fmt"

	"tandem/fsm"
	"tandem/media"
)

// maxWords is the longest text that a CDR gets from here; it is the bound of package fsm.
const maxWords = 256

// offerWords says in a CDR what is wrong with an SDP.
func offerWords(who string, err error) string {
	switch {
	case errors.Is(err, media.ErrSDP):
		return "the SDP of the " + who + " is malformed: " + err.Error()
	case errors.Is(err, media.ErrDestination):
		return "the " + who + " wants his voice at an address that is not allowed: " + err.Error()
	case errors.Is(err, media.ErrNoAudio):
		return "the SDP of the " + who + " has no voice that can be relayed: " + err.Error()
	}
	return "the SDP of the " + who + " cannot be used: " + err.Error()
}

// say keeps what the CDR is to tell support; the first that is said is the cause.
func (c *Call) say(format string, args ...any) {
	if c.words == "" {
		c.words = clipped(fmt.Sprintf(format, args...))
	}
}

func clipped(s string) string { return s[:min(len(s), maxWords)] }

// refusedMedia keeps that a gateway did not take what it was offered.
func (c *Call) refusedMedia(t *attempt, status int) {
	if t.req == nil { // another contact has answered the call meanwhile
		return
	}
	switch status {
	case 415, 488, 606:
		codecs := "no SDP"
		if d, err := media.Parse(t.req.Body); err == nil {
			if audio, err := d.Audio(); err == nil {
				codecs = audio.Codec
			}
		}
		c.say("gateway %s did not accept the codecs that it was offered (%d), first of all %s", t.cdr.Gateway, status, codecs)
	}
}

// voiceWords says why a side was not heard.
func (c *Call) voiceWords(stats *media.Stats) {
	for i := range stats.From {
		side, flow := media.Side(i), &stats.From[i]
		if n := flow.Dropped[media.DropSource]; n > 0 && n > flow.Packets {
			c.say("%d packets of voice for the %s's side were refused: they did not come from %s, as the SDP of the %s says",
				n, partyName(side), c.rtp[side].Addr(), partyName(side))
		}
	}
}

// unacknowledged is the end of a call whose caller has not shown that he heard of the
// answer: his INVITE may have come in somebody else's name.
func unacknowledged() *fsm.EndCall {
	return &fsm.EndCall{
		How: fsm.EndDecision, Reason: fsm.EndUnacknowledged, By: fsm.ByServer, SIPStatus: 408, Q850: 102,
		Detail: "the caller never acknowledged the answer and sent no voice: if this happens often, somebody forges his address",
	}
}
