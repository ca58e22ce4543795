package cluster

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// damage says why raft cannot start from these stores: no snapshot can be read, or
// the log does not go on from the one that can. Raft would panic at the first
// entry that is missing.
//
// An incarnation that ended while it took over a snapshot has left the log that it had before.
// Raft goes on behind the snapshot, and a log has no gaps: that one is removed.
func (c *Cluster) damage() error {
	list, err := c.cfg.Snapshots.List()
	if err != nil {
		return err
	}
	var index uint64 // of the newest snapshot that can be read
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
