package admission

import (
	"sync"
	"time"
)

const (
	// MinThrottled is the rate of new calls a second up to which none is refused: less
	// is no load, and what makes set-up slow then is none of the callers' doing.
	MinThrottled = 100
	// queueTarget is how much longer a call may wait under full load than on an idle cluster.
	queueTarget = 30 * time.Millisecond
	// queueSlack is how much longer still near the capacity, where the queue of a slow moment
	// drains by itself and each refusal is lost work. None is left once slackUntil is refused.
	queueSlack, slackUntil = 40 * time.Millisecond, 0.25
	// maxBaseDelay bounds what counts as the delay of an idle cluster.
	maxBaseDelay = 200 * time.Millisecond
	// minWindow calls may always wait, and maxBurst more as long as the node is not overloaded.
	minWindow, maxBurst = 8, 50
	// standingAfter is how long a queue must last to be an overload and not a slow write. The time in
	// which it shrinks is taken off.
	standingAfter = 150 * time.Millisecond
	// overAfter is how long an overload must refuse nobody to be over. Near the capacity it comes
	// and goes, and each new beginning would let a queue build up for standingAfter.
	overAfter = 5 * time.Second
	// idleAfter is how long an overloaded node must serve few calls until it takes their delay for
	// that of an idle cluster. A shorter dip is the overload's own doing.
	idleAfter = 3 * time.Second
	// sampleEvery is how often rates are measured, smoothOver the time that they are averaged over.
	sampleEvery, smoothOver = 50 * time.Millisecond, 400 * time.Millisecond
	// shareOver is the time that the refused part is averaged over.
	shareOver = 2 * time.Second
)

// Throttle keeps a node from taking more new calls than the cluster can set up. Beyond
// its capacity every call would wait for all others, until callers retransmit and leases
// are lost; so the surplus is refused at the socket, where that is cheap.
//
// It bounds the calls that wait, in whichever queue, by a window: as many as the node serves
// within the wanted delay (Little's law). The window grows while calls wait less than that,
// and needs no time to react when the load jumps. As in CoDel (RFC 8289), a queue counts only
// once it stands: a burst, a slow write or an election refuses nobody. The zero value is ready.
type Throttle struct {
	mu       sync.Mutex    // guards what follows
	rate     float64       // calls served a second
	demand   float64       // calls offered a second
	base     time.Duration // of a commit on the idle cluster
	standing time.Duration // for how long the window has been full while commits were made and the queue did not shrink
	sparse   time.Duration // for how long few calls have been served
	burst    float64       // calls taken beyond the window and the usual rate
	refused  time.Time     // when the last call was
	share    float64       // of new calls that is refused, 0 to 1
	free     bucket        // what is taken beyond the window while the demand is low

	// The present sample.
	sampled           time.Time
	waiting           int // at its beginning
	offered, admitted int
}

// Admit says whether there is room for a new call beside those that wait for their first
// commit. It asks for the present delay of commits, if one is known, at most every 50 ms.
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

// Share returns the part of new calls that is refused now, 0 to 1.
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

// sample brings the measurements up to date. Called with mu held.
func (t *Throttle) sample(now time.Time, waiting int, delay func() (time.Duration, bool)) {
	elapsed := now.Sub(t.sampled)
	weight := min(float64(elapsed)/float64(smoothOver), 1)
	served := max(float64(t.admitted+t.waiting-waiting), 0) / elapsed.Seconds()
	// A stall must not make the node forget the rate that it has kept up with.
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
		// Nothing commits, as after a leader's death. Its callers come here as well.
		t.burst -= t.rate * elapsed.Seconds()
	}
	t.burst = max(t.burst-t.rate*elapsed.Seconds(), 0)
	t.sampled, t.waiting, t.offered, t.admitted = now, waiting, 0, 0
}
