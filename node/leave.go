package node

import (
	"context"
	"errors"
	"time"

	"tandem/fsm"
)

// ErrNoTarget says that no other node can take over what this one has.
var ErrNoTarget = errors.New("no other node can take over")

// targetPoll is how often a node that leaves looks whether anybody is left who can
// take over, and targetWait how long it goes on without: the leadership moves, and
// a lease is in doubt for a moment.
const (
	targetPoll = 100 * time.Millisecond
	targetWait = time.Second
)

// Leave is Drain for a node that is about to stop: it gives up with [ErrNoTarget]
// as soon as waiting makes no sense. What it has then waits in the state for its
// next process, or goes to whoever comes first.
func (n *Node) Leave(ctx context.Context, progress func(DrainStep)) error {
	if n.opts.Witness || !n.hasTarget() {
		return ErrNoTarget
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	done := make(chan error, 1)
	go func() { done <- n.Drain(ctx, progress) }()
	tick := time.NewTicker(targetPoll)
	defer tick.Stop()
	seen := time.Now()
	for {
		select {
		case err := <-done:
			if errors.Is(context.Cause(ctx), ErrNoTarget) {
				return ErrNoTarget
			}
			return err
		case now := <-tick.C:
			if n.hasTarget() {
				seen = now
			} else if now.Sub(seen) > targetWait {
				cancel(ErrNoTarget)
			}
		}
	}
}

// hasTarget says whether this node can hand something over, and somebody is there
// to take it.
func (n *Node) hasTarget() (ok bool) {
	if !n.Serving() {
		return false
	}
	n.replica.View(func(s *fsm.State) {
		for _, m := range s.Members() {
			ok = ok || m.Up && !m.Witness && !m.Draining && m.Node != n.id
		}
	})
	return ok
}
