package commit

import (
	"context"
	"fmt"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/call"
)

// Enqueue is like [Proposer.Propose] for a command of the staff. It calls queued as soon as the command has its place in this
// node's queue, so that the caller can begin the next command without waiting for the commit.
func (p Proposer) Enqueue(ctx context.Context, key string, change *fsm.Change, queued func()) (fsm.Result, error) {
	failed := func(err error) (fsm.Result, error) {
		return fsm.Result{}, fmt.Errorf("commit %s: %w", core.KindChange, err)
	}
	if err := p.Announced(ctx); err != nil {
		return failed(err)
	}
	body, err := fsm.AppendBody(nil, key, change)
	if err != nil {
		return fsm.Result{}, err
	}
	var result cluster.Result
	done := make(chan error, 1) // buffered, because the caller may have stopped waiting
	p.Cluster.Submit(cluster.Command{Priority: cluster.PriorityStart, Flow: call.AdminFlow, Body: body}, func(r cluster.Result, err error) {
		result = r
		done <- err
	})
	queued()
	select {
	case err = <-done:
	case <-ctx.Done():
		err = fmt.Errorf("%w: %w", cluster.ErrTimeout, ctx.Err())
	}
	if err != nil {
		return failed(err)
	}
	return decodeResult(result)
}
