package call

import (
	"log/slog"
	"time"

	"tandem/fsm"
	"tandem/media"
	"tandem/sip"
)

// Nothing says that a party has vanished: its BYE never comes, and the call would be
// charged until its money is gone. So a side from which neither RTP nor RTCP nor SIP has
// come for a while is asked (OPTIONS in its dialog), whatever the other one does; who is on
// hold or muted answers that. One that leaves all questions unanswered ends the call, which
// is charged to the last that came from there (RULES.md, rule 12).

// sign is when the last sign of life came from a side; zero: none has come to this owner.
func (c *Call) sign(side media.Side) time.Time {
	seen := c.legs[side].seen
	if c.session != nil {
		seen = later(seen, c.session.Heard(side))
	}
	return seen
}

// watchLiveness begins to watch an answered call.
func (c *Call) watchLiveness(now time.Time) {
	if every := c.params().LivenessCheck; every > 0 {
		c.timers.set(timerLiveness, now.Add(every))
	}
	c.watched = now
}

// livenessDue asks the sides that have been silent for long, and ends the call of one that
// has not answered.
func (c *Call) livenessDue(now time.Time) {
	every := c.params().LivenessCheck
	if c.phase != talking || every == 0 {
		return
	}
	next := now.Add(every)
	for i := range c.legs {
		side, l := media.Side(i), &c.legs[i]
		due := later(c.sign(side), c.watched).Add(every)
		switch {
		case l.closed || !l.acked:
		case now.Before(due):
			l.asked = 0
			next = sooner(next, due)
		case l.asked >= maxProbes:
			c.vanished(now, side)
			return
		default:
			l.asked++
			next = sooner(next, now.Add(probeEvery))
			c.asks++
			c.do(ask{leg: side, to: forLiveness, req: l.dialog.Request(sip.OPTIONS), patience: probeWait})
		}
	}
	c.timers.set(timerLiveness, next)
}

func sooner(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// vanished ends a call one of whose sides is there no more, as of the last that came from it.
func (c *Call) vanished(now time.Time, side media.Side) {
	if c.phase != talking { // the answer to a question has crossed the end
		return
	}
	if wait := c.listener.control.reaper.ask(now); wait > 0 {
		c.timers.set(timerLiveness, now.Add(wait))
		return
	}
	since := c.sign(side)
	c.note(slog.LevelInfo, "a side has vanished", "leg", side, "since", now.Sub(later(since, c.since)).Round(time.Second))
	c.count(Vanished)
	c.abortUpdate()
	end := &fsm.EndCall{
		How: fsm.EndDecision, Reason: fsm.EndReaped, By: fsm.ByCaller + fsm.Party(side), Dated: !since.IsZero(),
		Detail: "the " + partyName(side) + " has vanished: nothing came from there any more, and no answer to three questions",
	}
	if since = later(since, c.since); !end.Dated {
		since = now
	}
	c.finish(now, end, since)
}

// partyName is a side in words.
func partyName(side media.Side) string {
	if side == media.A {
		return "caller"
	}
	return "callee"
}
