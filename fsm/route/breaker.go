package route

import "tandem/cluster/wire"

// Breaker is a circuit breaker on the mean of a per-call value, such as a gateway's answer rate or call duration. It
// evaluates batches of calls instead of the window of a [Meter], because ten good minutes would hide a bad half minute.
// The zero Breaker is ready to use and not tripped.
type Breaker struct {
	Since int64 // log time at which it tripped; 0 if it is not tripped
	Count uint32
	Sum   int64
}

// probeShare divides the batch size while the breaker is tripped, because the gateway then gets few calls.
const probeShare = 4

// Observe adds the value of one call. At the end of a batch, the breaker trips if the mean is below least, and
// otherwise resets.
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

// Tripped reports whether the mean of the last batch was too low.
func (b *Breaker) Tripped() bool { return b.Since != 0 }

// WireBreaker encodes or decodes a breaker.
func WireBreaker(c *wire.Codec, b *Breaker) {
	c.Int(&b.Since)
	c.U32(&b.Count)
	c.Int(&b.Sum)
}
