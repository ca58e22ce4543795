package sim

import "time"

// clock is a host's clock, which may run faster or slower than true time.
type clock struct {
	set  time.Time     // when the clock was last set
	read time.Duration // the clock's reading at that time
	rate float64
}

func newClock() clock { return clock{set: time.Now(), rate: 1} }

// at returns the clock's reading at the given true time.
func (c *clock) at(t time.Time) time.Duration {
	return c.read + time.Duration(float64(t.Sub(c.set))*c.rate)
}

// adjust makes the clock jump by the given step, and sets its speed to the given rate.
func (c *clock) adjust(step time.Duration, rate float64) {
	now := time.Now()
	c.read, c.set, c.rate = c.at(now)+step, now, rate
}

// SetClock sets the wall clock to the true time plus the given skew. The argument rate is the clock's new speed, where
// 1 is the true speed.
func (h *Host) SetClock(skew time.Duration, rate float64) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.wall = clock{set: time.Now(), read: skew, rate: rate}
}

// Wall is the host's wall clock. It has no monotonic reading.
func (h *Host) Wall() time.Time {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.wall.set.Add(h.wall.at(time.Now())).Round(0)
}

// SetBootRate sets the speed of the boot clock, where 1 is the true speed. A real quartz is off by a few parts in
// 100,000, and virtual machines are worse.
func (h *Host) SetBootRate(rate float64) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.boot.adjust(0, rate)
}

// SinceBoot simulates CLOCK_BOOTTIME. It returns the time since the machine started, by the machine's own clock and
// including suspension. Restarting a program does not reset it.
func (h *Host) SinceBoot() time.Duration {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.boot.at(time.Now())
}

// SinceBoot returns the boot clock as the process reads it. During FreezeFor, it returns the time at which the process
// will wake up. The simulator cannot stop the timers of a frozen process, so they still fire, but their code sees the
// time at which the freeze ends.
func (r *Process) SinceBoot() time.Duration {
	r.host.net.mu.Lock()
	defer r.host.net.mu.Unlock()
	now := time.Now()
	if r.frozen && r.wakes.After(now) {
		now = r.wakes
	}
	return r.host.boot.at(now)
}
