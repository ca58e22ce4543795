package node

import (
	"context"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster/wire"
)

const (
	rpcCatchUp = "node.catch-up"
	// tellWait is how long Spread waits for the other nodes to apply a change. A node that is unresponsive for longer
	// has lost its lease, and so no longer serves calls.
	tellWait = time.Second
)

// Spread implements [api.Operator]. It waits until the changes that this node has applied are in effect on all serving
// nodes. A commit alone does not ensure this: it needs only a majority, and each node rebuilds its lookup tables
// afterwards. Without the wait, the first call from a new gateway could reach a node that still treats the gateway as
// an unknown source (RULES.md, rule 13). A node that misses the timeout catches up later.
func (n *Node) Spread(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, tellWait)
	defer cancel()
	done := make(chan struct{})
	n.spreader.Confirm(func(bool) { close(done) })
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// spreadRound waits until all nodes have applied the Raft log as far as this node has. One round sends a single request
// to each node and serves all concurrent changes. This limits the load on the cluster connections, which call
// processing also needs.
func (n *Node) spreadRound(ctx context.Context) error {
	index := n.cluster.Applied()
	c := wire.Encoder(nil)
	c.Uint(&index)
	var peers contain.Group
	defer peers.Wait()
	peers.Go(func() { n.tellPeers(ctx, rpcCatchUp, c.Buffer()) })
	return n.catchUp(ctx, index)
}

// handleCatchUp registers the RPC with which another node waits until this node has acted on a given Raft log entry.
func (n *Node) handleCatchUp() {
	n.cluster.Handle(rpcCatchUp, func(ctx context.Context, _ string, req []byte) ([]byte, error) {
		var index uint64
		d := wire.Decoder(req)
		d.Uint(&index)
		if err := d.Finish(); err != nil {
			return nil, err
		}
		return nil, n.catchUp(ctx, index)
	})
}

// catchUp waits until this node has acted on the entry at index. It returns immediately if the node is not serving,
// because such a node may still have the whole log to apply.
func (n *Node) catchUp(ctx context.Context, index uint64) error {
	if !n.Serving() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, tellWait)
	defer cancel()
	if err := n.cluster.WaitApplied(ctx, index); err != nil {
		return err
	}
	return n.reconciled(ctx)
}

// tellPeers sends an RPC to all other live nodes and waits for their responses.
func (n *Node) tellPeers(ctx context.Context, method string, body []byte) {
	ctx, cancel := context.WithTimeout(ctx, tellWait)
	defer cancel()
	var all contain.Group
	for _, m := range n.cluster.Status().Members {
		if m.ID == string(n.id) || !m.Alive {
			continue
		}
		all.Go(func() {
			if _, err := n.cluster.Call(ctx, m.ID, method, body); err != nil {
				n.log.Debug("notifying a peer failed", "node", m.ID, "method", method, "err", err)
			}
		})
	}
	all.Wait()
}
