package pace

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestMeterHoldsOnlyAStream(t *testing.T) {
	const phase = 5 * time.Millisecond
	for _, c := range []struct {
		rate                    int
		batch, entry, nextEntry time.Duration
	}{
		{1, 0, 0, 0},
		{50, 0, 0, 0},
		{200, Period - phase, 0, 0},
		{4000, Period - phase, gather, Period / 2},
	} {
		var m Meter
		now := time.Unix(1000, 0).Add(phase)
		for range c.rate {
			now = now.Add(time.Second / time.Duration(c.rate))
			m.Arrived(now)
		}
		batch, entry, next := m.BatchDue(now).Sub(now), m.EntryDue(now, now.Add(-Period)).Sub(now), m.EntryDue(now, now).Sub(now)
		if batch != c.batch || entry != c.entry || next != c.nextEntry {
			t.Errorf("%d commands per second: batch after %v, entry after %v, next entry after %v", c.rate, batch, entry, next)
		}
		now = now.Add(time.Second)
		m.Arrived(now)
		if m.BatchDue(now).After(now) || m.EntryDue(now, now).After(now) {
			t.Errorf("idle after %d commands per second, but a command waits", c.rate)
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
