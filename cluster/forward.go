package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster/internal/queue"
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

// maxFlow is the maximum length of [Command.Flow] in a batch. Longer flow names are
// truncated. This is safe because they are used only for fair queueing.
const maxFlow = 128

func (o *outcome) code(c *wire.Codec) {
	c.Bool(&o.retry)
	c.Bool(&o.large)
	c.Uint(&o.index)
	c.Borrow(&o.data, maxOutcome)
}

// request is one command of a batch, in the form in which it is sent to the leader.
type request struct {
	class    Priority
	flow     string
	origin   string // the proposing node, which gets a commit hint
	envelope []byte
}

// appendBatch encodes a node's batch of commands. When a batch is retried, only the Age field of each command changes.
// The encoding uses the free capacity of dst as scratch space.
func appendBatch(dst []byte, node string, batch []queue.Item[*op], now time.Time) []byte {
	size, longest := binary.MaxVarintLen64, 0
	for _, it := range batch {
		size, longest = size+2*binary.MaxVarintLen64+maxFlow+envelopeHead+it.Size, max(longest, it.Size)
	}
	dst = slices.Grow(dst, size+envelopeHead+longest)
	scratch := dst[len(dst)+size : len(dst)+size]
	c := wire.Encoder(dst)
	wire.Slice(c, &batch, maxEntryCommands, func(c *wire.Codec, it *queue.Item[*op]) {
		o := it.Value
		r := request{class: it.Class, flow: it.Flow[:min(len(it.Flow), maxFlow)], envelope: appendEnvelope(scratch, Envelope{
			Node: node, Incarnation: o.incarnationID, Seq: o.seq, Low: o.low,
			Age: max(0, now.Sub(o.cmd.Since)), Deadline: o.deadline, Body: o.cmd.Body,
		})}
		r.code(c)
	})
	return c.Buffer()
}

// sendBatch sends an encoded batch to the leader, which may be this node, and returns the outcomes. After an error, the
// batch may still be in use.
func (c *Cluster) sendBatch(ctx context.Context, leader leaderInfo, batch []byte) ([]outcome, error) {
	if leader.id == c.cfg.ID {
		return c.sequence(ctx, c.cfg.ID, batch)
	}
	b, err := c.rpc.call(ctx, leader.addr, batchName, batch)
	if err != nil {
		return nil, err
	}
	var out []outcome
	d := wire.Decoder(b)
	wire.Slice(d, &out, maxEntryCommands, func(d *wire.Codec, o *outcome) { o.code(d) })
	return out, d.Finish()
}

// serveBatch handles a batch from another node. A node that is not the leader rejects it rather than forward it again.
func (c *Cluster) serveBatch(ctx context.Context, from string, batch []byte) ([]byte, error) {
	out, err := c.sequence(ctx, from, batch)
	if err != nil {
		return nil, err
	}
	const head = 16 // more than the other fields of an outcome usually need
	size := head
	for i := range out {
		size += head + len(out[i].data)
	}
	w := wire.Encoder(make([]byte, 0, size))
	wire.Slice(w, &out, maxEntryCommands, func(w *wire.Codec, o *outcome) { o.code(w) })
	return w.Buffer(), w.Err()
}

// sequence checks a node's encoded batch, passes it to this node's sequencer and waits for the outcomes.
func (c *Cluster) sequence(ctx context.Context, from string, batch []byte) ([]outcome, error) {
	reqs, err := c.checkBatch(from, batch)
	if err != nil || len(reqs) == 0 {
		return nil, err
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

// checkBatch decodes a node's batch, and fails unless all its commands may enter the log. The result aliases batch.
func (c *Cluster) checkBatch(from string, batch []byte) (reqs []request, _ error) {
	d := wire.Decoder(batch)
	wire.Slice(d, &reqs, maxEntryCommands, func(d *wire.Codec, r *request) { r.code(d) })
	if err := d.Finish(); err != nil {
		return nil, err
	}
	for i := range reqs {
		reqs[i].origin = from
		e := Envelope{Node: from}
		err := e.decode(reqs[i].envelope)
		if err == nil && e.Node != from { // the state machine uses this name to check ownership
			err = fmt.Errorf("command of %s", e.Node)
		}
		if err == nil && e.Seq == 0 { // without a sequence number, the sender would go unchecked
			err = errors.New("command without a number")
		}
		if err == nil {
			err = c.check(e.Body)
		}
		if err != nil {
			return nil, fmt.Errorf("batch of %s, command %d: %w", from, i, err)
		}
	}
	return reqs, nil
}

// check calls [Config.Check]. A body that makes it panic is rejected too.
func (c *Cluster) check(body []byte) error {
	return contain.Try(c.log, "check of a command", func() error { return c.cfg.Check(body) })
}
