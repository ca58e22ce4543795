package cluster

import "time"

// delays measures the current commit delay. It is not safe for concurrent use.
type delays struct {
	sum   time.Duration
	count int
	// These fields hold the total commit delay and the number of commits since the start. They are never reset.
	total   time.Duration
	commits uint64
}

// afterPause is how long commit latency is left out of the measurements after commits resume, for example after an
// election. Commands are unusually slow in this period, because a backlog is being committed.
const afterPause = 500 * time.Millisecond

// note records how long a command took from being queued to being committed. Delays caused by a pause, such as an
// election, are left out: a command counts only if it was queued more than afterPause after commits resumed. The
// argument "flowing" is the time at which they resumed.
func (d *delays) note(queued, flowing, now time.Time) {
	if queued.Sub(flowing) > afterPause {
		d.sum += now.Sub(queued)
		d.count++
		d.total, d.commits = d.total+now.Sub(queued), d.commits+1
	}
}

// take returns the mean of the commit delays that were recorded since take last ran, and resets them. It returns false
// if there were none.
func (d *delays) take() (mean time.Duration, ok bool) {
	mean, ok = d.sum/time.Duration(max(1, d.count)), d.count > 0
	d.sum, d.count = 0, 0
	return mean, ok
}

// CommitDelay returns the mean commit delay since the previous call of CommitDelay. The commit delay is the time from
// the submission of a command until this node applies it. The result ok is false if there were no commands, or if all
// commands were delayed by an election. A delay of several times the usual value means that the cluster is overloaded.
func (c *Cluster) CommitDelay() (mean time.Duration, ok bool) {
	c.proposer.mu.Lock()
	defer c.proposer.mu.Unlock()
	return c.proposer.delays.take()
}

// WriteDelay returns how long this node's disk has recently needed to store log entries.
func (c *Cluster) WriteDelay() time.Duration { return time.Duration(c.disk.usual.Load()) }

// CommitTotals returns the sum and the number of all commit delays (see [Cluster.CommitDelay]) since the node started.
func (c *Cluster) CommitTotals() (sum time.Duration, commits uint64) {
	c.proposer.mu.Lock()
	defer c.proposer.mu.Unlock()
	return c.proposer.delays.total, c.proposer.delays.commits
}
