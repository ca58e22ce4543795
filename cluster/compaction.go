package cluster

import "time"

const (
	// replayCheck is the shortest interval between two calls of replayIsLong.
	replayCheck = 10 * time.Second
	// shortReplay is a number of commands that a restarted node replays in two or three seconds.
	shortReplay = 100_000
	// bytesPerCommand is how many bytes of snapshot each applied command justifies. Writing and verifying them takes a
	// fraction of the time that applying the command has taken.
	bytesPerCommand = 256
)

// replayIsLong reports whether a restart would replay so many commands that a snapshot is worth its cost. Raft counts
// only entries, and a busy cluster writes about as many entries at 200 calls per second as at 2,000.
func (c *Cluster) replayIsLong() bool {
	commands := c.replica.sinceSnapshot.Load()
	return commands >= shortReplay && commands*bytesPerCommand >= c.snapshots.newest().bytes
}

// SetCompaction changes [Timing.SnapshotEntries] and [Timing.TrailingLogs] of a running node.
func (c *Cluster) SetCompaction(snapshotEntries, trailingLogs uint64) error {
	cfg := c.raft.ReloadableConfig()
	cfg.SnapshotThreshold, cfg.TrailingLogs = snapshotEntries, trailingLogs
	return c.raft.ReloadConfig(cfg)
}
