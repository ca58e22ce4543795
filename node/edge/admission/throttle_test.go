package admission

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"
)

// queue serves a fixed number of calls per second, one at a time. Each call then also waits for a commit.
type queue struct {
	throttle   Throttle
	now        time.Time
	capacity   float64
	commit     time.Duration
	period     time.Duration // calls finish only at multiples of this time; 0 means at any time
	busy       time.Time     // the queue is busy until this time
	stalled    time.Time     // nothing is committed until this time
	done       []time.Time   // when each waiting call will be finished
	limit      int           // calls that fit into the queue; 0 means any number
	overflowed uint64
	adopted    uint64
	withdrawn  int  // calls that end at a rate limit, for each call that serve offers
	lags       bool // the queue is in front of call control, so its delay is measured as lag
}

func (q *queue) admit(from Sender) bool {
	for len(q.done) > 0 && q.done[0].Before(q.now) {
		q.done = q.done[1:]
	}
	// The queue is in front of the log, so the commit delay does not include the time spent in it.
	return q.throttle.Admit(q.now, from, len(q.done), func() Load {
		load := Load{Commit: q.commit, Committing: q.now.After(q.stalled), Overflowed: q.overflowed, Adopted: q.adopted}
		if q.lags {
			load.Lag = max(q.busy.Sub(q.now), 0)
		}
		return load
	})
}

// enter adds a call and returns how long it will wait. It returns false if the queue overflows.
func (q *queue) enter() (wait time.Duration, ok bool) {
	if q.limit > 0 && len(q.done) >= q.limit {
		q.overflowed++
		return 0, false
	}
	wait = max(q.busy.Sub(q.now), q.stalled.Sub(q.now), 0) + time.Duration(float64(time.Second)/q.capacity)
	q.busy = q.now.Add(wait)
	q.done = append(q.done, q.busy.Add(q.commit+q.period).Truncate(q.period))
	return wait, true
}

// serve offers calls at the given rate for the given time. It returns the fraction that was rejected. For the second
// half of the time, it also returns the calls served per second and the longest delay.
func (q *queue) serve(rate float64, length time.Duration) (refused, served float64, delay time.Duration) {
	calls := rate * length.Seconds()
	for i := range int(calls) {
		q.now = q.now.Add(time.Duration(float64(time.Second) / rate))
		for range q.withdrawn {
			if q.admit(Sender{}) {
				q.throttle.Withdraw()
			}
		}
		if !q.admit(Sender{}) {
			refused += 1 / calls
			continue
		}
		if wait, ok := q.enter(); ok && i > int(calls)/2 {
			served, delay = served+2/length.Seconds(), max(delay, wait)
		}
	}
	return refused, served, delay
}

// Under any load, throughput stays at the capacity and no call waits long, both on a LAN and with distant nodes.
func TestThrottleHoldsTheCapacity(t *testing.T) {
	const capacity = 500
	for _, commit := range []time.Duration{2 * time.Millisecond, 80 * time.Millisecond} {
		for _, load := range []float64{0.5, 0.9, 1.2, 2, 4, 10} {
			q := &queue{capacity: capacity, commit: commit, now: time.Unix(1000, 0)}
			_, served, delay := q.serve(load*capacity, 20*time.Second)
			want := min(load, 1) * capacity
			if served < 0.95*want || served > 1.02*want || delay > queueTarget*11/10 {
				t.Errorf("load %g, commits of %v: %.0f calls per second of %.0f, delay up to %v", load, commit, served, want, delay)
			}
			if _, served, _ = q.serve(0.5*capacity, 10*time.Second); served < 0.499*capacity || q.throttle.Share(q.now) != 0 {
				t.Errorf("after load %g: %.0f calls per second of %.0f, %.3f are refused", load, served, 0.5*capacity, q.throttle.Share(q.now))
			}
		}
	}
}

// While the load is below the capacity, a slow write or an election causes no rejections.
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

// A load that jumps above the capacity delays no admitted call for a second, however slow the node is.
func TestThrottleCutsASuddenOverloadShort(t *testing.T) {
	for _, capacity := range []float64{150, 400, 2000} {
		for _, load := range []float64{2, 4} {
			q := &queue{capacity: capacity, commit: 2 * time.Millisecond, now: time.Unix(1000, 0), lags: true}
			var longest time.Duration
			for range 100 {
				q.serve(load*capacity, 50*time.Millisecond)
				longest = max(longest, q.busy.Sub(q.now))
			}
			if _, served, _ := q.serve(load*capacity, 10*time.Second); longest >= time.Second || served < 0.95*capacity {
				t.Errorf("%g times %g calls per second: %.0f are served, and calls wait up to %v", load, capacity, served, longest)
			}
		}
	}
}

// Nodes that share a machine can keep a long queue that no longer grows, because the others reject calls and leave them the CPU.
func TestThrottleRemovesALastingQueue(t *testing.T) {
	for _, withdrawn := range []int{0, 2} {
		q := &queue{capacity: 340, commit: 2 * time.Millisecond, now: time.Unix(1000, 0), withdrawn: withdrawn}
		q.serve(330, 5*time.Second)
		for range 450 {
			q.enter()
		}
		if _, served, delay := q.serve(330, 6*time.Second); delay > queueTarget*11/10 || served < 0.9*330 {
			t.Errorf("with %d withdrawn for each call, %.0f calls per second are served, and calls wait up to %v", withdrawn, served, delay)
		}
	}
}

func TestThrottleBearsAnElectionAfterABurst(t *testing.T) {
	q := &queue{capacity: 1000, commit: 2 * time.Millisecond, now: time.Unix(1000, 0)}
	q.serve(130, 5*time.Second)
	for range 300 {
		q.enter()
	}
	q.serve(130, 100*time.Millisecond)
	q.stalled = q.now.Add(1500 * time.Millisecond)
	for i := range q.done {
		q.done[i] = q.done[i].Add(1500 * time.Millisecond)
	}
	if refused, _, _ := q.serve(130, 5*time.Second); refused > 0 {
		t.Errorf("%.3f are rejected", refused)
	}
}

// Large commits serve many calls in one measurement and none in the next. Only their mean shows the capacity.
func TestThrottleAveragesLargeCommits(t *testing.T) {
	q := &queue{capacity: 450, period: 150 * time.Millisecond, now: time.Unix(1000, 0)}
	q.serve(0.8*q.capacity, 5*time.Second)
	var longest time.Duration
	for range 200 {
		q.serve(1.3*q.capacity, 50*time.Millisecond)
		longest = max(longest, q.busy.Sub(q.now))
	}
	if longest > burstTime+suddenAfter+2*q.period {
		t.Errorf("calls wait up to %v", longest)
	}
}

// A busy neighbour takes nearly all CPU time for half a second, from a node that is far below its capacity.
func TestThrottleBearsASlowdown(t *testing.T) {
	for _, rate := range []float64{50, 200, 600} {
		q := &queue{capacity: 4 * rate, commit: 2 * time.Millisecond, now: time.Unix(1000, 0), lags: true}
		q.serve(rate, 5*time.Second)
		for i := range 10 { // one call finishes in each measurement interval, so the slowdown does not look like a pause
			q.done = append(q.done, q.now.Add(time.Duration(i)*sampleEvery))
		}
		q.busy = q.now.Add(500 * time.Millisecond)
		if refused, _, _ := q.serve(rate, 5*time.Second); refused > 0 {
			t.Errorf("%g calls per second: %.3f are rejected", rate, refused)
		}
	}
}

// The backlog of an election or a takeover may take seconds to serve on a node that has little capacity to spare.
func TestThrottleBearsALongBacklog(t *testing.T) {
	for name, begin := range map[string]func(q *queue){
		"election":         func(q *queue) { q.stalled = q.now.Add(2 * time.Second) },
		"lagging election": func(q *queue) { q.stalled, q.lags = q.now.Add(2*time.Second), true },
		"takeover":         func(q *queue) { q.busy, q.adopted, q.lags = q.now.Add(2*time.Second), 5000, true },
		"frozen process":   func(q *queue) { q.now, q.busy, q.lags = q.now.Add(2*time.Second), q.now.Add(4*time.Second), true },
	} {
		for _, rate := range []float64{50, 200} {
			for _, load := range []float64{0.3, 0.6, 0.8, 0.9} {
				if rate > MinThrottled && !strings.HasSuffix(name, "election") {
					continue // commits succeed while the queue grows, so growingAfter applies
				}
				q := &queue{capacity: rate / load, commit: 20 * time.Millisecond, now: time.Unix(1000, 0)}
				q.serve(rate, 5*time.Second)
				begin(q)
				if refused, _, _ := q.serve(rate, 30*time.Second); refused > 0 {
					t.Errorf("%s at %g calls per second and load %g: %.3f are rejected", name, rate, load, refused)
				}
			}
		}
	}
}

// A call that is cancelled or rejected locally leaves the queue during an election too.
func TestThrottleBearsAnElectionWithLeavingCalls(t *testing.T) {
	for _, leaving := range []int{1, 3, 6} {
		q := &queue{capacity: 1000, commit: 20 * time.Millisecond, now: time.Unix(1000, 0)}
		q.serve(300, 5*time.Second)
		q.stalled = q.now.Add(1500 * time.Millisecond)
		var rejected float64
		for range 30 {
			refused, _, _ := q.serve(300, 100*time.Millisecond)
			rejected, q.done = rejected+30*refused, q.done[min(leaving, len(q.done)):]
		}
		if rejected > 0 {
			t.Errorf("%d of 30 calls leave: %.0f are rejected", leaving, rejected)
		}
	}
}

// A lag that has ended is forgotten, even if no call has arrived in the meantime.
func TestThrottleForgetsALag(t *testing.T) {
	q := &queue{capacity: 30, commit: 2 * time.Millisecond, now: time.Unix(1000, 0), lags: true}
	for q.throttle.Share(q.now) == 0 {
		q.serve(60, time.Second)
	}
	q.now = q.now.Add(time.Minute)
	q.serve(20, 100*time.Millisecond)
	q.busy = q.now.Add(1200 * time.Millisecond)
	if refused, _, _ := q.serve(20, 5*time.Second); refused > 0 {
		t.Errorf("%.3f are rejected", refused)
	}
}

// A takeover does not excuse a lag that keeps growing.
func TestThrottleBoundsTheLagAfterATakeover(t *testing.T) {
	q := &queue{capacity: 30, commit: 2 * time.Millisecond, now: time.Unix(1000, 0), lags: true, adopted: 100}
	if _, _, delay := q.serve(60, 4*time.Minute); delay > 2*maxLag {
		t.Errorf("calls wait up to %v", delay)
	}
}

// A quiet node has not shown its capacity yet when a burst begins.
func TestThrottleAdmitsABurstOnAQuietNode(t *testing.T) {
	q := &queue{capacity: 400, commit: 2 * time.Millisecond, now: time.Unix(1000, 0), lags: true}
	q.serve(2, 5*time.Second)
	if refused, _, _ := q.serve(1000, 380*time.Millisecond); refused > 0 {
		t.Errorf("%.3f are rejected, with %v of work waiting", refused, q.busy.Sub(q.now))
	}
}

// A node that is short of CPU time rejects calls even at a low rate, instead of serving them ever later.
func TestThrottleBoundsTheLagAtLowRates(t *testing.T) {
	q := &queue{capacity: 30, commit: 2 * time.Millisecond, now: time.Unix(1000, 0), lags: true}
	if _, served, delay := q.serve(60, time.Minute); served < 0.95*q.capacity || delay > 2*maxLag {
		t.Errorf("%.0f calls per second are served, and calls wait up to %v", served, delay)
	}
}

// At full capacity, short pauses such as garbage collections cause few rejections.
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

// Slow commits at a very low call rate cause no rejections, because the load cannot be their cause.
func TestThrottleRefusesNobodyAtLowRates(t *testing.T) {
	q := &queue{capacity: 10, commit: time.Second, now: time.Unix(1000, 0)}
	if refused, _, _ := q.serve(MinThrottled, 10*time.Second); refused > 0 {
		t.Errorf("%.3f are refused", refused)
	}
	if refused, _, _ := q.serve(4*MinThrottled, 10*time.Second); refused < 0.7 {
		t.Errorf("%.3f of four times as many are refused: the test proves nothing", refused)
	}
}

// An overloaded node builds up no queue even if its capacity falls below MinThrottled.
func TestThrottleFollowsAFallingCapacity(t *testing.T) {
	q := &queue{capacity: 500, commit: 2 * time.Millisecond, now: time.Unix(1000, 0)}
	q.serve(1000, 5*time.Second)
	q.capacity = MinThrottled / 2
	if _, served, delay := q.serve(1000, 10*time.Second); served < 0.95*q.capacity || delay > queueTarget*11/10 {
		t.Errorf("%.0f calls per second, delay up to %v", served, delay)
	}
}

// batches simulates group commit. Each commit takes all calls that are waiting. It lasts for one write to the disk,
// which does not depend on the load, plus the CPU time of its calls.
type batches struct {
	throttle        Throttle
	now, done       time.Time // done is when the current commit ends
	capacity        float64   // calls per second of CPU time
	write           func() time.Duration
	usual, lag      time.Duration // the moving average of write, and a constant Load.Lag
	queued, writing int
	delay           time.Duration // duration of the last commit; 0 after the throttle has read it
}

// serve offers calls in groups of the given size. It returns the rejected fraction and the calls served per second.
func (b *batches) serve(rate float64, group int, length time.Duration) (refused, served float64) {
	calls := rate * length.Seconds()
	var took time.Duration
	for i := range int(calls) {
		if i%group == 0 {
			b.now = b.now.Add(time.Duration(float64(group) * float64(time.Second) / rate))
		}
		for b.queued+b.writing > 0 && !b.now.Before(b.done) {
			served += float64(b.writing) / length.Seconds()
			b.delay, b.writing, b.queued = took, b.queued, 0
			write := b.write()
			b.usual += (write - b.usual) / 8
			took = write + time.Duration(float64(b.writing)/b.capacity*float64(time.Second))
			b.done = b.done.Add(took)
		}
		if b.queued+b.writing == 0 {
			b.done = b.now
		}
		if b.throttle.Admit(b.now, Sender{}, b.queued+b.writing, b.measure) {
			b.queued++
		} else {
			refused += 1 / calls
		}
	}
	return refused, served
}

func (b *batches) measure() Load {
	d := b.delay
	b.delay = 0
	return Load{Commit: d, Committing: d > 0, Write: b.usual, Lag: b.lag}
}

// A disk that becomes slow delays every commit, but group commit still serves all calls. No call may be rejected.
func TestThrottleIgnoresASlowDisk(t *testing.T) {
	for _, slowest := range []time.Duration{20 * time.Millisecond, 80 * time.Millisecond, 200 * time.Millisecond} {
		for _, rate := range []float64{200, 700} {
			b := &batches{capacity: 3000, now: time.Unix(1000, 0), write: func() time.Duration { return time.Millisecond }}
			b.serve(50, 1, 5*time.Second)
			random := rand.New(rand.NewPCG(1, 2))
			b.write = func() time.Duration { return time.Duration(random.Int64N(int64(slowest))) }
			if refused, served := b.serve(rate, 1, time.Minute); refused > 0 {
				t.Errorf("writes of up to %v at %g calls per second: %.3f are rejected, %.0f served", slowest, rate, refused, served)
			}
		}
	}
}

// The window of an overloaded node must cover the disk's delay. Otherwise it would shrink with the rate that it allows.
func TestThrottleRecoversOnASlowDisk(t *testing.T) {
	for _, c := range []struct{ slowest, lag time.Duration }{{200 * time.Millisecond, 0}, {100 * time.Millisecond, 35 * time.Millisecond}} {
		for seed := range uint64(5) {
			b := &batches{capacity: 3000, now: time.Unix(1000, 0), lag: c.lag, write: func() time.Duration { return time.Millisecond }}
			b.serve(50, 1, 5*time.Second)
			random := rand.New(rand.NewPCG(seed, 2))
			b.write = func() time.Duration { return time.Duration(random.Int64N(int64(c.slowest))) }
			if refused, _ := b.serve(6000, 1, 3*time.Second); refused == 0 {
				t.Fatal("the node was never overloaded")
			}
			b.serve(700, 1, 10*time.Second)
			if refused, _ := b.serve(700, 1, 10*time.Second); refused > 0 {
				t.Errorf("%+v, seed %d: %.3f are still rejected", c, seed, refused)
			}
		}
	}
}

// A dialler may send the calls of a whole second at once.
func TestThrottleAdmitsBursts(t *testing.T) {
	b := &batches{capacity: 1000, now: time.Unix(1000, 0), write: func() time.Duration { return 5 * time.Millisecond }}
	if refused, _ := b.serve(200, 200, 30*time.Second); refused > 0 {
		t.Errorf("%.3f are rejected", refused)
	}
}

// With group commit, four times the capacity is served at the capacity. The rejections end when the overload ends.
func TestThrottleRecoversFromOverload(t *testing.T) {
	const capacity = 700
	random := rand.New(rand.NewPCG(1, 2))
	b := &batches{capacity: capacity, now: time.Unix(1000, 0)}
	b.write = func() time.Duration { return time.Duration(random.Int64N(int64(15 * time.Millisecond))) }
	if _, served := b.serve(4*capacity, 1, 30*time.Second); served < 0.9*capacity {
		t.Errorf("%.0f calls per second are served, want at least 90%% of %d", served, capacity)
	}
	b.serve(0.8*capacity, 1, time.Second)
	if refused, _ := b.serve(0.8*capacity, 1, 30*time.Second); refused > 0 {
		t.Errorf("%.3f are rejected after the overload", refused)
	}
}

// A call that overflows a later queue costs much more than a call that the throttle rejects.
func TestThrottleKeepsLaterQueuesFromOverflowing(t *testing.T) {
	for _, load := range []float64{2, 4, 10} {
		q := &queue{capacity: 400, limit: 250, now: time.Unix(1000, 0)}
		q.serve(load*q.capacity, 2*time.Second)
		before := q.overflowed
		if excess := (load - 1) * q.capacity; float64(before) > excess/2 {
			t.Errorf("load %g: %d calls overflowed before the throttle reacted", load, before)
		}
		if _, served, _ := q.serve(load*q.capacity, 10*time.Second); q.overflowed > before || served < 0.95*q.capacity {
			t.Errorf("load %g: %d calls overflowed, and %.0f per second were served", load, q.overflowed-before, served)
		}
	}
}

// A node that takes over thousands of calls sets up few new calls for a moment, although commits succeed. It then
// receives the INVITEs that the failed node missed, and from then on the calls of both nodes.
func TestThrottleBearsATakeover(t *testing.T) {
	q := &queue{capacity: 1200, commit: 20 * time.Millisecond, now: time.Unix(1000, 0)}
	q.serve(400, 5*time.Second)
	q.busy, q.adopted = q.now.Add(600*time.Millisecond), 5000
	adopting, _, _ := q.serve(400, 900*time.Millisecond)
	missed, _, _ := q.serve(7000, 50*time.Millisecond)
	afterwards, _, _ := q.serve(800, 5*time.Second)
	if adopting+missed+afterwards > 0 {
		t.Errorf("rejected: %.3f during the takeover, %.3f of the missed calls, %.3f afterwards", adopting, missed, afterwards)
	}
}

// Each flood offers ten times the capacity, while a small customer places 40 calls per second. It may lose 1 % of them,
// because it is briefly as busy as the others while their first burst is served.
func TestThrottleProtectsLightSenders(t *testing.T) {
	dial := func(q *queue, name string) {
		if q.admit(Sender{Name: name}) {
			q.enter()
		}
	}
	for name, flood := range map[string]func(q *queue, i int){
		"one dialler":    func(q *queue, _ int) { dial(q, "a") },
		"three diallers": func(q *queue, i int) { dial(q, strconv.Itoa(i%3)) },
		"emergency calls": func(q *queue, _ int) {
			q.limit = 120
			if !q.admit(Sender{}) {
				q.throttle.Exempt(Sender{})
			}
			q.enter()
		},
		"a dialler behind a rejected flood": func(q *queue, i int) {
			if i%4 == 1 {
				dial(q, "b")
			}
			for range 2 {
				if q.admit(Sender{Name: "a"}) {
					q.throttle.Withdraw()
				}
			}
		},
		"mostly above a rate limit": func(q *queue, i int) {
			if i%4 == 0 {
				dial(q, "a")
			} else if q.admit(Sender{Name: "a"}) {
				q.throttle.Withdraw()
			}
		},
	} {
		q := &queue{capacity: 400, now: time.Unix(1000, 0)}
		rejected := 0
		for i := range 80_000 {
			q.now = q.now.Add(time.Second / 4000)
			switch {
			case i%100 != 0:
				flood(q, i)
			case q.admit(Sender{Name: "small"}):
				q.enter()
			default:
				rejected++
			}
		}
		if wait := q.busy.Sub(q.now); rejected > 8 || wait > 2*queueTarget {
			t.Errorf("%s: %d of the small customer's 800 calls were rejected, and calls wait %v", name, rejected, wait)
		}
	}
}

// An overload that consists only of light senders fills neither the queue nor the memory.
func TestThrottleBoundsLightSenders(t *testing.T) {
	q := &queue{capacity: 400, now: time.Unix(1000, 0)}
	for i := range 80_000 {
		q.now = q.now.Add(time.Second / 4000)
		if q.admit(Sender{Name: strconv.Itoa(i)}) {
			q.enter()
		}
	}
	if wait, senders := q.busy.Sub(q.now), len(q.throttle.fair.admitted); wait > 2*queueTarget || senders > 500 {
		t.Errorf("calls wait %v, and %d senders are counted", wait, senders)
	}
}
