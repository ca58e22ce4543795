package admission

import (
	"sync"
	"time"
)

const (
	// MinThrottled is the rate of new calls per second up to which the Throttle rejects no call. If call setup is slow
	// at such a low rate, the load is not the cause, and rejecting calls would not help.
	MinThrottled = 100
	// queueTarget is how much longer a call may wait under full load than on an idle cluster.
	queueTarget = 30 * time.Millisecond
	// queueSlack is the additional wait allowed when the load is close to the capacity. At such a load, a queue caused
	// by a brief slowdown drains by itself, and every rejection is a call lost needlessly. The slack shrinks to zero as
	// the rejected fraction of calls rises to slackUntil.
	queueSlack, slackUntil = 40 * time.Millisecond, 0.25
	// maxBaseDelay is the upper limit for the estimated commit delay of an idle cluster.
	maxBaseDelay = 200 * time.Millisecond
	// minWindow is the smallest window of a [Throttle], which is the number of calls that may wait for their first
	// commit. Up to maxBurst calls beyond the window are admitted as long as the node is not overloaded.
	minWindow, maxBurst = 8, 50
	// standingAfter is how long a queue must persist to count as an overload rather than a slow write. Time during
	// which the queue shrinks is subtracted.
	standingAfter = 150 * time.Millisecond
	// overAfter is how long the node must go without rejecting a call before an overload counts as ended. When the load
	// is close to the capacity, overloads end and return frequently. Treating each return as a new overload would let a
	// queue build up for standingAfter every time.
	overAfter = 5 * time.Second
	// idleAfter is how long the rate of served calls must stay low on an overloaded node before the current commit
	// delay is used to estimate the delay of an idle cluster. A shorter drop in the rate is caused by the overload
	// itself.
	idleAfter = 3 * time.Second
	// sampleEvery is the interval at which rates are measured, and smoothOver is the period over which they are
	// averaged.
	sampleEvery, smoothOver = 50 * time.Millisecond, 400 * time.Millisecond
	// shareOver is the period over which the fraction of rejected calls is averaged.
	shareOver = 2 * time.Second
)

// Throttle keeps a node from accepting more new calls than the cluster can set up. Beyond the cluster's capacity every
// call would wait for all the others, until callers retransmit and nodes lose their leases. Excess calls are therefore
// rejected at the socket, where rejecting is cheap.
//
// Throttle limits the number of waiting calls, in all queues together, to a window: the number of calls that the node
// serves within the target delay (Little's law). The window grows while calls wait less than the target, and it takes
// effect immediately when the load jumps. As in CoDel (RFC 8289), only a standing queue counts, so a burst, a slow
// write or an election causes no rejections. The zero value is ready to use.
type Throttle struct {
	mu       sync.Mutex    // guards the fields below
	rate     float64       // calls served per second
	demand   float64       // calls offered per second
	base     time.Duration // commit delay of the idle cluster
	standing time.Duration // how long the window has been full and the queue not shrinking
	sparse   time.Duration // how long the rate of served calls has been low
	burst    float64       // calls admitted beyond the window and the usual rate
	refused  time.Time     // when a call was last rejected
	share    float64       // fraction of new calls that are rejected, 0 to 1
	free     bucket        // token bucket that admits calls beyond the window while demand is low

	// The following fields describe the current measurement interval (see sampleEvery).
	sampled           time.Time
	waiting           int // calls waiting at the start of the sample
	offered, admitted int
}

// Admit reports whether there is room for a new call, given the number of calls that are waiting for their first
// commit. It calls delay at most every 50 ms to get the current commit delay, if that is known.
func (t *Throttle) Admit(now time.Time, waiting int, delay func() (d time.Duration, ok bool)) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.free.rate == 0 {
		t.free.rate = MinThrottled
	}
	if now.Sub(t.sampled) >= sampleEvery {
		t.sample(now, waiting, delay)
	}
	t.offered++
	switch free := t.free.take(now); {
	case !t.full(waiting):
		t.standing, t.burst = 0, 0
	case !t.overloaded(now) && t.standing < standingAfter && t.burst < maxBurst:
		t.burst++
	case !free || t.demand > 1.5*MinThrottled:
		t.refused = now
		return false
	}
	t.admitted++
	return true
}

// Share returns the fraction of new calls that are currently rejected, from 0 to 1.
func (t *Throttle) Share(now time.Time) float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.overloaded(now) {
		return 0
	}
	return t.share
}

func (t *Throttle) overloaded(now time.Time) bool { return now.Sub(t.refused) < overAfter }

func (t *Throttle) full(waiting int) bool {
	slack := queueSlack.Seconds() * max(1-t.share/slackUntil, 0)
	return float64(waiting) >= max(minWindow, t.rate*((t.base+queueTarget).Seconds()+slack))
}

// sample updates the measurements. The caller must hold mu.
func (t *Throttle) sample(now time.Time, waiting int, delay func() (time.Duration, bool)) {
	elapsed := now.Sub(t.sampled)
	weight := min(float64(elapsed)/float64(smoothOver), 1)
	served := max(float64(t.admitted+t.waiting-waiting), 0) / elapsed.Seconds()
	// A stall must not lower the estimate of the rate that the node can sustain.
	if served > t.rate || !t.full(waiting) || t.overloaded(now) {
		t.rate += weight * (served - t.rate)
	}
	t.demand += weight * (float64(t.offered)/elapsed.Seconds() - t.demand)
	t.share += min(float64(elapsed)/float64(shareOver), 1) * (float64(t.offered-t.admitted)/float64(max(t.offered, 1)) - t.share)
	if d, committing := delay(); committing {
		if waiting >= t.waiting {
			t.standing += elapsed
		} else {
			t.standing = max(t.standing-elapsed, 0)
		}
		if t.sparse += elapsed; t.rate >= 1.2*MinThrottled {
			t.sparse = 0
		}
		if d < t.base {
			t.base = d
		} else if t.sparse > 0 && !t.overloaded(now) || t.sparse > idleAfter {
			t.base += time.Duration(weight * float64(min(d, maxBaseDelay)-t.base))
		}
	} else if served == 0 {
		// Nothing is being committed, for example after the leader has died. The dead node's callers now come to this
		// node too, so allow a larger burst.
		t.burst -= t.rate * elapsed.Seconds()
	}
	t.burst = max(t.burst-t.rate*elapsed.Seconds(), 0)
	t.sampled, t.waiting, t.offered, t.admitted = now, waiting, 0, 0
}
