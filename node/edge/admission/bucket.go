package admission

import (
	"sync"
	"sync/atomic"
	"time"
)

// bucket is a token bucket that gains rate tokens per second and holds at most one second's worth. A new call costs one
// token, so the lock is taken once per call.
type bucket struct {
	id    string
	rate  uint32
	unset atomic.Bool // the rate is DefaultCPS, because the gateway sets none

	mu     sync.Mutex // guards tokens and last
	tokens float64
	last   time.Time
}

func newBucket(id string, rate uint32, now time.Time) *bucket {
	return &bucket{id: id, rate: rate, tokens: float64(rate), last: now}
}

// take removes one token and reports whether a token was available.
func (b *bucket) take(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if d := now.Sub(b.last); d > 0 {
		b.tokens = min(float64(b.rate), b.tokens+d.Seconds()*float64(b.rate))
		b.last = now
	}
	if b.tokens < 1 {
		return false
	}
	b.tokens--
	return true
}
