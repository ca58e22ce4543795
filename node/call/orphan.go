package call

import (
	"net/netip"
	"time"

	"tandem/fsm"
	"tandem/media"
)

// tellLegs tells the legs of a call that it is over, in place of an owner who died
// between the commit and his BYE (RULES.md, rule 1).
func (c *Call) tellLegs(now time.Time, ev orphaned) {
	if c.phase != 0 {
		return
	}
	o := &ev.orphan
	c.phase, c.final = over, true
	bits := [2]fsm.Legs{media.A: fsm.LegA, media.B: fsm.LegB}
	for i := range c.legs {
		l := &c.legs[i]
		l.dialog.Jump(uint32(min(o.Call.Epoch-1, maxJumps)))
		answered := o.Call.State == fsm.CallAnswered && l.dialog.CallID != ""
		l.open, l.acked, l.closed = answered, true, o.Notified&bits[i] != 0
	}
	if o.Call.State == fsm.CallAnswered {
		if c.tx != nil {
			c.repeatAnswer(now)
		}
		c.byeBoth(reasonHeader(o.Reason))
		c.forgetSetup()
	} else {
		c.refuseOrphan(now, o)
	}
	c.asks++ // it stays for as long as the node may repeat itself, or the legs would hear it again
	c.linger(now)
}

// refuseOrphan ends an unanswered call: whoever may ring is cancelled, and the
// caller gets his answer.
func (c *Call) refuseOrphan(now time.Time, o *fsm.Orphan) {
	if o.Notified&fsm.LegB == 0 {
		c.cancelPlan(now)
	}
	if o.Notified&fsm.LegA == 0 && c.tx != nil && o.Status >= 300 {
		c.do(respond{c.tx, refusalTo(&c.invite, int(o.Status), o.Q850, 0)})
	}
}

// cancelPlan cancels the INVITEs that a former owner may have sent to any address of the plan.
func (c *Call) cancelPlan(now time.Time) {
	for i := range c.plan.Candidates {
		for n, addr := range c.addresses(&c.plan.Candidates[i]) {
			c.cancelAll(now, uint8(i), uint8(n), addr)
		}
	}
}

// cancelAll cancels an INVITE to one address, and those with our credentials if its
// gateway may have asked for them.
func (c *Call) cancelAll(now time.Time, candidate, number uint8, addr netip.AddrPort) {
	turns := uint32(1)
	if login := c.kit.cfg.Login; login != nil {
		if _, proves := login(c.plan.Candidates[candidate].Gateway); proves {
			turns = maxTurns
		}
	}
	c.cancelTurns(now, candidate, number, addr, turns)
}
