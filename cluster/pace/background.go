package pace

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// minStep is the shortest time that a computation runs between two pauses. The runtime rounds shorter sleeps up.
	minStep = time.Millisecond
	// offerEvery is the shortest time that a computation runs before it offers its core to other work again.
	offerEvery = 150 * time.Microsecond
	// A task that has waited at least longWait for a core backs off: it sleeps to leave the core to calls. The cause of
	// such a wait is usually a garbage collection or another process, which needs the core for tens of milliseconds.
	longWait = time.Millisecond
	// A task backs off for backoffFactor times its wait, but at most for maxBackoff.
	backoffFactor, maxBackoff = 4, 20 * time.Millisecond
	// A task must also finish on an overloaded machine, so each backoff and the preceding wait use up an allowance. The
	// allowance starts at its maximum, backoffBurst, and refills by a quarter of the elapsed time.
	backoffShare, backoffBurst = 4, 200 * time.Millisecond
	// maxStep is the longest time that counts as one step. A longer step may have waited for a disk or a client.
	maxStep = 20 * time.Millisecond
	// maxBooked limits how far ahead the cores are reserved, and so how long a computation sleeps at a time.
	maxBooked = 200 * time.Millisecond
	// crowdedShare gives the computations a quarter of a core when there is no free core.
	crowdedShare = 4
	// upkeepShare limits an upkeep computation to one eighth of the cores.
	upkeepShare = 8
	// upkeepFor is how long that limit applies. A snapshot of a large state must not take four times as long, because
	// it holds memory and keeps the log from being compacted.
	upkeepFor = 10 * time.Second
)

// Background shares the cores of a node among the computations that last for seconds, so that they never occupy all
// cores for long, unless the node has only one. The Go runtime would then poll the network only every 10 ms, and the
// set-up of a call would take ten times as long.
//
// The zero value is ready to use.
type Background struct {
	hurried atomic.Int32 // unfinished calls of Hurry

	mu      sync.Mutex // guards the fields below
	booked  time.Time  // when the free cores would have finished all steps so far
	overdue int        // upkeep computations that have not yielded for maxStep
}

// Task starts a computation that a user waits for, such as reading a rate deck. The computation must call the returned
// function every few milliseconds or more often, from one goroutine at a time. That function may sleep. The computation
// need not report its end. If b is nil, the function does nothing.
func (b *Background) Task() (yield func()) {
	if b == nil {
		return func() {}
	}
	return (&computation{of: b, resumed: time.Now()}).yield
}

// Upkeep runs a computation that is not urgent, such as a snapshot. For its first ten seconds, it gets at most one
// eighth of the cores. It should yield like a [Background.Task]. While it does not, it counts as occupying a core, and
// the other computations make room.
func (b *Background) Upkeep(compute func(yield func())) {
	c := &computation{of: b, resumed: time.Now(), limitEnds: time.Now().Add(upkeepFor)}
	c.watch = time.AfterFunc(maxStep, func() { b.addOverdue(1) })
	defer c.endStep()
	compute(c.yield)
}

// Hurry lets upkeep computations run as fast as tasks until done is called. Use it while somebody waits for them.
func (b *Background) Hurry() (done func()) {
	b.hurried.Add(1)
	return func() { b.hurried.Add(-1) }
}

type computation struct {
	of                 *Background
	resumed, limitEnds time.Time
	nextOffer          time.Time
	nextBackoff        time.Time   // earliest time of the next backoff; a time in the past is unused allowance
	watch              *time.Timer // marks an upkeep computation as overdue; nil for a task
}

func (c *computation) yield() {
	now := c.offerCore(yieldCore)
	step := min(now.Sub(c.resumed), maxStep)
	if step < minStep {
		return
	}
	if c.watch != nil {
		c.endStep()
		defer c.watch.Reset(maxStep)
	}
	cores := runtime.GOMAXPROCS(0)
	if cores < upkeepShare && now.Before(c.limitEnds) && c.of.hurried.Load() == 0 {
		// These pauses free the core often enough, so the step need not delay a task that a user waits for.
		time.Sleep(step*upkeepShare/time.Duration(cores) - step)
	} else {
		pause := c.of.book(now.Add(-step), step, cores).Sub(now)
		if c.watch != nil {
			pause = min(pause, step) // otherwise, uploads with long steps could starve a snapshot
		}
		time.Sleep(pause)
	}
	c.resumed = time.Now()
}

// offerCore calls offer if that is due, and returns the current time. The set-up of a call wakes dozens of goroutines and
// threads in turn, and each could otherwise wait for the end of the computation's time slice.
//
// After a long wait, a task may sleep here (see longWait). Otherwise, the computation keeps the core for as long as it
// has waited, so these offers take at most half of its time. Hurried upkeep makes no offers.
func (c *computation) offerCore(offer func()) time.Time {
	began := time.Now()
	if began.Before(c.nextOffer) || c.watch != nil && c.of.hurried.Load() > 0 {
		return began
	}
	offer()
	now := time.Now()
	waited := now.Sub(began)
	keep := max(offerEvery, waited)
	if pause := c.backoff(began, waited); pause > 0 {
		time.Sleep(pause)
		now, keep = time.Now(), offerEvery
		// Limit the debt, so that backoffs resume soon after the process was suspended.
		debt := c.nextBackoff.Sub(now) + backoffShare*now.Sub(began)
		c.nextBackoff = now.Add(min(debt, backoffShare*backoffBurst))
	}
	c.nextOffer = now.Add(keep)
	c.resumed = c.resumed.Add(now.Sub(began)) // waiting is not work
	return now
}

// backoff returns how long to sleep after a wait for the core. It is 0 for upkeep, which has its own pauses.
func (c *computation) backoff(waitStart time.Time, waited time.Duration) time.Duration {
	if c.watch != nil || waited < longWait || waitStart.Before(c.nextBackoff) {
		return 0
	}
	if earliest := waitStart.Add(-backoffShare * backoffBurst); c.nextBackoff.Before(earliest) {
		c.nextBackoff = earliest
	}
	return min(backoffFactor*waited, maxBackoff)
}

func (c *computation) endStep() {
	if !c.watch.Stop() {
		c.of.addOverdue(-1)
	}
}

func (b *Background) addOverdue(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.overdue += n
}

// book reserves the free cores for a step, from its start or after the earlier reservations. It returns the end
// of the reservation.
func (b *Background) book(start time.Time, step time.Duration, cores int) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.booked.Before(start) {
		b.booked = start
	}
	if free := max(cores-1, 1) - b.overdue; free > 0 {
		b.booked = b.booked.Add(step / time.Duration(free))
	} else {
		b.booked = b.booked.Add(step * crowdedShare)
	}
	if limit := start.Add(maxBooked); b.booked.After(limit) {
		b.booked = limit
	}
	return b.booked
}
