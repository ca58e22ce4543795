package call

import (
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
)

// A move can keep the 200 from the caller, so the state machine needs proof that the 200 has arrived (RULES.md, rule 12).

// noteCallerActive records that the caller takes part in the dialog. That replaces its ACK if we have adopted the answered call.
func (s *setup) noteCallerActive() { s.received = s.received || !s.liveness.probe.since.IsZero() }

// answerReceived reports whether the caller has shown this node that it has received the 200; see [calls.Beat].Acknowledged.
// Media proves nothing to the node that has answered, because it may be early media.
func (s *setup) answerReceived() bool {
	a, p := &s.legs[media.A], &s.liveness.probe
	adopted := !p.since.IsZero()
	return s.received || a.moved || adopted && (p.alive[media.A] || !a.lastMedia().IsZero())
}

// proofPoll is how often a call checks whether its caller has received the 200, while [setup.answerInDoubt] holds.
const proofPoll = 100 * time.Millisecond

// answerInDoubt reports whether a move may have kept the 200 from the caller. The internal leg of a forwarded call always
// acknowledges, so such a call waits until the proof of the original caller is committed.
func (s *setup) answerInDoubt(rec *calls.Call) bool {
	return rec.Flags&calls.FlagUnacknowledged != 0 && rec.Takeover.At != 0 && (s.legs[media.A].internal() || !s.answerReceived())
}

// reportProof reports the caller's ACK for a call that was ended elsewhere before a heartbeat had carried it. The report does not
// use [calls.EndFact], because that kind would also replace an estimated end.
func (s *setup) reportProof() {
	if s.answerReceived() && s.kit.cfg.Records.AwaitsProof(s.id) {
		end := &calls.EndCall{Call: s.id, Epoch: s.epoch, How: calls.EndDecision, Reason: core.EndOperator, By: core.ByServer, Acknowledged: true}
		s.do(correct{end})
	}
}
