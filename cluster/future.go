package cluster

import (
	"context"
	"reflect"

	"github.com/hashicorp/raft"
)

// raftEnd is closed when raft has stopped.
type raftEnd chan struct{}

// await returns the error of a future. All futures are awaited through it: when raft stops, it
// never answers those that are still in its queues, and whoever waits for one keeps the node from
// ending. They have a field for this case, which raft 1.8 sets for its own and offers no way to
// set. A goroutine that waited in the caller's place would stay for ever.
func (end raftEnd) await(f raft.Future) error {
	if v := reflect.ValueOf(f); v.Kind() == reflect.Pointer { // else it is an error that is known already
		if field := v.Elem().FieldByName("ShutdownCh"); field.CanSet() {
			field.Set(reflect.ValueOf(end))
		}
	}
	return f.Error()
}

// wait is await until ctx ends. The goroutine behind it ends with raft at the latest.
func (c *Cluster) wait(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1) // one answer, perhaps after the wait was given up
	go func() { done <- c.raftEnd.await(f) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
