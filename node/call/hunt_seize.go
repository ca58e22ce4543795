package call

import (
	"time"

	"tandem/cluster"
	"tandem/fsm"
)

// seize asks the cluster for room at the next candidate. When a large carrier fails, all
// its calls hunt on at once, and each of their plans has seen the same free lines.
func (c *Call) seize(now time.Time) {
	body := &fsm.SeizeGateway{Call: c.id, Epoch: c.epoch, Candidate: uint8(c.next.candidate), Attempts: c.attemptRecords()}
	c.propose(cluster.PriorityExtend, body, now, now.Add(c.kit.cfg.CommitWait))
}

// seizeDecided dials the candidate, or passes over it if it has no room.
func (c *Call) seizeDecided(now time.Time, body *fsm.SeizeGateway, ev committed) {
	switch {
	case c.phase != hunting:
	case ev.err == nil && ev.result.Code == fsm.StaleEpoch:
		c.drop()
	case ev.err == nil && ev.result.Code == fsm.OK:
		c.seized = int(body.Candidate)
		c.hunt(now)
	case ev.err == nil && ev.result.Code == fsm.GatewayLimit:
		c.count(SkippedFull)
		c.skip(&c.plan.Candidates[body.Candidate], ev.result.Detail)
		c.next = place{candidate: int(body.Candidate) + 1}
		c.hunt(now)
	default: // an answer could not be committed either
		c.failWith(now, c.best)
	}
}
