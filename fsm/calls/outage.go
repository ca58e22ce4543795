package calls

import (
	"slices"
	"time"

	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/members"
)

// shortestOutage is the shortest audio interruption that is deducted from the talk time. An ordinary node failover
// is shorter, and heartbeats are too infrequent to measure such a short interruption.
const shortestOutage = 3 * time.Second

// addOutage records that the call's voice was not relayed in the given period. It ignores a period that is too short,
// and a call whose voice does not pass through the relay.
func (c *Call) addOutage(from, to core.Time) {
	if from = max(from, c.Answered); c.Answered == 0 || len(c.Media) == 0 || to.Sub(from) < shortestOutage {
		return
	}
	earlier := c.Outages
	for n := len(earlier); n > 0 && (n == cdrs.MaxOutages || from <= earlier[n-1].To); n-- {
		from, to, earlier = min(from, earlier[n-1].From), max(to, earlier[n-1].To), earlier[:n-1]
	}
	c.Outages = append(slices.Clip(earlier), Outage{From: from, To: to})
}

// relayedUntil estimates when a failed node stopped relaying the call's audio. The node died between its last heartbeat
// and the time when the next heartbeat was due, so the estimate is the middle of that interval.
func (c *Call) relayedUntil(owner *members.Member) core.Time {
	return max(owner.LastBeat, c.Answered, c.Owners[len(c.Owners)-1].Since).Add(BeatEvery / 2)
}

// Unrelayed returns how long the call had no audio because no node was relaying it, counted up to the given time.
func (c *Call) Unrelayed(end core.Time) time.Duration { return cdrs.Unrelayed(c.Outages, end) }
