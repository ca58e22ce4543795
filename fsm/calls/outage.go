package calls

import (
	"slices"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/members"
)

const (
	// shortestOutage is the shortest audio interruption that is deducted from the talk time. An ordinary node failover
	// is shorter, and heartbeats are too infrequent to measure such a short interruption.
	shortestOutage = 3 * time.Second
	// maxOutages limits the number of audio outages recorded for one call. Any further outage is merged with the last
	// recorded outage.
	maxOutages = 16
)

// Outage is a period in which no node relayed the voice of an answered call. The customer and its resellers do not pay
// for this time. The carrier is still paid for this time, because its leg stayed connected.
type Outage struct{ From, To core.Time }

// Fields implements [core.Encodable].
func (o *Outage) Fields(c *wire.Codec) {
	wire.Int(c, &o.From)
	wire.Int(c, &o.To)
}

// addOutage records that the call's voice was not relayed in the given period. It ignores a period that is too short,
// and a call whose voice does not pass through the relay.
func (c *Call) addOutage(from, to core.Time) {
	if from = max(from, c.Answered); c.Answered == 0 || len(c.Media) == 0 || to.Sub(from) < shortestOutage {
		return
	}
	earlier := c.Outages
	for n := len(earlier); n > 0 && (n == maxOutages || from <= earlier[n-1].To); n-- {
		from, to, earlier = min(from, earlier[n-1].From), max(to, earlier[n-1].To), earlier[:n-1]
	}
	c.Outages = append(slices.Clip(earlier), Outage{from, to})
}

// relayedUntil estimates when a failed node stopped relaying the call's audio. The node died between its last heartbeat
// and the time when the next heartbeat was due, so the estimate is the middle of that interval.
func (c *Call) relayedUntil(owner *members.Member) core.Time {
	return max(owner.LastBeat, c.Answered, c.Owners[len(c.Owners)-1].Since).Add(BeatEvery / 2)
}

// unrelayed returns the total length of the audio outages before the given end time.
func unrelayed(outages []Outage, end core.Time) (sum time.Duration) {
	for _, o := range outages {
		sum += max(min(o.To, end).Sub(o.From), 0)
	}
	return sum
}

// Unrelayed returns how long the call had no audio because no node was relaying it, counted up to the given time.
func (c *Call) Unrelayed(end core.Time) time.Duration { return unrelayed(c.Outages, end) }

// Unrelayed returns how much of the call's duration was lost to outages, in which no node relayed the audio.
func (r *CDR) Unrelayed() time.Duration { return min(unrelayed(r.Outages, r.Ended), r.Duration) }

// Relayed returns the call's duration minus the audio outages. Only this time can be billed to customer and resellers.
func (r *CDR) Relayed() time.Duration { return r.Duration - r.Unrelayed() }

// Charged returns the talk time that the customer and its resellers have paid for. It excludes audio outages, and any
// time beyond the talk time that was granted to the call.
func (r *CDR) Charged() time.Duration { return r.Relayed() - r.OverGrant }
