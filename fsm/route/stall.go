package route

import (
	"time"

	"tandem/cluster/wire"
)

// Stall detects a gateway that has stopped connecting calls, whether it rejects them, stays silent or only rings. It
// counts attempts when they are sent, so it need not wait for them to end. Any answered call resets it. Unlike a
// [Breaker], it therefore needs no threshold that is tuned to the traffic. Also, one customer's failing calls cannot
// trip it while other customers' calls connect.
type Stall struct {
	Attempts uint32 // attempts since the last answered call, capped at the threshold
	Since    int64  // log time at which the threshold was reached; 0: not yet
	Tripped  bool
}

// Attempt counts a call that is sent to the gateway. After "enough" unanswered attempts, a timer starts. If no call is
// answered for the duration "timeout", a further attempt marks the gateway as stalled.
func (s *Stall) Attempt(enough uint32, timeout time.Duration, now int64) {
	if s.Since != 0 {
		s.Tripped = now-s.Since >= timeout.Microseconds()
	} else if s.Attempts++; s.Attempts >= enough {
		s.Since = now
	}
}

// WireStall encodes or decodes the state of a stall detector.
func WireStall(c *wire.Codec, s *Stall) {
	c.U32(&s.Attempts)
	c.Int(&s.Since)
	c.Bool(&s.Tripped)
}
