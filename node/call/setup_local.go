package call

import (
	"errors"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/media/codec"
	"tandem/media/sdp"
	"tandem/node/call/codecs"
)

// answerHere answers a call that is routed to a service of the switch itself, such as a voice menu. The call has no
// callee leg. As in any other call, the caller gets its 200 after AnswerCall is committed.
func (s *setup) answerHere(now time.Time, index int) {
	candidate, b := &s.plan.Candidates[index], &s.legs[media.B]
	s.hunt.stopTimers()
	b.reset()
	s.steering.vacate(calls.LegB)
	b.setProfile(&candidate.Profile)
	if !s.media.open(now, candidate) {
		return
	}
	s.media.session.Vacate(media.B)
	s.media.closeSecondary(func(*stream) bool { return true })
	body, err := s.localSDP()
	if err != nil {
		s.teardown.explain("the switch answers this call itself, but cannot use the caller's codecs: %v", err)
		s.teardown.abandon(now, core.EndRejected, 488, 88)
		return
	}
	s.commitAnswer(now, &attempt{candidate: uint8(index), done: true}, 200, body)
	s.steering.changed(now)
}

// localSDP returns the SDP for the 200 of a call that we answer ourselves. It is an offer if the INVITE had none.
func (s *setup) localSDP() ([]byte, error) {
	if s.late {
		offer, err := codecs.LocalOffer(s.listener.ip, &s.plan.Profile)
		if err != nil {
			return nil, err
		}
		return s.media.rewrite(media.A, offer)
	}
	offer, err := s.media.usable(media.A, s.offer)
	if err != nil {
		return nil, err
	}
	format, ok := s.agreeHere()
	if !ok {
		return nil, errNoCodec
	}
	answer, err := codecs.LocalAnswer(offer, format, &s.plan.Profile)
	if err != nil {
		return nil, err
	}
	return s.media.rewrite(media.A, answer)
}

// agreeHere picks the first codec in the caller's offer that its gateway allows and that we have enough CPU to run.
func (s *setup) agreeHere() (sdp.Format, bool) {
	own := codecs.Allowed(s.media.remote[media.A].Formats, &s.plan.Profile)
	for _, f := range own[:own.Len()] {
		if f.Codec.G711() || s.media.session.Admit(f.Codec, codec.PCMA) {
			s.media.session.Agree([2]codec.ID{media.A: f.Codec})
			s.media.codec, s.media.callerCodec = f.Codec.String(), ""
			return f, true
		}
	}
	return sdp.Format{}, false
}

var errNoCodec = errors.New("each codec is either not allowed, cannot be encoded, or would exceed the CPU budget for transcoding")
