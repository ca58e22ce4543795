package admission

import (
	"testing"
	"time"
)

// queue serves so many calls a second, one after the other, and each takes a commit on top.
type queue struct {
	throttle Throttle
	now      time.Time
	capacity float64
	commit   time.Duration
	busy     time.Time   // until when
	stalled  time.Time   // until when nothing is committed
	done     []time.Time // of the calls that wait
}

// serve offers calls at a rate for so long. It returns the part that was refused, and of the
// second half how many a second were taken and the longest delay.
func (q *queue) serve(rate float64, length time.Duration) (refused, served float64, delay time.Duration) {
	calls := rate * length.Seconds()
	for i := range int(calls) {
		q.now = q.now.Add(time.Duration(float64(time.Second) / rate))
		for len(q.done) > 0 && q.done[0].Before(q.now) {
			q.done = q.done[1:]
		}
		// The queue is before the log, where the delay of commits does not show it.
		if !q.throttle.Admit(q.now, len(q.done), func() (time.Duration, bool) { return q.commit, q.now.After(q.stalled) }) {
			refused += 1 / calls
			continue
		}
		wait := max(q.busy.Sub(q.now), q.stalled.Sub(q.now), 0) + time.Duration(float64(time.Second)/q.capacity)
		q.busy = q.now.Add(wait)
		q.done = append(q.done, q.busy.Add(q.commit))
		if i > int(calls)/2 {
			served, delay = served+2/length.Seconds(), max(delay, wait)
		}
	}
	return refused, served, delay
}

// Whatever is offered, what is served stays at the capacity, and nobody waits long: on
// one Ethernet and with nodes that are far apart.
func TestThrottleHoldsTheCapacity(t *testing.T) {
	const capacity = 500
	for _, commit := range []time.Duration{2 * time.Millisecond, 80 * time.Millisecond} {
		for _, load := range []float64{0.5, 0.9, 1.2, 2, 4, 10} {
			q := &queue{capacity: capacity, commit: commit, now: time.Unix(1000, 0)}
			_, served, delay := q.serve(load*capacity, 20*time.Second)
			want := min(load, 1) * capacity
			if served < 0.95*want || served > 1.02*want || delay > 2*queueTarget {
				t.Errorf("load %g, commits of %v: %.0f calls a second of %.0f, delay up to %v", load, commit, served, want, delay)
			}
			if _, served, _ = q.serve(0.5*capacity, 10*time.Second); served < 0.499*capacity || q.throttle.Share(q.now) != 0 {
				t.Errorf("after load %g: %.0f calls a second of %.0f, %.3f are refused", load, served, 0.5*capacity, q.throttle.Share(q.now))
			}
		}
	}
}

// A slow write or an election below the capacity refuses nobody.
func TestThrottleBearsAStall(t *testing.T) {
	for _, stall := range []time.Duration{100 * time.Millisecond, 400 * time.Millisecond, time.Second} {
		q := &queue{capacity: 1000, commit: 2 * time.Millisecond, now: time.Unix(1000, 0)}
		q.serve(400, 5*time.Second)
		q.stalled = q.now.Add(stall)
		if refused, _, _ := q.serve(400, 5*time.Second); refused > 0 {
			t.Errorf("a stall of %v: %.3f are refused", stall, refused)
		}
	}
}

// At the capacity, pauses such as those of the garbage collector cost few calls.
func TestThrottleRidesOutPauses(t *testing.T) {
	q := &queue{capacity: 550, commit: 2 * time.Millisecond, now: time.Unix(1000, 0)}
	q.serve(600, 5*time.Second)
	for i := range 10 {
		q.stalled = q.now.Add(50 * time.Millisecond)
		if refused, _, _ := q.serve(500, time.Second); i > 2 && refused > 0.005 {
			t.Errorf("second %d: %.3f are refused", i, refused)
		}
	}
}

// Commits that are slow with hardly any calls refuse none: it is the disk, or somebody else.
func TestThrottleRefusesNobodyAtLowRates(t *testing.T) {
	q := &queue{capacity: 10, commit: time.Second, now: time.Unix(1000, 0)}
	if refused, _, _ := q.serve(MinThrottled, 10*time.Second); refused > 0 {
		t.Errorf("%.3f are refused", refused)
	}
	if refused, _, _ := q.serve(4*MinThrottled, 10*time.Second); refused < 0.7 {
		t.Errorf("%.3f of four times as many are refused: the test proves nothing", refused)
	}
}

// An overloaded node that slows down to less than MinThrottled builds no queue either.
func TestThrottleFollowsAFallingCapacity(t *testing.T) {
	q := &queue{capacity: 500, commit: 2 * time.Millisecond, now: time.Unix(1000, 0)}
	q.serve(1000, 5*time.Second)
	q.capacity = MinThrottled / 2
	if _, served, delay := q.serve(1000, 10*time.Second); served < 0.95*q.capacity || delay.Seconds() > minWindow/q.capacity {
		t.Errorf("%.0f calls a second, delay up to %v", served, delay)
	}
}
