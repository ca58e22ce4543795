package cluster

import (
	"context"
	"errors"
	"reflect"

	"github.com/hashicorp/raft"
)

// raftEnd is a channel that is closed when Raft has stopped.
type raftEnd chan struct{}

// await waits for a Raft operation (a raft.Future) to finish and returns its error. Always use await rather than
// waiting on the future directly.
//
// When Raft stops, queued futures never finish, so a direct wait would block the node's shutdown or leak a goroutine. A
// future's ShutdownCh field solves this, but raft 1.8 has no API to set it, so await sets it by reflection.
func (end raftEnd) await(f raft.Future) error {
	_ = end.attach(f) // Open has checked that the field exists. Futures without it are already resolved.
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

// wait blocks until a Raft operation completes, Raft stops or ctx ends. It starts a goroutine, which exits when the
// operation completes or Raft stops.
func (c *Cluster) wait(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1) // buffered, because the caller may have stopped waiting
	go func() { done <- c.raftEnd.await(f) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
