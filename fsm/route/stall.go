package route

import (
	"time"

	"tandem/cluster/wire"
)

// Stall notices a gateway that has stopped connecting calls, whether it refuses them, stays
// silent or only rings. It counts attempts when they are sent, so it need not wait for them to
// end. Any answer resets it to zero: unlike a [Breaker] it needs no limit that suits the traffic,
// and one customer's hopeless calls cannot trip it while those of others connect.
type Stall struct {
	Attempts uint32 // since the last answer, until they are enough
	Since    int64  // log time at which they were enough; 0: not yet
	Tripped  bool
}

// Attempt counts a call that is sent to the gateway. The stall trips once enough attempts have
// had the time of patience to be answered.
func (s *Stall) Attempt(enough uint32, patience time.Duration, now int64) {
	if s.Since != 0 {
		s.Tripped = now-s.Since >= patience.Microseconds()
	} else if s.Attempts++; s.Attempts >= enough {
		s.Since = now
	}
}

// WireStall describes a stall for its encoding.
func WireStall(c *wire.Codec, s *Stall) {
	c.U32(&s.Attempts)
	c.Int(&s.Since)
	c.Bool(&s.Tripped)
}
