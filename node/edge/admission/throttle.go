package admission

import (
	"sync"
	"time"
)

const (
	// MinThrottled is a rate in calls per second. Up to this rate, slow commits cause no rejections, because the load is
	// not their cause and rejecting calls would not help.
	MinThrottled = 100
	// queueTarget is how much longer a call's commit may take under full load than on an idle cluster. Above this
	// target, the throttle admits fewer new calls.
	//
	// The target must exceed delays that do not depend on the load, such as a slow fsync. Otherwise the throttle would
	// reject more and more calls without reducing the delay. The sum of queueTarget and maxBaseDelay must stay below
	// 500 ms, after which a caller retransmits its INVITE.
	queueTarget = 250 * time.Millisecond
	// In an overload, the target falls by lagWeight times [Load].Lag, but not below minTarget. Each of a call's later
	// messages and commits suffers that lag again, and unlike a slow disk it does depend on the load.
	lagWeight, minTarget = 5, 80 * time.Millisecond
	// slowWrites is how many usual writes to the log the target must still cover, because their durations vary.
	slowWrites = 3
	// maxBaseDelay is the upper limit for the estimated commit delay of an idle cluster.
	maxBaseDelay = 200 * time.Millisecond
	// minWindow is the smallest window of a [Throttle]. The window is the number of new calls that may wait for their
	// first commit at the same time. While the node is not overloaded, up to maxBurst more calls may wait. Only a brief
	// burst or the backlog of a stall gets that far; see burstTime.
	minWindow, maxBurst = 8, 500
	// The load has jumped above the capacity if the queue has been growing for suddenAfter, holds over minBurst calls, and
	// would take longer than burstTime to serve at the node's highest recent rate. burstTime exceeds a short stall.
	burstTime, minBurst, suddenAfter = 600 * time.Millisecond, 100, 200 * time.Millisecond
	// peakOver is the period over which the highest rate, and the lag left by a pause, are forgotten.
	peakOver = 30 * time.Second
	// A takeover, or a pause of pauseAfter in the commits, leaves a backlog that says nothing about the load. For settleFor
	// afterwards, only growingAfter and maxBurst apply.
	pauseAfter, settleFor = 400 * time.Millisecond, 5 * time.Second
	// Calls also leave the queue without a commit, for example when they are cancelled. Unless a commit was measured, a rate
	// of up to stuckShare of the highest recent rate therefore counts as a pause.
	stuckShare = 0.5
	// A node whose requests wait longer than maxLag, for laggingAfter, lacks CPU time whatever its call rate is. The lag that
	// a pause or a takeover has left is added to maxLag, because a busy node needs much longer than settleFor to remove it.
	maxLag, laggingAfter = time.Second, 2 * time.Second
	// growingAfter is how long the queue of waiting calls must be over its limit (see [Throttle]) and still growing
	// before the node counts as overloaded. Time during which the queue shrinks is subtracted. It exceeds the time
	// that a busy node needs to take over the calls of a failed node. A queue that no longer grows counts too, if its
	// oldest calls have been older than burstTime for growingAfter.
	growingAfter = time.Second
	// overflowWeight is how many times faster growingAfter runs out while a later queue overflows. A full queue cannot grow.
	overflowWeight = 4
	// overAfter is how long a node still counts as overloaded after it last rejected a call. Once this time has passed,
	// the node accepts bursts of calls again.
	overAfter = time.Second
	// reportFor is how long [Throttle.Share] reports an overload after the last rejection.
	reportFor = 5 * time.Second
	// idleAfter is how long an overloaded node must serve calls at a low rate before it accepts the current commit
	// delay as normal for an idle cluster. A shorter drop in the rate is attributed to the overload itself.
	idleAfter = 3 * time.Second
	// sampleEvery is the interval at which rates are measured, and smoothOver is the period over which they are
	// averaged.
	sampleEvery, smoothOver = 50 * time.Millisecond, 400 * time.Millisecond
	// shareOver is the period over which the fraction of rejected calls is averaged.
	shareOver = 2 * time.Second
)

// Load is a measurement of a node's queues.
type Load struct {
	Commit     time.Duration // mean commit delay since the previous measurement
	Committing bool          // false if there was no commit, or an election has delayed all commits
	Write      time.Duration // how long a write to the log takes
	Lag        time.Duration // how long received requests wait for their call, including the time in the socket's buffer
	Overflowed uint64        // running total of admitted calls that have overflowed a later queue
	Adopted    uint64        // running total of calls that the node has taken over
}

// Throttle keeps a node from accepting more new calls than the cluster can set up. Without it, overload would delay
// every call until callers retransmit and nodes lose their leases. Excess calls are rejected as soon as they are read
// from the socket, which costs little.
//
// Throttle limits the total number of calls that wait in the node's queues. The limit, called the window, is the number
// of calls that the node can serve within the target delay (Little's law). The window grows while calls wait less than
// the target delay. It applies immediately when the load jumps.
//
// The node counts as overloaded only if the queue keeps growing although Raft commits succeed. A burst, a slow disk or
// an election therefore causes no rejections. A lasting lag counts too (see maxLag). In an overload, light senders may
// exceed the window (see [fairShare]). The zero value is ready to use.
type Throttle struct {
	mu      sync.Mutex    // guards the fields below
	rate    float64       // calls served per second
	steady  float64       // like rate, but also falls during a stall
	peak    float64       // highest recent value of rate
	lag     time.Duration // average of Load.Lag
	lagging time.Duration // how long Load.Lag has exceeded maxLag plus excused
	excused time.Duration // the lag that the last pause or takeover has left
	backlog float64       // the waiting calls that the last pause or takeover has left
	stands  time.Duration // how long the queue has held calls that are older than burstTime, apart from backlog
	trickle meanRate      // calls served since the last measured commit, or since the queue was empty
	spurt   meanRate      // calls served since the queue began to grow; rate is still rising then
	paused  time.Duration // how long calls have been waiting while hardly any was served
	settles time.Time     // when the backlog of the last pause or takeover should be gone
	demand  float64       // calls offered per second
	intake  float64       // calls that enter the queue per second
	base    time.Duration // commit delay of the idle cluster
	growing time.Duration // how long the queue has been growing beyond the window
	left    int           // calls waiting after the last measurement interval that had commits
	sparse  time.Duration // how long the rate of served calls has been low
	refused time.Time     // when a call was last rejected
	share   float64       // fraction of new calls that are rejected, 0 to 1
	free    bucket        // admits calls above the limit on waiting calls while demand is low
	fair    fairShare

	// The following fields describe the current measurement interval (see sampleEvery).
	sampled           time.Time
	waiting           int  // calls waiting at the start of the sample
	load              Load // measured at the start of the sample
	offered, admitted int
	withdrawn         int
}

// meanRate is an unweighted average of calls per second.
type meanRate struct{ rate, seconds float64 }

func (m *meanRate) add(rate float64, elapsed time.Duration) {
	m.seconds += elapsed.Seconds()
	m.rate += (rate - m.rate) * elapsed.Seconds() / m.seconds
}

// Admit reports whether there is room for a new call, given the number of calls that are waiting for their first
// commit. It calls measure at most every 50 ms.
func (t *Throttle) Admit(now time.Time, from Sender, waiting int, measure func() Load) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.free.rate == 0 {
		t.free.rate = MinThrottled
	}
	if now.Sub(t.sampled) >= sampleEvery {
		t.sample(now, waiting, measure())
	}
	t.offered++
	switch free, starved := t.free.take(now), t.lagging >= laggingAfter && t.load.Lag > maxLag; {
	case !starved && !t.full(now, waiting):
		t.growing = 0
	case !starved && t.bursting(now, waiting):
	case t.fair.take(from):
	case starved || !free || t.demand > 1.5*MinThrottled:
		t.refused = now
		return false
	}
	t.count(from)
	return true
}

// Exempt records that a call proceeds although [Throttle.Admit] has found no room for it.
func (t *Throttle) Exempt(from Sender) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.count(from)
}

// Withdraw records that an admitted call ended before its set-up began, for example at a rate limit or with a challenge.
// Such a call says nothing about the capacity.
func (t *Throttle) Withdraw() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.withdrawn++
}

func (t *Throttle) count(from Sender) {
	t.admitted++
	t.fair.count(from)
}

// Share returns the fraction of new calls that are currently rejected, from 0 to 1.
func (t *Throttle) Share(now time.Time) float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.refused) >= reportFor {
		return 0
	}
	return t.share
}

func (t *Throttle) overloaded(now time.Time) bool { return now.Sub(t.refused) < overAfter }

// unloaded returns the part of a commit's delay that rejecting calls would not shorten. A call waits for the write in
// progress and for its own.
func (t *Throttle) unloaded() time.Duration { return max(t.base, min(2*t.load.Write, maxBaseDelay)) }

// full reports whether the waiting calls fill the window.
func (t *Throttle) full(now time.Time, waiting int) bool {
	target := queueTarget
	if t.overloaded(now) {
		target = max(queueTarget-lagWeight*t.lag, minTarget, min(slowWrites*t.load.Write, queueTarget))
	}
	return float64(waiting) >= max(minWindow, t.rate*(t.unloaded()+target).Seconds())
}

// bursting reports whether the calls beyond the window may be a burst or the backlog of a stall, and not an overload.
func (t *Throttle) bursting(now time.Time, waiting int) bool {
	burst := max(minBurst, max(t.peak, t.spurt.rate)*(t.unloaded()+burstTime).Seconds())
	sudden := t.growing >= suddenAfter && now.After(t.settles) && float64(waiting) > burst
	return !sudden && !t.overloaded(now) && max(t.growing, t.stands) < growingAfter && !t.full(now, waiting-maxBurst)
}

// sample updates the measurements. The caller must hold mu.
func (t *Throttle) sample(now time.Time, waiting int, load Load) {
	elapsed := now.Sub(t.sampled)
	weight := min(float64(elapsed)/float64(smoothOver), 1)
	// If overflowing calls counted as served, they would widen the window, and ever more calls would overflow.
	lost := int(load.Overflowed - t.load.Overflowed)
	served := max(float64(t.admitted-t.withdrawn+t.waiting-waiting-lost), 0) / elapsed.Seconds()
	t.steady += weight * (served - t.steady)
	// A temporary stall in processing must not lower the estimated call rate that the node can sustain. Single samples
	// must not raise it either, because a large commit serves many calls at once.
	if t.full(now, waiting) && !t.overloaded(now) {
		t.rate = max(t.rate, t.steady)
	} else {
		t.rate += weight * (served - t.rate)
	}
	t.peak = max(t.rate, t.peak*(1-float64(elapsed)/float64(peakOver)))
	t.lag += time.Duration(weight * float64(load.Lag-t.lag))
	t.demand += weight * (float64(t.offered)/elapsed.Seconds() - t.demand)
	t.intake += weight * (float64(t.admitted-t.withdrawn)/elapsed.Seconds() - t.intake)
	t.share += min(float64(elapsed)/float64(shareOver), 1) * (float64(t.offered-t.admitted)/float64(max(t.offered, 1)) - t.share)
	step := min(elapsed, 2*sampleEvery) // a process that has stood still has observed nothing
	if t.trickle.add(served, elapsed); load.Committing || waiting == 0 {
		t.trickle = meanRate{}
	}
	stuck := waiting > 0 && (served == 0 || !load.Committing && t.trickle.rate <= stuckShare*t.peak)
	t.watch(now, step, stuck, waiting, load)
	if t.spurt.add(served, elapsed); t.growing == 0 {
		t.spurt = meanRate{}
	}
	if load.Committing || served > 0 && !stuck && now.After(t.settles) { // commits after an idle time are not measured at first
		// The queue of waiting calls fills between commits and shrinks at each commit. To see whether it grows over
		// time, compare its length only at the samples that follow a commit.
		switch {
		case lost > 0:
			t.growing += overflowWeight * step
		case waiting > t.left:
			t.growing += step
		default:
			t.growing = max(t.growing-elapsed, 0)
		}
		t.left = waiting
	}
	if d := load.Commit; load.Committing {
		t.sparse += elapsed
		if t.rate >= 1.2*MinThrottled {
			t.sparse = 0
		}
		if d < t.base {
			t.base = d
		} else if t.sparse > 0 && t.demand < 1.2*MinThrottled && !t.overloaded(now) || t.sparse > idleAfter {
			t.base += time.Duration(weight * float64(min(d, maxBaseDelay)-t.base))
		}
	}
	t.fair.advance(elapsed, t.rate)
	t.sampled, t.waiting, t.load = now, waiting, load
	t.offered, t.admitted, t.withdrawn = 0, 0, 0
}

// watch notices pauses, takeovers, a lasting lag and a lasting queue. The caller must hold mu.
func (t *Throttle) watch(now time.Time, step time.Duration, stuck bool, waiting int, load Load) {
	if t.paused += step; !stuck {
		t.paused = 0
	}
	elapsed := now.Sub(t.sampled)
	frozen := min(elapsed, load.Lag-t.load.Lag) >= pauseAfter // requests have waited while the process stood still
	if t.paused >= pauseAfter || frozen || load.Adopted != t.load.Adopted {
		t.settles = now.Add(settleFor)
	}
	kept := max(1-float64(elapsed)/float64(peakOver), 0)
	t.excused, t.backlog = time.Duration(kept*float64(t.excused)), kept*t.backlog
	if !now.After(t.settles) {
		t.excused, t.backlog = max(t.excused, load.Lag), max(t.backlog, float64(waiting))
	}
	lasted := func(so time.Duration, holds bool, enough time.Duration) time.Duration {
		if holds {
			return min(so+step, 2*enough)
		}
		return max(so-elapsed, 0)
	}
	t.lagging = lasted(t.lagging, load.Lag > maxLag+t.excused, laggingAfter)
	if !stuck { // a pause may turn out to be an election
		recent := max(minBurst, t.intake*(t.unloaded()+burstTime).Seconds())
		t.stands = lasted(t.stands, float64(waiting) > recent+t.backlog, growingAfter)
	}
}
