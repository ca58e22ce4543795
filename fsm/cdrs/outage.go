package cdrs

import (
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"time"
)

// Outage is a period in which no node relayed the voice of an answered call. The customer and its resellers do not pay
// for this time. The carrier is still paid for this time, because its leg stayed connected.
type Outage struct{ From, To core.Time }

// Fields implements [core.Encodable].
func (o *Outage) Fields(c *wire.Codec) {
	wire.Int(c, &o.From)
	wire.Int(c, &o.To)
}

// Unrelayed returns the total length of the audio outages before the given end time.
func Unrelayed(outages []Outage, end core.Time) (sum time.Duration) {
	for _, o := range outages {
		sum += max(min(o.To, end).Sub(o.From), 0)
	}
	return sum
}

// Unrelayed returns how much of the call's duration was lost to outages, in which no node relayed the audio.
func (r *CDR) Unrelayed() time.Duration { return min(Unrelayed(r.Outages, r.Ended), r.Duration) }

// Relayed returns the call's duration minus the audio outages. Only this time can be billed to customer and resellers.
func (r *CDR) Relayed() time.Duration { return r.Duration - r.Unrelayed() }

// Charged returns the talk time that the customer and its resellers have paid for. It excludes audio outages, and any
// time beyond the talk time that was granted to the call.
func (r *CDR) Charged() time.Duration { return r.Relayed() - r.OverGrant }
