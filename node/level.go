package node

import (
	"context"
	"time"

	"tandem/cluster/format"
	"tandem/fsm"
)

// levelEvery is how often a node checks whether the feature level has risen.
const levelEvery = time.Second

// followLevel takes a snapshot after the feature level has risen, so that the next release need not replay entries of
// the old level. It then records the level in the data directory.
func (n *Node) followLevel(ctx context.Context) {
	level := n.replica.Level()
	if level <= n.storedLevel {
		return
	}
	err := n.cluster.SnapshotSince(ctx, n.raisedAt())
	if err == nil && n.files != nil {
		err = n.files.o.dir.SetLevel(level)
	}
	if err == nil {
		n.storedLevel = level
	} else if ctx.Err() == nil {
		n.log.Warn("storing the new feature level failed", "level", level, "err", err)
	}
}

// raisedAt returns the index of the log entry that has activated the feature level, or 0.
func (n *Node) raisedAt() (index uint64) {
	n.View(func(s *fsm.State) { index = s.RaisedAt() })
	return index
}

// levels returns the feature levels at which the node can work with its peers: from the level in force up to the newest.
func (o *opening) levels() format.Levels {
	l := format.Levels{Oldest: o.level, Newest: fsm.Level}
	if n := o.node.Load(); n != nil {
		l.Oldest = max(l.Oldest, n.replica.Level())
	}
	return l
}
