package node

import (
	"context"
	"encoding/json"

	"tandem/node/edge/phones"
)

const (
	rpcLogins = "phones.logins"
	// maxLogins is the maximum number of password check results that can wait to be sent to other nodes.
	maxLogins = 256
)

// spreadLogin queues the result of a SIP password check for broadcast to the other nodes. If the queue is full, the
// other nodes are not told.
func (n *Node) spreadLogin(l phones.Login) {
	select {
	case n.logins <- l:
	default:
	}
}

// broadcastLogins sends the queued results of password checks to the other nodes in batches, until ctx ends.
func (n *Node) broadcastLogins(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case first := <-n.logins:
			batch := []phones.Login{first}
			for range len(n.logins) { // cannot block, because this is the only receiver
				batch = append(batch, <-n.logins)
			}
			body, err := json.Marshal(batch)
			if err != nil {
				return err
			}
			n.tellPeers(ctx, rpcLogins, body)
		}
	}
}

// handleSources registers the handler that receives the results of password checks from other nodes.
func (n *Node) handleSources() {
	n.cluster.Handle(rpcLogins, func(_ context.Context, _ string, req []byte) ([]byte, error) {
		var batch []phones.Login
		if err := json.Unmarshal(req, &batch); err != nil || n.phones == nil {
			return nil, err
		}
		for _, l := range batch {
			n.phones.Hear(l)
		}
		return nil, nil
	})
}
