package pace

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestMeterHoldsOnlyAStream(t *testing.T) {
	for _, c := range []struct {
		rate                     int
		entry, batch, deferDelay time.Duration
	}{
		{1, 0, 0, 0},
		{50, 0, 0, 0},
		{200, 0, 0, deferDelay},
		{500, busyGap, 0, deferDelay},
		{1000, busyGap, denseGap, deferDelay},
		{4000, heavyGap, denseGap, deferDelay},
	} {
		var m Meter
		now := time.Unix(1000, 0)
		for range c.rate {
			now = now.Add(time.Second / time.Duration(c.rate))
			m.Arrived(1, now)
		}
		m.Left(now)
		if e, b, p := m.NextEntry(now), m.NextBatch(now), m.DeferDelay(now); e != c.entry || b != c.batch || p != c.deferDelay {
			t.Errorf("%d commands per second: entry after %v, batch after %v, deferDelay %v", c.rate, e, b, p)
		}
		if d := m.NextEntry(now.Add(c.entry)); d != 0 {
			t.Errorf("%d commands per second: %v left after the gap", c.rate, d)
		}
		now = now.Add(time.Second)
		m.Arrived(1, now)
		m.Left(now)
		if d := m.NextEntry(now) + m.NextBatch(now) + m.DeferDelay(now); d != 0 {
			t.Errorf("idle after %d commands per second: held %v", c.rate, d)
		}
	}
}

func TestPeriodicTasksMeet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now() // a whole second
		const ms = time.Millisecond
		for _, c := range []struct{ work, wait, want time.Duration }{
			{30 * ms, 100 * ms, 100 * ms},
			{0, 100 * ms, 200 * ms},
			{5 * ms, time.Second, 1200 * ms},
			{99*ms + ms/2, 100 * ms, 1400 * ms},
			{0, 250 * ms, 1600 * ms},
			{0, 50 * ms, 1650 * ms},
		} {
			time.Sleep(c.work)
			if got := (<-After(c.wait)).Sub(start); got != c.want {
				t.Errorf("work of %v and a wait of %v ended at %v, want %v", c.work, c.wait, got, c.want)
			}
		}
	})
}
