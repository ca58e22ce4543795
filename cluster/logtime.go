package cluster

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tandem/chaos/plant"
)

// logClock keeps log time (RULES.md, rule 2). Log time is the timestamp of the newest entry plus the monotonic time
// since this node saw that entry. It is adjusted gradually (slewed) towards the median wall clock of the members. It
// jumps forward in two cases: when the state machine's time jumps (see Config.MachineTime), and by at most maxLeap
// after a restart of all nodes. Only the leader assigns times to entries.
type logClock struct {
	mu     sync.Mutex // guards the fields below, which use nanoseconds so that tiny corrections are not lost
	newest int64      // log time of the newest entry
	at     int64      // log time at which an entry or a peer last set this clock
	seen   time.Time  // monotonic time at which the clock was last set
	live   bool       // the clock is running, so at and seen are valid; false during replay

	stamped int64     // newest time that this node assigned to an entry as the leader
	began   time.Time // when the clock started to run

	settled atomic.Bool // see Cluster.AwaitsClock
}

const (
	// slewDivisor limits how fast the clock of the replicated log is adjusted: by at most 1 ms per second of the
	// monotonic clock.
	slewDivisor = 1000
	// maxOnTheWay is the maximum age of a log entry whose timestamp may be used to adjust the logClock. Older entries
	// are not used, because they mean that the node is still catching up with the log.
	maxOnTheWay = 100 * time.Millisecond
	// maxLeap is the furthest that log time jumps forward automatically to catch up with the wall clocks after a
	// restart of all nodes. A larger gap could be caused by a wrong wall clock, and log time can never be set back.
	maxLeap = 15 * time.Minute
	// micro is one microsecond in nanoseconds, the unit of logClock.
	micro = int64(time.Microsecond)
)

// applied adjusts the clock to the timestamp of a log entry that was just applied. It makes no adjustment if the clock
// is not running, if the entry is an old one being replayed, or if this node stamped the entry as the leader.
//
// The clock is set back only gradually, because the entry may just have been delayed in transit. The limit is the time
// since the last adjustment, multiplied by 2/slewDivisor.
func (c *logClock) applied(at int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at *= micro
	c.newest = max(c.newest, at)
	if c.live && at > c.stamped && at > c.running()-maxOnTheWay.Nanoseconds() {
		now := time.Now()
		back := 2 * now.Sub(c.seen).Nanoseconds() / slewDivisor
		c.at, c.seen = max(at, c.running()-back), now
	}
}

// lastAt returns the log time of the newest entry.
func (c *logClock) lastAt() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.newest / micro
}

// now estimates the current log time. The second result is false while the estimate is based only on old Raft log
// entries that were replayed at startup. It is true once the log has been active since this process started.
func (c *logClock) now() (at int64, live bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running() / micro, c.live
}

// running returns the estimated log time in nanoseconds. The caller must hold mu.
func (c *logClock) running() int64 {
	if !c.live {
		return c.newest
	}
	return max(c.newest, c.at+time.Since(c.seen).Nanoseconds())
}

// adopt starts the clock at the given log time, or at the time of the newest entry if that is later. It does nothing if
// the clock is already running.
func (c *logClock) adopt(at int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.live {
		return
	}
	c.at, c.seen, c.live = max(c.newest, at*micro), time.Now(), true
	c.began = c.seen
}

// start starts the log clock, which timestamps log entries, on a new leader. It does nothing if the clock is already
// running. After a restart of all nodes, the clock normally resumes at the given wall-clock time. If that time is more
// than maxLeap after the newest entry, the clock resumes at the time of that entry instead. This limit does not apply
// to a new cluster.
func (c *logClock) start(wall time.Time, founding bool) {
	at := wall.UnixMicro()
	if last := c.lastAt(); !founding && last != 0 && at-last > maxLeap.Microseconds() {
		at = last
	}
	c.adopt(at)
}

// stamp returns the log time for the next log entry. It moves log time towards the given median of the members' wall
// clocks, by at most 1 ms per second.
func (c *logClock) stamp(median time.Time) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	elapsed := now.Sub(c.seen).Nanoseconds()
	at := c.at + elapsed
	bound := elapsed / slewDivisor
	if plant.On(plant.WallClock) {
		bound = math.MaxInt64
	}
	at += min(max(median.UnixNano()-at, -bound), bound)
	c.newest = max(at, c.newest)
	c.at, c.seen, c.stamped = c.newest, now, c.newest
	return c.at / micro
}

// medianWall returns the median of the members' wall clocks, given this node's clock and the other members' offsets
// from it.
func medianWall(own time.Time, offsets []time.Duration) time.Time {
	all := append(slices.Clone(offsets), 0)
	slices.Sort(all)
	mid := len(all) / 2
	if len(all)%2 == 1 {
		return own.Add(all[mid])
	}
	return own.Add((all[mid-1] + all[mid]) / 2)
}

// earlyWall is like medianWall, but for an even number of clocks it returns the earlier of the two middle clocks. Log
// time that starts too early can be advanced later, but log time that starts too late cannot be set back.
func earlyWall(own time.Time, offsets []time.Duration) time.Time {
	all := append(slices.Clone(offsets), 0)
	slices.Sort(all)
	return own.Add(all[(len(all)-1)/2])
}

// startClock starts the clock that timestamps Raft log entries. It is called when this node becomes the leader.
func (c *Cluster) startClock() {
	at, founding := c.cfg.machineTime()
	c.clock.applied(at)
	c.clock.start(earlyWall(c.cfg.Wall(), c.reports.offsets()), founding)
}

// HostsTime returns the median wall-clock time of the reachable cluster members. It also reports whether a majority of
// their clocks are within maxClockOffset of the median.
func (c *Cluster) HostsTime() (median time.Time, agreed bool) {
	own, offsets := c.cfg.Wall(), c.reports.offsets()
	median, near := medianWall(own, offsets), 0
	for _, offset := range append(offsets, 0) {
		if own.Add(offset).Sub(median).Abs() <= maxClockOffset {
			near++
		}
	}
	return median, 2*near > len(offsets)+1
}
