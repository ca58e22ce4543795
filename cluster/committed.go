package cluster

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"tandem/cluster/wire"
)

// ErrCompacted means that a snapshot has replaced the requested log entries on this node.
var ErrCompacted = errors.New("the log entries are no longer available")

// Committed passes the entries after an index to visit, with the steps that the cluster has skipped, until visit
// returns false. The entries include everything that any node had acknowledged before the call. Committed returns the
// index up to which it has read the log. With [ErrCompacted], it returns an index after which the log can be read.
func (c *Cluster) Committed(ctx context.Context, after uint64, visit func(Entry) bool) (last uint64, err error) {
	if _, err := c.ReadIndex(ctx); err != nil {
		return 0, err
	}
	select {
	case c.replica.turn <- struct{}{}:
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	last, own := c.replica.index(), c.replica.ownLog
	<-c.replica.turn
	if after < own { // the log before a snapshot from another node may hold entries that were never committed
		return last, ErrCompacted
	}
	for e, err := range c.replica.skips.entries(after+1, last) {
		switch {
		case errors.Is(err, raft.ErrLogNotFound):
			return last, ErrCompacted
		case err != nil:
			return 0, err
		case !visit(e):
			return e.Index, nil
		}
	}
	return last, nil
}

// keyOwnLog is the key under which the stable store keeps an [ownLog].
const keyOwnLog = "tandem.ownlog"

// ownLog says that this node has written a snapshot itself, and had applied all entries between after and that snapshot.
// Those entries stay readable after a restart, so that a planned stop leaves no gap in the continuous backup.
type ownLog struct{ snapshot, after uint64 }

func (o *ownLog) code(c *wire.Codec) {
	c.Uint(&o.snapshot)
	c.Uint(&o.after)
}

// noteOwnLog stores the [ownLog] of the newest snapshot.
func (c *Cluster) noteOwnLog() {
	release := c.replica.take()
	o := ownLog{c.snapshots.newest().index, c.replica.ownLog}
	release()
	if err := c.cfg.Stable.Set([]byte(keyOwnLog), encoded(o.code)); err != nil {
		c.log.Warn("the continuous backup may need a new snapshot after the restart", "err", err)
	}
}

// resumeOwnLog makes the log before the newest snapshot readable again, if noteOwnLog has described that snapshot.
func (c *Cluster) resumeOwnLog() {
	var o ownLog
	b, err := stableGet(c.cfg.Stable, keyOwnLog)
	if err != nil || decoded(b, o.code) != nil {
		return
	}
	defer c.replica.take()()
	if o.snapshot == c.snapshots.newest().index && c.replica.restored <= o.snapshot {
		c.replica.ownLog = o.after
	}
}

// Fields encodes or decodes an entry for a backup.
func (e *Entry) Fields(c *wire.Codec) {
	c.Uint(&e.Index)
	c.Int(&e.At)
	wire.Slice(c, &e.Skip, maxSkips, func(c *wire.Codec, step *string) { c.String(step, maxStep) })
	wire.Slice(c, &e.Commands, wire.MaxCommands, func(c *wire.Codec, command *Envelope) {
		wire.Int(c, &command.Age)
		command.head(c)
		c.Bytes(&command.Body, maxEnvelope)
	})
}
