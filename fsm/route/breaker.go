package route

import "tandem/cluster/wire"

// Breaker is a circuit breaker on the mean of a value, such as a gateway's answers or call durations. It
// judges batches of calls and not the window of a [Meter]: ten good minutes would hide a
// bad half minute. The zero Breaker has seen nothing.
type Breaker struct {
	Since int64 // log time at which it tripped; 0: the gateway is good
	Count uint32
	Sum   int64
}

// probeShare is how much smaller a batch is while the breaker is tripped: the gateway then
// gets few calls.
const probeShare = 4

// Observe adds the value of one call. At the end of a batch the breaker trips if the mean
// is below least, and resets if it is not.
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

// Tripped reports whether the last batch was bad.
func (b *Breaker) Tripped() bool { return b.Since != 0 }

// WireBreaker describes a breaker for its encoding.
func WireBreaker(c *wire.Codec, b *Breaker) {
	c.Int(&b.Since)
	c.U32(&b.Count)
	c.Int(&b.Sum)
}
