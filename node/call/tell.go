package call

import (
	"time"

	"tandem/cluster"
	"tandem/fsm"
)

// What two sides have agreed on in the middle of a call is committed before they hear that
// it is agreed: a failover target that knew nothing of it would send their voice to where they are
// no more. Until then one repeats his request, and the other one his 200.

const (
	// tellLatest is how long they wait for the commit: longer than an election. Without a
	// majority nobody could take the call over.
	tellLatest = 2 * time.Second
	// maxTells changes one after the other are committed so, and one a second from then on.
	// Who changes more often is told at once, and the state hears of it with the next save.
	maxTells = 4
)

// tells are what both sides hear when a commit is there.
type tells struct {
	waiting []action
	pace    time.Time // when all that was committed so far had been spread over time
}

// tell says something once dialogs and media are committed as they are now.
func (c *Call) tell(now time.Time, about ...action) {
	c.tells.waiting = append(c.tells.waiting, about...)
	if c.tells.pace.After(now.Add((maxTells - 1) * saveEvery)) {
		c.tellNow()
		c.save(now)
		return
	}
	c.tells.pace = later(c.tells.pace, now).Add(saveEvery)
	c.timers.set(timerTell, now.Add(tellLatest))
	c.changed()
	body := &fsm.UpdateLegs{Call: c.id, Epoch: c.epoch}
	body.DialogA, body.DialogB, body.Media = c.record(c.current())
	c.propose(cluster.PriorityUrgent, body, now, now.Add(c.kit.cfg.CommitWait))
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// legsKept takes the outcome of UpdateLegs.
func (c *Call) legsKept(now time.Time, ev committed) {
	switch {
	case c.phase >= ending: // the end has said it
	case ev.err != nil:
		c.legs[0].changed = true // the next save has it
		c.tellNow()
		c.save(now)
	case ev.result.Code == fsm.StaleEpoch:
		c.drop()
	case ev.result.Code == fsm.CallEnded, ev.result.Code == fsm.UnknownCall:
		c.endedElsewhere(now)
	default:
		c.tellNow()
	}
}

// tellNow says what waits, committed or not.
func (c *Call) tellNow() {
	c.timers.stop(timerTell)
	for _, a := range c.tells.waiting {
		c.do(a)
	}
	if c.tells.waiting = nil; c.update != nil && c.update.committing {
		c.update = nil
	}
}
