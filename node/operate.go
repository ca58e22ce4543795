package node

import (
	"context"
	"errors"
	"fmt"

	"tandem/cluster"
	"tandem/cluster/wire"
)

// rpcOperate is the RPC that asks the leader to perform a Raft operation that an operator has requested.
const rpcOperate = "node.operate"

// order is an operator's request to transfer leadership or to remove a node.
type order struct {
	Verb  uint8
	Node  string
	Force bool
}

// The operations that an operator can request.
const (
	orderTransfer uint8 = 1 + iota
	orderRemove
)

// maxOrderNode is the maximum length of the node name in an operator's request.
const maxOrderNode = 64

func (o *order) fields(c *wire.Codec) {
	c.U8(&o.Verb)
	c.String(&o.Node, maxOrderNode)
	c.Bool(&o.Force)
}

// handleOperate registers the handler for operator requests that other nodes forward.
func (n *Node) handleOperate() {
	n.cluster.Handle(rpcOperate, func(ctx context.Context, from string, req []byte) ([]byte, error) {
		var o order
		d := wire.Decoder(req)
		o.fields(d)
		if err := d.Finish(); err != nil {
			return nil, err
		}
		n.log.Info("operator request received", "from", from, "verb", o.Verb, "node", o.Node, "force", o.Force)
		return nil, n.obey(ctx, o)
	})
}

// obey executes an operator's request to transfer leadership or remove a node. It succeeds only on the leader.
func (n *Node) obey(ctx context.Context, o order) error {
	switch o.Verb {
	case orderTransfer:
		return n.cluster.Transfer(ctx)
	case orderRemove:
		return n.cluster.Remove(ctx, o.Node, o.Force)
	}
	return fmt.Errorf("order with verb %d", o.Verb)
}

// operate executes an operator's request on the leader, which may be this node or another node.
func (n *Node) operate(ctx context.Context, o order) error {
	leader := n.cluster.Status().Leader
	switch leader {
	case "":
		return cluster.ErrNoLeader
	case string(n.id):
		return n.obey(ctx, o)
	}
	c := wire.Encoder(nil)
	o.fields(c)
	if c.Err() != nil {
		return c.Err()
	}
	_, err := n.cluster.Call(ctx, leader, rpcOperate, c.Buffer())
	if refused := cluster.RemoteError(""); errors.As(err, &refused) {
		return refused // the error message needs no further context
	}
	return err
}

// Transfer transfers leadership to another voter.
func (n *Node) Transfer(ctx context.Context) error {
	return n.operate(ctx, order{Verb: orderTransfer})
}

// Remove removes a node from consensus. It returns cluster.ErrQuorum if that would endanger the quorum. With force,
// fewer than three voters may remain.
func (n *Node) Remove(ctx context.Context, node string, force bool) error {
	return n.operate(ctx, order{Verb: orderRemove, Node: node, Force: force})
}
