package call

import (
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/media/codec"
	"tandem/media/sdp"
	"tandem/node/call/internal/negotiate"
)

// answerHere answers a call that is routed to a service of the switch itself, such as a voice menu. The call has no
// callee leg. As in any other call, the caller gets its 200 after AnswerCall is committed.
func (s *setup) answerHere(now time.Time, index int) {
	s.answerWithoutCallee(now, &attempt{candidate: uint8(index), done: true})
}

func (s *setup) answerWithoutCallee(now time.Time, t *attempt) {
	candidate, b := &s.plan.Candidates[t.candidate], &s.legs[media.B]
	early := s.earlyAnswer()
	s.hunt.stopTimers()
	b.reset(now)
	s.steering.vacate(now, calls.LegB)
	b.setProfile(&candidate.Profile)
	if !s.media.open(now, candidate) {
		return
	}
	s.media.vacate(media.B)
	body, err := early, error(nil)
	if early == nil {
		body, err = s.localSDP()
	}
	if err != nil {
		s.teardown.explain("the switch answers this call itself, but cannot use the caller's codecs: %v", err)
		s.teardown.abandon(now, core.EndRejected, 488, 88)
		return
	}
	s.commitAnswer(now, t, 200, body)
	s.steering.changed(now)
}

// earlyAnswer returns the SDP answer that the caller has got for the early media of another route, provided that the switch can
// talk to the caller under that SDP. The 200 must then repeat it (RFC 3261 section 13.2.1).
func (s *setup) earlyAnswer() []byte {
	sent := s.legs[media.A].Sent()
	if s.late || sent == nil || !s.media.canDecode() || s.media.Session().Format(media.A).Codec == codec.None {
		return nil
	}
	if audio, err := sdp.MainStream(sent); err != nil || audio.Direction != sdp.SendRecv || sdp.SeveralStreams(sent) {
		return nil
	}
	return sent
}

// localSDP returns the SDP for the 200 of a call that we answer ourselves. It is an offer if the INVITE had none.
func (s *setup) localSDP() ([]byte, error) {
	if s.late {
		return s.legs[media.A].offer(negotiate.Service)
	}
	return s.media.Answer(s.media.terms(), s.media.callerOffer(), negotiate.Basis{})
}
