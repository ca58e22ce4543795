package node

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// pulsePoll is how often Pulse checks the progress of Apply.
const pulsePoll = 20 * time.Millisecond

// Pulse checks that the node is making progress. It waits until the reconciliation loop has run once and the replica
// has applied all entries that were already committed. If ctx ends first, the error says which part hangs. The check
// also succeeds on a node without a leader.
func (n *Node) Pulse(ctx context.Context) error {
	if n.reconciled(ctx) != nil {
		return errors.New("the node's reconciliation loop is not responding")
	}
	commit := n.cluster.Status().Commit
	for {
		applied := n.cluster.Status().Applied
		if applied >= commit {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the node has stopped applying the log: entry %d is applied, but entry %d is committed", applied, commit)
		case <-time.After(pulsePoll):
		}
	}
}
