package upgrade

import (
	"context"
	"fmt"

	"tandem/node/client"
)

// Proof lets the new program replay the cluster's recent log before any node runs it. Both functions return an error if
// the upgrade must stop, and may be nil.
type Proof struct {
	// Before runs before any node is touched. It reports whether it has reproduced the cluster's results.
	Before func(ctx context.Context, clusterID string) (bool, error)
	// OnNode runs on the first node, once it is drained and has the new program, but before its restart.
	OnNode func(ctx context.Context, node client.Node) error
	// Missing says how to get a proof, if there is none.
	Missing string
}

// proveBefore runs the proof that needs no node. It says so if the run will have no proof at all.
func (r *run) proveBefore(ctx context.Context, clusterID string) (err error) {
	proven := false
	if r.Proof.Before != nil {
		if proven, err = r.Proof.Before(ctx, clusterID); err != nil {
			return &StepError{Step: "the first node", Err: err, Next: "no node has been changed; correct the binary or the flags of the check"}
		}
	}
	if !proven && r.Proof.OnNode == nil {
		r.Report("all", "NOT CHECKED: the new program has replayed neither a backup nor a node's log; "+r.Proof.Missing)
	}
	return nil
}

// proveOn runs the proof on a drained node, unless an earlier node of this run has passed it.
func (r *run) proveOn(ctx context.Context, n client.Node) error {
	if r.Proof.OnNode == nil || r.provenOnNode {
		return nil
	}
	if err := r.Proof.OnNode(ctx, n); err != nil {
		return fmt.Errorf("the new program has not reproduced the node's log: %w", err)
	}
	r.provenOnNode = true
	return nil
}
