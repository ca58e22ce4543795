package cluster

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// clockWait is how long new calls wait for the right time after a restart of all nodes.
	clockWait = 30 * time.Second
	// MaxTimeOffset is the largest difference from the hosts' clocks at which log time still counts as right.
	MaxTimeOffset = 2 * maxClockOffset
)

// readWall reads this node's wall clock, and reports whether the clock was synchronised both before and after the reading.
func (c *Config) readWall() (at time.Time, synchronised bool) {
	before := c.Synchronised != nil && c.Synchronised()
	at = c.Wall().Round(0)
	return at, before && c.Synchronised()
}

// Lag returns the true time, and how far log time is behind it. The true time is known if a majority of the voters have
// synchronised clocks that agree. If the true time or the log time is unknown, both results are zero.
func (c *Cluster) Lag() (now time.Time, behind time.Duration) {
	var clocks []time.Time
	voters := 0
	for _, s := range c.servers() {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		// A report's offset is useless here, because this node's own clock may have been stepped since the report.
		rep, fresh := c.reports.fresh(string(s.ID))
		at, ok := time.UnixMicro(rep.Wall).Add(time.Since(rep.at)), fresh && rep.Synchronised
		if string(s.ID) == c.cfg.ID {
			at, ok = c.cfg.readWall()
		}
		if ok {
			clocks = append(clocks, at)
		}
	}
	slices.SortFunc(clocks, time.Time.Compare)
	at, live := c.clock.now()
	for i := 0; live && i+voters/2 < len(clocks); i++ {
		if clocks[i+voters/2].Sub(clocks[i]) <= maxClockOffset {
			return clocks[i], clocks[i].Sub(time.UnixMicro(at)) // the earliest clock, because log time cannot be set back
		}
	}
	return time.Time{}, 0
}

// AwaitsClock reports whether all nodes have restarted less than clockWait ago, and log time has not matched the hosts'
// clocks since then. A node that joins a running cluster does not wait.
func (c *Cluster) AwaitsClock() bool {
	at, live := c.clock.now()
	if !live || c.clock.settled.Load() {
		return false
	}
	now, behind := c.Lag()
	if now.IsZero() { // a clock that is not synchronised may be wrong in either direction
		behind = earlyWall(c.cfg.Wall(), c.reports.offsets()).Sub(time.UnixMicro(at)).Abs()
	}
	if behind <= MaxTimeOffset || c.clock.age() >= clockWait {
		c.clock.settled.Store(true)
	}
	return !c.clock.settled.Load()
}

// age returns how long ago the clock was started on this node, or 0 if it is not running.
func (c *logClock) age() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.live {
		return 0
	}
	return time.Since(c.began)
}
