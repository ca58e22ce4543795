package call

import (
	"slices"
	"time"

	"tandem/media"
)

// deadline is when a part of a call has to act. The zero value is off.
type deadline struct{ time.Time }

func (d *deadline) set(at time.Time) { d.Time = at }
func (d *deadline) stop()            { *d = deadline{} }

// passed reports whether the deadline has come, and turns it off if so.
func (d *deadline) passed(now time.Time) bool {
	if d.IsZero() || d.After(now) {
		return false
	}
	d.stop()
	return true
}

// advance lets each part act on one deadline that has passed. The shard repeats it until
// none is left.
func (c *Call) advance(now time.Time) {
	c.setup.advance(now)
	c.hunt.advance(now)
	c.credit.advance(now)
	c.journal.advance(now)
	c.liveness.advance(now)
	c.takeover.advance(now)
	c.steering.advance(now)
	c.legs[media.A].advance(now)
	c.legs[media.B].advance(now)
	c.teardown.advance(now)
}

// deadlines lists the deadlines of all parts.
func (c *Call) deadlines() [22]*deadline {
	return [...]*deadline{
		&c.setup.startBy, &c.setup.answerBy, &c.setup.ackBy, &c.setup.resendAt, &c.hunt.ringBy, &c.hunt.timerC,
		&c.credit.extendAt, &c.credit.cutAt, &c.credit.muteAt, &c.credit.limitAt, &c.journal.saveAt, &c.journal.releaseBy,
		&c.teardown.endBy, &c.teardown.byeAt, &c.teardown.forgetAt, &c.liveness.checkAt, &c.liveness.probeAt, &c.takeover.moveAt,
		&c.legs[media.A].sessionAt, &c.legs[media.B].sessionAt, &c.steering.followAt, &c.steering.markAt,
	}
}

// nextDeadline returns when advance has something to do, or the zero time.
func (c *Call) nextDeadline() (next time.Time) {
	for _, d := range c.deadlines() {
		if !d.IsZero() && (next.IsZero() || d.Before(next)) {
			next = d.Time
		}
	}
	return next
}

// stopDeadlines turns off all deadlines but those named.
func (c *Call) stopDeadlines(except ...*deadline) {
	for _, d := range c.deadlines() {
		if !slices.Contains(except, d) {
			d.stop()
		}
	}
}
