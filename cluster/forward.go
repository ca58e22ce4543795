package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"tandem/cluster/wire"
)

const (
	batchName = "cluster.batch"
	// maxOutcome is the maximum size of one command's result, in bytes.
	maxOutcome = 64 << 10
)

func (r *request) code(c *wire.Codec) {
	wire.Enum(c, &r.class, classes-1)
	c.String(&r.flow, maxFlow)
	c.Borrow(&r.envelope, maxEnvelope)
}

// maxFlow is the maximum length of [Command.Flow] in a command that is forwarded to the leader. Longer flow names are
// truncated. This is safe because they are used only for fair queueing.
const maxFlow = 128

func (o *outcome) code(c *wire.Codec) {
	c.Bool(&o.retry)
	c.Bool(&o.large)
	c.Uint(&o.index)
	c.Bytes(&o.data, maxOutcome)
}

// sendBatch sends a batch to the leader, which may be this node, and returns the outcomes.
func (c *Cluster) sendBatch(ctx context.Context, leader leaderInfo, reqs []request) ([]outcome, error) {
	if leader.id == c.cfg.ID {
		return c.sequence(ctx, reqs)
	}
	size := 0
	for i := range reqs {
		reqs[i].flow = reqs[i].flow[:min(len(reqs[i].flow), maxFlow)]
		size += binary.MaxVarintLen64 + len(reqs[i].flow) + len(reqs[i].envelope)
	}
	w := wire.Encoder(make([]byte, 0, size))
	wire.Slice(w, &reqs, maxEntryCommands, func(w *wire.Codec, r *request) { r.code(w) })
	b, err := c.rpc.call(ctx, leader.addr, batchName, w.Buffer())
	if err != nil {
		return nil, err
	}
	var out []outcome
	d := wire.Decoder(b)
	wire.Slice(d, &out, maxEntryCommands, func(d *wire.Codec, o *outcome) { o.code(d) })
	return out, d.Finish()
}

// serveBatch handles a batch from another node. A node that is not the leader rejects it rather than forward it again.
func (c *Cluster) serveBatch(ctx context.Context, from string, b []byte) ([]byte, error) {
	var reqs []request
	d := wire.Decoder(b)
	wire.Slice(d, &reqs, maxEntryCommands, func(d *wire.Codec, r *request) { r.code(d) })
	if err := d.Finish(); err != nil {
		return nil, err
	}
	for i := range reqs {
		reqs[i].origin = from
		e, err := decodeEnvelope(reqs[i].envelope)
		if err == nil && e.Node != from { // the state machine uses this name to check ownership
			err = fmt.Errorf("command of %s", e.Node)
		}
		if err == nil && e.Seq == 0 { // without a sequence number, the sender would go unchecked
			err = errors.New("command without a number")
		}
		if err == nil {
			err = c.cfg.Check(e.Body)
		}
		if err != nil {
			return nil, fmt.Errorf("batch of %s, command %d: %w", from, i, err)
		}
	}
	out, err := c.sequence(ctx, reqs)
	if err != nil {
		return nil, err
	}
	w := wire.Encoder(nil)
	wire.Slice(w, &out, maxEntryCommands, func(w *wire.Codec, o *outcome) { o.code(w) })
	return w.Buffer(), w.Err()
}

// sequence passes a batch to this node's sequencer and waits for the outcomes.
func (c *Cluster) sequence(ctx context.Context, reqs []request) ([]outcome, error) {
	if len(reqs) == 0 {
		return nil, nil
	}
	done := make(chan []outcome, 1) // buffered, because the caller may have stopped waiting
	if err := c.sequencer.add(reqs, func(out []outcome) { done <- out }); err != nil {
		return nil, err
	}
	select {
	case out := <-done:
		return out, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
