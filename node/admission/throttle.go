package admission

import (
	"sync"
	"time"
)

const (
	// MinThrottled is the rate of new calls a second that no throttle goes below: less
	// is no load, and what makes commits slow then is none of the callers' doing.
	MinThrottled = 100
	// throttleEvery is how often the throttle looks at the delay.
	throttleEvery = 50 * time.Millisecond
	// wantedDelay is what commits may take under full load.
	wantedDelay = 50 * time.Millisecond
	// How much more of the calls is refused for each second that the delay is too long,
	// and for each by which it grew (alpha and beta of RFC 8033 section 4.2).
	ofDelay, ofGrowth = 0.2, 2.5
	// stale is the age of a look that says nothing about the present load.
	stale = 2 * time.Second
	// easing is what is left of the refused share after a look at a short delay.
	easing = 0.95
)

// Throttle keeps a node from taking more new calls than the cluster can set up. Beyond
// its capacity every call would wait for all others, until callers repeat what was heard
// long ago and leases are lost; so the surplus is refused at the door, where that is
// cheap, and the rest is served as before. It is the controller of RFC 8033 (PIE) with
// the delay of commits in place of a packet queue's. The zero value refuses nothing.
type Throttle struct {
	mu     sync.Mutex    // guards what follows
	share  float64       // of new calls that is refused, 0 to 1
	owed   float64       // refusals that are due: whole ones are made
	seen   time.Duration // by the last look
	delay  time.Duration // the shorter one of the last two: one slow write is no load
	looked time.Time
	free   bucket // what is always taken
}

// Admit says whether there is room for a new call. It asks for the present delay of
// commits, if one is known, at most every 50 ms.
func (t *Throttle) Admit(now time.Time, delay func() (d time.Duration, ok bool)) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if gone := now.Sub(t.looked); gone >= throttleEvery {
		if d, ok := delay(); ok || gone > stale {
			t.look(d, gone)
			t.looked = now
		}
	}
	if t.free.rate == 0 {
		t.free = bucket{rate: MinThrottled, tokens: 1, last: now}
	}
	if t.free.take(now) || t.share == 0 {
		return true
	}
	if t.owed += t.share; t.owed < 1 {
		return true
	}
	t.owed--
	return false
}

// Share returns the part of new calls that is refused now, 0 to 1.
func (t *Throttle) Share(now time.Time) float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.looked) > stale {
		return 0
	}
	return t.share
}

// look corrects the share. Called with mu held.
func (t *Throttle) look(delay, gone time.Duration) {
	old := t.delay
	t.delay, t.seen = min(delay, t.seen), delay
	if gone > stale {
		t.share, t.delay, old = 0, 0, 0
	}
	if t.delay < wantedDelay/2 || t.share == 0 && t.delay < wantedDelay {
		if t.share *= easing; t.share < 0.001 {
			t.share = 0
		}
		return
	}
	t.share += ofDelay*(t.delay-wantedDelay).Seconds() + ofGrowth*(t.delay-old).Seconds()
	t.share = min(max(t.share, 0), 1)
}
