package call

import (
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// probeDue asks the legs that have not answered yet whether they are there.
func (lv *liveness) probeDue(now time.Time) {
	if lv.phase != talking {
		return
	}
	p := &lv.probe
	again := false
	for side := range lv.legs {
		l := &lv.legs[side]
		if p.alive[side] || l.closed || p.sent[side] >= maxProbes {
			continue
		}
		p.sent[side]++
		again = true
		lv.sendRequest(ask{leg: media.Side(side), to: forProbe, req: l.dialog.Request(sip.OPTIONS), patience: lv.patience(media.Side(side))})
	}
	lively := p.alive[media.A] || p.alive[media.B]
	switch {
	case again:
		lv.probeAt.set(now.Add(probeEvery))
	case p.alive[media.A] && p.alive[media.B]:
	case lively: // the other leg may only be slow to answer what it does not know
		p.sent = [2]int{}
		lv.probeAt.set(now.Add(probeAgain))
	case now.Sub(p.since) >= probeSilence && lv.media.silentSince(now.Add(-probeSilence)):
		lv.reapLater(now, func() { lv.teardown.decide(now, core.EndReaped) })
	default:
		lv.probeAt.set(now.Add(probeEvery))
	}
}

// probed takes the answer to a probe. 481 is a fact; anything else but silence is
// a sign of life.
func (lv *liveness) probed(now time.Time, side media.Side, status int) {
	switch status {
	case 481:
		if lv.probe.alive[side] || !lv.unproven() {
			lv.teardown.gone(now, side)
			return
		}
		lv.missed(now, side)
	case 408, 503: // no answer, or not even sent
	default:
		lv.probe.alive[side] = true
		if lv.legs[side.Other()].vacant() {
			lv.probe.alive = [2]bool{true, true}
		}
	}
}

// unproven reports that nothing shows that an adopted call is still there: no RTP,
// and not a word from each of the legs.
func (lv *liveness) unproven() bool {
	p := &lv.probe
	return !p.since.IsZero() && !(p.alive[media.A] && p.alive[media.B]) && lv.media.silentSince(p.since)
}

// missed runs when a leg is over and was so before the adoption, or since: its BYE came while
// nobody was here. The call is charged to its last proof of life (RULES.md, rule 12).
func (lv *liveness) missed(now time.Time, side media.Side) {
	if lv.phase != talking {
		return
	}
	lv.reapLater(now, func() {
		lv.legs[side].closed = true
		lv.offers.abort()
		lv.teardown.finish(now, &calls.EndCall{How: calls.EndDecision, Reason: core.EndReaped, By: core.ByCaller + core.Party(side)}, now)
	})
}

// reapLater ends a call without any proof of life, if the node may end one just
// now; else the call is probed again.
func (lv *liveness) reapLater(now time.Time, end func()) {
	wait := lv.listener.control.reaper.ask(now)
	if wait == 0 {
		lv.count(Reaped)
		end()
		return
	}
	lv.probe.sent = [2]int{}
	lv.probeAt.set(now.Add(wait))
}

// patience is how long a side has to answer an OPTIONS.
func (lv *liveness) patience(side media.Side) time.Duration {
	if side == media.A {
		return lv.params().IngressTimeout
	}
	return probeWait
}
