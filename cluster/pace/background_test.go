package pace

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackgroundShares(t *testing.T) {
	type job func(*Background)
	work := func(total time.Duration) func(yield func()) {
		return func(yield func()) {
			for range total / minStep {
				time.Sleep(minStep)
				yield()
			}
		}
	}
	task := func(b *Background) { work(time.Second)(b.Task()) }
	upkeep := func(b *Background) { b.Upkeep(work(time.Second)) }
	longUpkeep := func(b *Background) { b.Upkeep(work(20 * time.Second)) }
	unyielding := func(b *Background) { b.Upkeep(func(func()) { time.Sleep(2 * time.Second) }) }
	slowClient := func(b *Background) {
		yield := b.Task()
		time.Sleep(time.Second / 2)
		yield()
	}
	greedy := func(b *Background) {
		yield := b.Task()
		for range 1000 {
			time.Sleep(maxStep)
			yield()
		}
	}
	urgent := func(b *Background) {
		defer b.Hurry()()
		upkeep(b)
	}
	backup := func(b *Background) {
		defer b.Hurry()()
		time.Sleep(time.Second / 2)
	}
	for name, c := range map[string]struct {
		cores    int
		measured job
		others   []job
		seconds  float64
	}{
		"task on one core":             {1, task, nil, 1},
		"task":                         {2, task, nil, 1},
		"two tasks":                    {2, task, []job{task}, 2},
		"three tasks on three cores":   {3, task, []job{task, task}, 1.5},
		"three tasks on eight cores":   {8, task, []job{task, task}, 1},
		"task and upkeep":              {2, task, []job{upkeep}, 1},
		"task and unyielding upkeep":   {2, task, []job{unyielding}, 2.5},
		"task and a task that waits":   {2, task, []job{slowClient}, 1},
		"upkeep":                       {2, upkeep, nil, 4},
		"upkeep on eight cores":        {8, upkeep, nil, 1},
		"upkeep and long steps":        {2, urgent, []job{greedy, greedy}, 2},
		"long upkeep":                  {2, longUpkeep, nil, 27.5},
		"upkeep that is first hurried": {2, upkeep, []job{backup}, 2.5},
	} {
		t.Run(name, func(t *testing.T) {
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(c.cores))
			synctest.Test(t, func(t *testing.T) {
				var b Background
				var others sync.WaitGroup
				for _, run := range c.others {
					others.Go(func() { run(&b) })
				}
				began := time.Now()
				c.measured(&b)
				if took := time.Since(began).Seconds(); took < c.seconds-0.05 || took > c.seconds+0.05 {
					t.Errorf("took %.2f s, want %.2f s", took, c.seconds)
				}
				others.Wait()
			})
		})
	}
}

func TestOffersTakeAtMostHalfOfUpkeep(t *testing.T) {
	const work, step = 3 * time.Second / 10, offerEvery / 3
	for wait, want := range map[time.Duration]int{0: 2000, offerEvery: 2000, 3 * time.Millisecond: 100} {
		synctest.Test(t, func(t *testing.T) {
			c, offers := computation{of: new(Background), resumed: time.Now(), watch: time.NewTimer(maxStep)}, 0
			for range work / step {
				c.offerCore(func() {
					offers++
					time.Sleep(wait)
				})
				time.Sleep(step)
			}
			if counted := time.Since(c.resumed); offers != want || counted != work {
				t.Errorf("waits of %v: %d offers in %v of work, want %d in %v", wait, offers, counted, want, work)
			}
		})
	}
}

func TestTaskBacksOffFromBusyCores(t *testing.T) {
	const step = offerEvery / 3
	synctest.Test(t, func(t *testing.T) {
		c := computation{resumed: time.Now()}
		for _, phase := range []struct {
			name           string
			wait, duration time.Duration
			percent        int // of the time that the task works
		}{
			{"garbage collection", 3 * time.Millisecond, time.Second / 5, 0},
			{"calls", time.Millisecond / 2, time.Second, 50},
			{"idle", 0, 5 * time.Second, 100},
			{"overload", 3 * time.Millisecond, 10 * time.Second, 36}, // about half of the remaining three quarters
			{"idle again", 0, time.Second, 100},
			{"freeze", 10 * time.Second, time.Second, 0},
			{"after the freeze", 0, 2 * time.Second, 100},
			{"next garbage collection", 3 * time.Millisecond, time.Second / 5, 0},
			{"severe overload", 50 * time.Millisecond, 10 * time.Second, 37},
			{"repeated freezes", time.Second, 30 * time.Second, 33},
		} {
			began, before, worked := time.Now(), time.Since(c.resumed), time.Duration(0)
			for ; time.Since(began) < phase.duration; worked += step {
				c.offerCore(func() { time.Sleep(phase.wait) })
				time.Sleep(step)
			}
			if got := int(100 * worked / time.Since(began)); got < phase.percent-1 || got > phase.percent+1 {
				t.Errorf("%s: worked for %d%% of the time, want %d%%", phase.name, got, phase.percent)
			}
			if counted := time.Since(c.resumed) - before; counted != worked {
				t.Errorf("%s: counted %v of work, want %v", phase.name, counted, worked)
			}
		}
	})
}

func TestLengthOfBackoff(t *testing.T) {
	const ms = time.Millisecond
	for wait, want := range map[time.Duration]time.Duration{ms - 1: 0, ms: 4 * ms, 10 * time.Second: 20 * ms} {
		if got := new(computation).backoff(time.Now(), wait); got != want {
			t.Errorf("backoff after a wait of %v = %v, want %v", wait, got, want)
		}
	}
}
