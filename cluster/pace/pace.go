// Package pace decides when work is done, so that a process wakes up less often. Waking up costs more CPU time than
// most of the work that follows. A [Meter] tells how long to collect commands for a batch. [After] and [Until] make
// the periodic tasks of a node run at the same instants. [Background] pauses long computations in favour of calls.
// [Upload] spaces the chunks of a large change.
// The package never starts any work. It only tells its callers when to continue.
package pace

import "time"

// Meter measures the rate of commands, and computes how long to wait for more commands to fill a batch. At low rates
// the wait is zero. The zero value is ready to use. A Meter is not safe for concurrent use.
type Meter struct {
	from  time.Time // start of the current measurement
	count int       // commands that arrived during the current measurement
	rate  float64   // commands per second in the last measurement
}

// measureFor is the interval over which the command rate is measured. It is long enough to distinguish steady load from
// a burst.
const measureFor = 100 * time.Millisecond

// Period is the interval between the batches of a busy node. The set-up of a call waits for two commits, and so on
// average for one Period.
const Period = 20 * time.Millisecond

const (
	// busyNode and busyCluster are the commands per second from which a node and the leader collect commands. An
	// answered call commits four commands.
	busyNode, busyCluster = 100, 300
	// gather is how long the leader waits after one node's batch for the batches of the other nodes.
	gather = 2 * time.Millisecond
)

// Arrived records the arrival of a command.
func (m *Meter) Arrived(now time.Time) {
	if d := now.Sub(m.from); d >= measureFor {
		m.rate = float64(m.count) / d.Seconds()
		if d >= 2*measureFor { // the stream has paused
			m.rate = 0
		}
		m.from, m.count = now, 0
	}
	m.count++
}

// BatchDue returns when a node should send a command that arrives now. A busy node sends at the next multiple of
// [Period] on the wall clock, so that the batches of all nodes reach the leader together.
func (m *Meter) BatchDue(now time.Time) time.Time {
	if !m.reaches(busyNode, now) {
		return now
	}
	return now.Add(Period - time.Duration(now.UnixNano())%Period)
}

// EntryDue returns when the leader should write a batch that arrives now, given the time of its last log entry. Batches
// that arrive out of step, from distant nodes or because the clocks differ, cause at most two entries per [Period].
func (m *Meter) EntryDue(now, last time.Time) time.Time {
	if !m.reaches(busyCluster, now) {
		return now
	}
	return now.Add(max(gather, Period/2-now.Sub(last)))
}

// reaches reports whether commands currently arrive at the given rate or faster.
func (m *Meter) reaches(rate float64, now time.Time) bool {
	return m.rate >= rate && now.Sub(m.from) < 2*measureFor
}
