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
	last, restored := c.replica.index(), c.replica.restored
	<-c.replica.turn
	if after < restored { // the log before a snapshot from another node may hold entries that were never committed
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
