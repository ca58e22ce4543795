package cluster

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// damage returns an error if Raft cannot start from the stores: either no snapshot is readable, or the log does not
// continue from the newest readable snapshot. Raft would panic at the first missing entry.
//
// If the node stopped while installing a snapshot, its old log still exists and ends before the snapshot. This function
// removes that log, because Raft appends entries after the snapshot and a log must have no gaps.
func (c *Cluster) damage() error {
	list, err := c.cfg.Snapshots.List()
	if err != nil {
		return err
	}
	var index uint64 // log index of the newest readable snapshot
	var bad error
	for _, m := range list {
		_, in, err := c.cfg.Snapshots.Open(m.ID)
		if err == nil {
			index = m.Index
			err = in.Close()
		}
		if err == nil {
			break
		}
		c.log.Error("a snapshot cannot be read", "index", m.Index, "err", err)
		bad = errors.Join(bad, err)
	}
	if index == 0 && bad != nil {
		return bad
	}
	last, err := c.cfg.Log.LastIndex()
	if err != nil {
		return err
	}
	if last < index {
		return c.clearLog()
	}
	if len(list) > 0 && bad == nil {
		return nil
	}
	for i := index + 1; i <= last; i++ {
		var l raft.Log
		if err := c.cfg.Log.GetLog(i, &l); err != nil {
			return errors.Join(bad, fmt.Errorf("entry %d: %w", i, err))
		}
	}
	return nil
}

// clearLog removes all entries.
func (c *Cluster) clearLog() error {
	first, err := c.cfg.Log.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last, err := c.cfg.Log.LastIndex()
	if err != nil {
		return err
	}
	return c.cfg.Log.DeleteRange(first, last)
}
