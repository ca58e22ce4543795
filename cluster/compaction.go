package cluster

import (
	"context"
	"math/rand/v2"
	"time"
)

const (
	// snapshotCheck is the shortest interval between two calls of logIsLong.
	snapshotCheck = 30 * time.Second
	// restPerByte and maxRest delay the next call of logIsLong after a snapshot, in proportion to its size. Light traffic
	// is not batched and writes the most entries, so it would keep a node with a large state busy with snapshots.
	restPerByte = 10 * time.Microsecond
	maxRest     = 4 * time.Minute
	// replayCheck is the shortest interval between two calls of replayIsLong.
	replayCheck = 10 * time.Second
	// shortReplay is a number of commands that a restarted node replays in two or three seconds.
	shortReplay = 100_000
	// bytesPerCommand is how many bytes of snapshot each applied command justifies. Writing and verifying them takes a
	// fraction of the time that applying the command has taken.
	bytesPerCommand = 256
)

// scheduleSnapshots takes a snapshot whenever one is due, until ctx ends. It replaces Raft's schedule, which knows neither
// the size of the state nor the number of commands in an entry.
func (c *Cluster) scheduleSnapshots(ctx context.Context) {
	jitter := func(d time.Duration) time.Duration { return d + rand.N(d) } // so that the nodes do not all write at once
	checkLog, checkReplay := time.After(jitter(snapshotCheck)), time.After(jitter(replayCheck))
	for {
		due := false
		select {
		case <-ctx.Done():
			return
		case <-checkLog:
			due, checkLog = c.logIsLong(), time.After(jitter(snapshotCheck))
		case <-checkReplay:
			due, checkReplay = c.replayIsLong(), time.After(jitter(replayCheck))
		}
		if !due {
			continue
		}
		var rest time.Duration
		if c.wait(ctx, c.raft.Snapshot()) == nil { // Raft logs a failure
			rest = min(time.Duration(c.snapshots.newest().bytes)*restPerByte, maxRest)
		}
		checkLog = time.After(rest + jitter(snapshotCheck))
	}
}

// SnapshotSince takes a snapshot and waits for it, unless the newest snapshot includes the entry at index.
func (c *Cluster) SnapshotSince(ctx context.Context, index uint64) error {
	if c.snapshots.newest().index >= index {
		return nil
	}
	return c.wait(ctx, c.raft.Snapshot())
}

// lastSnapshotWait limits the wait for the snapshot at a planned stop, so that a disk that hangs does not block the stop.
const lastSnapshotWait = 10 * time.Second

// lastSnapshot takes a snapshot at a planned stop, so that the next process, which may be another release, has no entry to
// replay. A state that may be wrong is not stored, because a replay can repair it.
func (c *Cluster) lastSnapshot() {
	suspect := c.diverged.Load() || c.replica.differed.Load() || len(c.Differing()) > 0
	if suspect || c.replica.paused() != nil || c.disk.stalled() > 0 {
		return
	}
	c.link.silence() // a leader that no longer commits must not keep the other nodes from electing a new leader
	defer c.cfg.Hurry()()
	ctx, cancel := context.WithTimeout(context.Background(), lastSnapshotWait)
	defer cancel()
	if c.SnapshotSince(ctx, c.replica.index()) == nil { // Raft logs a failure
		c.noteOwnLog()
	}
}

// logIsLong reports whether the log has grown by [Timing.SnapshotEntries] since the newest snapshot.
func (c *Cluster) logIsLong() bool {
	return c.raft.LastIndex() >= c.snapshots.newest().index+c.raft.ReloadableConfig().SnapshotThreshold
}

// replayIsLong reports whether a restart would replay so many commands that a snapshot is worth its cost. The number
// of entries does not show this: a busy cluster writes about as many entries at 200 calls per second as at 2,000.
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
