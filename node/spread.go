package node

import (
	"context"
	"sync"
	"time"

	"tandem/cluster/wire"
)

const (
	rpcCatchUp = "node.catch-up"
	// tellWait bounds the wait for a peer that is told something. One that hangs for longer
	// has lost its lease.
	tellWait = time.Second
)

// Spread implements [api.Operator]. A majority commits, and each node brings its views up to
// date beside Apply: without this wait the first call from a new gateway could meet a node
// to which it is an unknown source (RULES.md, rule 13). A node that is too slow follows later.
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

// spreadRound has all nodes catch up with this one. Changes share it, so that they take one
// place, however many they are, on the connections that calls are committed over.
func (n *Node) spreadRound(ctx context.Context) error {
	index := n.cluster.Applied()
	c := wire.Encoder(nil)
	c.Uint(&index)
	var peers sync.WaitGroup
	defer peers.Wait()
	peers.Go(func() { n.tellPeers(ctx, rpcCatchUp, c.Buffer()) })
	return n.catchUp(ctx, index)
}

// handleCatchUp answers the rounds of peers.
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

// catchUp returns when this node acts on the entry at index. Nobody waits for a node that does
// not serve: it may have a whole log to read.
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

// tellPeers calls all other nodes and waits for them.
func (n *Node) tellPeers(ctx context.Context, method string, body []byte) {
	ctx, cancel := context.WithTimeout(ctx, tellWait)
	defer cancel()
	var all sync.WaitGroup
	for _, m := range n.cluster.Status().Members {
		if m.ID == string(n.id) || !m.Alive {
			continue
		}
		all.Go(func() {
			if _, err := n.cluster.Call(ctx, m.ID, method, body); err != nil {
				n.log.Debug("peer not told", "node", m.ID, "method", method, "err", err)
			}
		})
	}
	all.Wait()
}
