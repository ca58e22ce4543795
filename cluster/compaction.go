package cluster

// SetCompaction changes [Timing.SnapshotEntries] and [Timing.TrailingLogs] of a running node.
func (c *Cluster) SetCompaction(snapshotEntries, trailingLogs uint64) error {
	cfg := c.raft.ReloadableConfig()
	cfg.SnapshotThreshold, cfg.TrailingLogs = snapshotEntries, trailingLogs
	return c.raft.ReloadConfig(cfg)
}
