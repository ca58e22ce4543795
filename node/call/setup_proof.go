package call

import (
	"time"

	"tandem/cluster"
	"tandem/fsm"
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

// noteProof records when this node first had the proof. An ACK for a call that is ending does not count, because the caller
// never had a connection.
func (s *setup) noteProof(now time.Time) {
	if s.phase == talking && s.proven.IsZero() && s.answerReceived() {
		s.proven = now
	}
}

// followProof runs after each event, and reports a proof that cannot wait for a heartbeat. Heartbeats do not cover a call
// that this node has given up, for whatever reason. A call that has moved would be waived if another node ended it now.
func (s *setup) followProof(now time.Time) {
	if s.noteProof(now); s.phase == over || s.epoch > firstEpoch {
		s.reportProof()
	}
}

// reportProof commits the proof, if this node has one that the state machine lacks.
func (s *setup) reportProof() {
	if p, ok := s.takeProof(); ok {
		s.do(p)
	}
}

// takeProof returns the proof if this node has one that the state machine lacks. It returns each proof only once.
func (s *setup) takeProof() (prove, bool) {
	if s.proven.IsZero() || s.reported {
		return prove{}, false
	}
	s.reported = true
	return prove{calls.AcknowledgeAnswer{Call: s.id, Epoch: s.epoch}, s.proven}, s.kit.cfg.Records.AwaitsProof(s.id)
}

// submitProof commits a proof, or else stores it in the outbox. The call may be gone before the result arrives.
func (c *Control) submitProof(p prove) {
	c.proofs.Store(p, nil)
	cmd := Command{Priority: cluster.PriorityUrgent, Body: &p.body, Since: p.since, Until: time.Now().Add(c.cfg.CommitWait)}
	c.cfg.Proposer.Submit(cmd, func(r fsm.Result, err error) {
		if err != nil || r.Code != core.OK {
			c.storeCorrection(p.body.Call, &p.body, p.since)
		}
		c.proofs.Delete(p)
	})
}

// storeProofs writes the uncommitted proofs to the outbox. It runs after the shards and the writer have stopped.
func (c *Control) storeProofs() {
	for key := range c.proofs.Range {
		p := key.(prove)
		c.storeCorrection(p.body.Call, &p.body, p.since)
	}
	c.writer.flush()
}
