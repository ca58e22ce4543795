package node

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// pulsePoll is how often a pulse looks whether Apply has come far enough.
const pulsePoll = 20 * time.Millisecond

// Pulse returns when the node has shown that it lives: its reconciliation has
// taken a turn, and its replica has applied what was committed at the call. It
// says what hangs when ctx ends before. A node without a leader lives.
func (n *Node) Pulse(ctx context.Context) error {
	if n.reconciled(ctx) != nil {
		return errors.New("the reconciliation hangs")
	}
	commit := n.cluster.Status().Commit
	for {
		applied := n.cluster.Status().Applied
		if applied >= commit {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the replica hangs at index %d, %d is committed", applied, commit)
		case <-time.After(pulsePoll):
		}
	}
}
