package node

import (
	"context"
	"net/netip"
)

const (
	rpcProven = "phones.proven"
	// maxProven is the maximum number of sources that wait to be broadcast.
	maxProven = 256
)

// spreadProven queues a source that has authenticated, to be announced to the other nodes. If the queue is full, the
// source is dropped, and each node learns about it when the source authenticates there.
func (n *Node) spreadProven(source netip.Addr) {
	select {
	case n.proven <- source:
	default:
	}
}

// broadcastProven sends the queued sources to the other nodes in batches, until ctx ends.
func (n *Node) broadcastProven(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case first := <-n.proven:
			ip := first.As16()
			body := ip[:]
			for range len(n.proven) { // cannot block, because this is the only receiver
				ip := (<-n.proven).As16()
				body = append(body, ip[:]...)
			}
			n.tellPeers(ctx, rpcProven, body)
		}
	}
}

// handleSources registers the handler that receives authenticated sources from other nodes.
func (n *Node) handleSources() {
	n.cluster.Handle(rpcProven, func(_ context.Context, _ string, req []byte) ([]byte, error) {
		for ; len(req) >= 16 && n.phones != nil; req = req[16:] {
			n.phones.Proven(netip.AddrFrom16([16]byte(req[:16])).Unmap())
		}
		return nil, nil
	})
}
