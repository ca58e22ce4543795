package call

import (
	"log/slog"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// Nothing says that a party has vanished: its BYE never comes, and the call would be charged
// until its money is gone. So a side from which neither RTP nor RTCP nor SIP has come for a
// while is asked (OPTIONS in its dialog), whatever the other one does; a party that is on hold
// or muted answers that. One that leaves all questions unanswered ends the call, which is
// charged to the last that came from there (RULES.md, rule 12).

// liveness finds the parties that have vanished without a BYE.
type liveness struct {
	*Call
	watched time.Time // since when the legs are watched
	probe   probe

	checkAt deadline // silent legs are asked
	probeAt deadline // an adopted call asks its legs
}

func (lv *liveness) advance(now time.Time) {
	switch {
	case lv.checkAt.passed(now):
		lv.check(now)
	case lv.probeAt.passed(now):
		lv.probeDue(now)
	}
}

// start begins to watch an answered call.
func (lv *liveness) start(now time.Time) {
	if every := lv.params().LivenessCheck; every > 0 {
		lv.checkAt.set(now.Add(every))
	}
	lv.watched = now
}

// check asks the sides that have been silent for long, and ends the call of one that
// has not answered.
func (lv *liveness) check(now time.Time) {
	every := lv.params().LivenessCheck
	if lv.phase != talking || every == 0 {
		return
	}
	next := now.Add(every)
	for i := range lv.legs {
		side, l := media.Side(i), &lv.legs[i]
		due := later(lv.legs[side].lastHeard(), lv.watched).Add(every)
		switch {
		case l.closed || !l.acked:
		case now.Before(due):
			l.asked = 0
			next = sooner(next, due)
		case l.asked >= maxProbes:
			lv.vanished(now, side)
			return
		default:
			l.asked++
			next = sooner(next, now.Add(probeEvery))
			lv.sendRequest(ask{leg: side, to: forLiveness, req: l.dialog.Request(sip.OPTIONS), patience: lv.patience(side)})
		}
	}
	lv.checkAt.set(next)
}

func sooner(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// vanished ends a call one of whose sides is there no more, as of the last that came from it.
func (lv *liveness) vanished(now time.Time, side media.Side) {
	if lv.phase != talking { // the answer to a question has crossed the end
		return
	}
	if wait := lv.listener.control.reaper.ask(now); wait > 0 {
		lv.checkAt.set(now.Add(wait))
		return
	}
	since := lv.legs[side].lastHeard()
	lv.note(slog.LevelInfo, "a side has vanished", "leg", side, "since", now.Sub(later(since, lv.credit.answeredAt)).Round(time.Second))
	lv.count(Vanished)
	lv.offers.abort()
	end := &calls.EndCall{
		How: calls.EndDecision, Reason: core.EndReaped, By: core.ByCaller + core.Party(side), Dated: !since.IsZero(),
		Detail: "the " + partyName(side) + " has vanished: nothing came from there any more, and no answer to three questions",
	}
	if since = later(since, lv.credit.answeredAt); !end.Dated {
		since = now
	}
	lv.teardown.finish(now, end, since)
}

// partyName is a side in words.
func partyName(side media.Side) string {
	if side == media.A {
		return "caller"
	}
	return "callee"
}
