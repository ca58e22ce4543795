// Package pace decides when work is done, so that a process wakes up less often. Waking up costs more CPU time than
// most of the work that follows. A [Meter] tells how long to collect commands for a batch. [After] and [Until] make
// the periodic tasks of a node run at the same instants. The package starts no goroutines and holds no locks.
package pace

import "time"

// Meter measures the rate of commands, and computes how long to wait for more commands to fill a batch. At low rates
// the wait is zero. The zero value is ready to use. A Meter is not safe for concurrent use.
type Meter struct {
	from  time.Time // start of the current measurement
	count int       // commands that arrived during the current measurement
	rate  float64   // commands per second in the last measurement
	last  time.Time // when the last batch was sent
}

// measureFor is the interval over which the command rate is measured. It is long enough to distinguish steady load from
// a burst.
const measureFor = 100 * time.Millisecond

// The rates below are in commands per second. For comparison, each answered call commits four commands, and call setup
// has to wait for two of them.
const (
	// When the cluster handles at least busyRate commands per second, log entries are written at least busyGap apart.
	// This delays call setup by about busyGap. At heavyRate commands per second or more, the minimum gap is heavyGap.
	busyRate, busyGap   = 300, 5 * time.Millisecond
	heavyRate, heavyGap = 2000, 10 * time.Millisecond
	// deferRate is a rate in commands per second, and deferDelay is a duration. At or above this rate, a node delays a
	// non-urgent command for up to this duration, so that it can be sent in one batch with later commands.
	deferRate, deferDelay = 100, 10 * time.Millisecond
	// denseRate is the number of commands per second at which a node starts to send only one batch at a time, and so
	// one batch per log entry. The node then waits for the results of each batch before it sends the next. denseGap
	// limits that wait, in case the disks or the network are slow.
	denseRate, denseGap = 600, heavyGap + 10*time.Millisecond
)

// Arrived records the arrival of n commands.
func (m *Meter) Arrived(n int, now time.Time) {
	if d := now.Sub(m.from); d >= measureFor {
		m.rate = float64(m.count) / d.Seconds()
		if d >= 2*measureFor { // the stream has paused
			m.rate = 0
		}
		m.from, m.count = now, 0
	}
	m.count += n
}

// Left records the time of the most recent send: either a batch of commands or a log entry.
func (m *Meter) Left(now time.Time) { m.last = now }

// NextEntry returns how long the leader should wait before it proposes the next log entry.
func (m *Meter) NextEntry(now time.Time) time.Duration {
	switch {
	case m.reaches(heavyRate, now):
		return m.rest(heavyGap, now)
	case m.reaches(busyRate, now):
		return m.rest(busyGap, now)
	}
	return 0
}

// NextBatch returns how long a follower should wait for the results of its last batch before it sends another batch.
func (m *Meter) NextBatch(now time.Time) time.Duration {
	if !m.reaches(denseRate, now) {
		return 0
	}
	return m.rest(denseGap, now)
}

// DeferDelay returns how long to delay a non-urgent command so that it can share a log entry with a later command. It
// returns 0 when commands arrive too rarely for waiting to help.
func (m *Meter) DeferDelay(now time.Time) time.Duration {
	if !m.reaches(deferRate, now) {
		return 0
	}
	return deferDelay
}

// reaches reports whether commands currently arrive at the given rate or faster.
func (m *Meter) reaches(rate float64, now time.Time) bool {
	return m.rate >= rate && now.Sub(m.from) < 2*measureFor
}

// rest returns how much longer to wait until the given gap has passed since the last batch.
func (m *Meter) rest(gap time.Duration, now time.Time) time.Duration {
	return max(0, gap-now.Sub(m.last))
}
