package route

import "tandem/cluster/wire"

// Breaker is a circuit breaker on the mean of a per-call value, such as a gateway's answer rate or call duration. It
// evaluates fixed-size batches of calls. A time window would react too slowly, because ten good minutes would hide a
// bad half minute. The zero Breaker is ready to use and not tripped.
type Breaker struct {
	Since int64 // log time at which it tripped; 0 if it is not tripped
	Count uint32
	Sum   int64
}

// probeShare is the factor by which a tripped circuit breaker reduces the number of calls that it samples before it
// judges the gateway again. The gateway gets few calls while the breaker is tripped, so a full sample would take too
// long to collect.
const probeShare = 4

// Observe adds the measurement of one call to the circuit breaker. Calls are evaluated in batches. The breaker trips if
// the mean of a batch is below the given minimum, and otherwise it resets.
func (b *Breaker) Observe(value, least int64, batch uint32, now int64) {
	b.Count++
	b.Sum += value
	if b.Tripped() {
		batch /= probeShare
	}
	switch {
	case b.Count < batch:
	case b.Sum/int64(b.Count) >= least:
		*b = Breaker{}
	case b.Tripped():
		*b = Breaker{Since: b.Since}
	default:
		*b = Breaker{Since: now}
	}
}

// Tripped reports whether the circuit breaker has tripped, because the mean of the last batch of quality samples was
// too low.
func (b *Breaker) Tripped() bool { return b.Since != 0 }

// WireBreaker encodes or decodes a breaker.
func WireBreaker(c *wire.Codec, b *Breaker) {
	c.Int(&b.Since)
	c.U32(&b.Count)
	c.Int(&b.Sum)
}
