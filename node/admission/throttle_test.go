package admission

import (
	"testing"
	"time"
)

// queue serves so many calls a second, one after the other: what waits delays what comes.
type queue struct {
	throttle Throttle
	now      time.Time
	capacity float64
	backlog  float64 // calls
}

func (q *queue) delay() (time.Duration, bool) {
	return time.Duration(q.backlog / q.capacity * float64(time.Second)), true
}

// serve offers calls at a rate for so long and returns how many a second were taken in
// the second half, and the longest delay there.
func (q *queue) serve(rate float64, length time.Duration) (served float64, delay time.Duration) {
	const step = 100 * time.Microsecond
	due, taken, steps := 0.0, 0, int(length/step)
	for i := range steps {
		q.now = q.now.Add(step)
		q.backlog = max(0, q.backlog-q.capacity*step.Seconds())
		for due += rate * step.Seconds(); due >= 1; due-- {
			if !q.throttle.Admit(q.now, q.delay) {
				continue
			}
			q.backlog++
			if i > steps/2 {
				taken++
			}
		}
		if i > steps/2 {
			d, _ := q.delay()
			delay = max(delay, d)
		}
	}
	return float64(taken) / (length / 2).Seconds(), delay
}

// Whatever is offered, what is served stays at the capacity, and nobody waits long.
func TestThrottleHoldsTheCapacity(t *testing.T) {
	const capacity = 500
	for _, load := range []float64{0.5, 0.9, 1.2, 2, 4, 10} {
		q := &queue{capacity: capacity, now: time.Unix(1000, 0)}
		served, delay := q.serve(load*capacity, 20*time.Second)
		want := min(load, 1) * capacity
		if served < 0.9*want || served > 1.02*want || delay > 5*wantedDelay {
			t.Errorf("load %g: %.0f calls a second of %.0f, delay up to %v", load, served, want, delay)
		}
		if served, _ = q.serve(0.5*capacity, 10*time.Second); served < 0.499*capacity || q.throttle.Share(q.now) != 0 {
			t.Errorf("after load %g: %.0f calls a second of %.0f, %.3f are refused", load, served, 0.5*capacity, q.throttle.Share(q.now))
		}
	}
}

// Commits that are slow with hardly any calls refuse none: it is the disk, or somebody else.
func TestThrottleRefusesNobodyAtLowRates(t *testing.T) {
	var throttle Throttle
	now := time.Unix(1000, 0)
	for i := range 10 * MinThrottled {
		now = now.Add(time.Second / MinThrottled)
		if !throttle.Admit(now, func() (time.Duration, bool) { return time.Second, true }) {
			t.Fatalf("call %d was refused", i)
		}
	}
	if throttle.Share(now) != 1 {
		t.Errorf("share %.2f: the test proves nothing", throttle.Share(now))
	}
}
