package node

import (
	"context"
	"net/netip"
)

const (
	rpcProven = "phones.proven"
	// maxProven sources wait to be broadcast.
	maxProven = 256
)

// spreadProven takes a source that has shown a right password, to tell the other nodes. In a
// flood some are dropped; each node then finds out by itself.
func (n *Node) spreadProven(source netip.Addr) {
	select {
	case n.proven <- source:
	default:
	}
}

// broadcastProven tells the other nodes of such sources, all that wait at once.
func (n *Node) broadcastProven(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case first := <-n.proven:
			ip := first.As16()
			body := ip[:]
			for range len(n.proven) { // nobody else takes from it
				ip := (<-n.proven).As16()
				body = append(body, ip[:]...)
			}
			n.tellPeers(ctx, rpcProven, body)
		}
	}
}

// handleSources takes over what other nodes know of sources.
func (n *Node) handleSources() {
	n.cluster.Handle(rpcProven, func(_ context.Context, _ string, req []byte) ([]byte, error) {
		for ; len(req) >= 16 && n.phones != nil; req = req[16:] {
			n.phones.Proven(netip.AddrFrom16([16]byte(req[:16])).Unmap())
		}
		return nil, nil
	})
}
