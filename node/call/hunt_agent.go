package call

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"tandem/fsm/calls"
	"tandem/media"
	"tandem/node/call/stream"
)

// A route to a voice agent is an attempt without an INVITE. The agent answers by accepting the WebSocket connection. It hears
// of the call only after the answer is committed; see steering_agent.go.

// dialAgent connects to the voice agent of the next route.
func (h *hunt) dialAgent(now time.Time, candidate *calls.Candidate) {
	t := &attempt{candidate: uint8(h.next.candidate), started: now, cdr: calls.Attempt{
		Gateway: candidate.Gateway, Callee: candidate.Callee, Caller: candidate.Caller, Start: now.Sub(h.setup.arrived),
	}}
	t.agent = h.steering.openAgent(candidate)
	h.attempts, h.next = append(h.attempts, t), h.after(t)
	h.count(Attempts)
	h.acknowledgeFailures()
	h.do(launch{t.agent.Run})
}

// agentResponded handles the outcome of the first attempt to connect to a voice agent.
func (h *hunt) agentResponded(now time.Time, t *attempt, ev stream.Event) {
	t.done = true
	if ev.Kind == stream.Connected {
		t.cdr.Status, t.cdr.PDD = 200, now.Sub(t.started)
		h.setup.answerByAgent(now, t)
		return
	}
	h.note(slog.LevelInfo, "voice agent does not answer", "gateway", t.cdr.Gateway, "err", ev.Err)
	if t.closed, t.cdr.Error = true, clipped(ev.Err.Error()); errors.Is(ev.Err, context.DeadlineExceeded) {
		t.cdr.Status = 408
	}
	h.proceed(now)
}

// connectTime returns how long a WebSocket server or a recorder may take to respond, given the setting of its gateway.
func (c *Call) connectTime(setting time.Duration) time.Duration {
	return cmp.Or(setting, c.kit.cfg.FirstTry, c.params().FirstResponse)
}

// answerByAgent answers a call whose voice agent has accepted the connection.
func (s *setup) answerByAgent(now time.Time, t *attempt) {
	candidate := &s.plan.Candidates[t.candidate]
	if !s.legs[media.A].vacant() {
		s.answerWithoutCallee(now, t)
		return
	}
	s.hunt.stopTimers()
	s.legs[media.B].reset(now)
	s.steering.seatAgent(now)
	s.legs[media.B].setProfile(&candidate.Profile)
	if s.media.open(now, candidate) {
		s.media.forgetCallee()
		s.media.Session().Disconnect(media.B) // an earlier route may have sent early media
		s.commitAnswer(now, t, 200, nil)
	}
}
