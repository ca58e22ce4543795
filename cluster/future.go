package cluster

import (
	"context"
	"errors"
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
	_ = end.attach(f) // Open has checked the field. The futures that lack it hold an error that is already known.
	return f.Error()
}

// errFuture means that the raft library has changed in a way that await does not support.
var errFuture = errors.New("raft's futures have no ShutdownCh field, so the node could hang when it stops")

// attach sets the ShutdownCh field of f. It returns errFuture if f has no such field.
func (end raftEnd) attach(f raft.Future) error {
	v := reflect.ValueOf(f)
	if v.Kind() != reflect.Pointer {
		return errFuture
	}
	field := v.Elem().FieldByName("ShutdownCh")
	if !field.CanSet() || !reflect.TypeOf(end).AssignableTo(field.Type()) {
		return errFuture
	}
	field.Set(reflect.ValueOf(end))
	return nil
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
