package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"tandem/cluster"
)

// TestPriorityStartIsBounded checks that without a leader, 1,000 commands wait and further commands are rejected at
// once. Urgent commands, and commands from a quiet mapping gateway, are still accepted.
func TestPriorityStartIsBounded(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		lead := l.leader()
		for _, n := range l.nodes {
			if n != lead {
				l.kill(n)
			}
		}
		time.Sleep(2 * time.Second) // the lease has expired
		var mu sync.Mutex
		outcomes := map[error]int{}
		done := func(_ cluster.Result, err error) {
			mu.Lock()
			defer mu.Unlock()
			outcomes[err]++
		}
		for i := range 1500 {
			lead.c.Submit(cluster.Command{Priority: cluster.PriorityStart, Flow: fmt.Sprint(i % 7), Body: []byte("x")}, done)
		}
		for range 100 {
			lead.c.Submit(cluster.Command{Priority: cluster.PriorityUrgent, Body: []byte("y")}, done)
			lead.c.Submit(cluster.Command{Priority: cluster.PriorityStart, Flow: "quiet", Body: []byte("z")}, done)
		}
		time.Sleep(5 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		if outcomes[cluster.ErrBusy] != 600 || outcomes[cluster.ErrUnsent] != 1100 {
			t.Errorf("outcomes %v", outcomes)
		}
	})
}

// TestCloseLeavesSentCommandsInDoubt checks that a stopping node does not report a command as failed that the leader
// may have committed.
func TestCloseLeavesSentCommandsInDoubt(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		l.leader()
		n := l.follower()
		l.propose(n, "first")
		l.isolate(n)
		errs := make(chan error, 2)
		submit := func() {
			n.c.Submit(cluster.Command{Priority: cluster.PriorityStart, Body: []byte("x")}, func(_ cluster.Result, err error) { errs <- err })
		}
		submit()
		time.Sleep(2 * time.Second) // the node no longer knows a leader
		submit()
		l.kill(n)
		a, b := <-errs, <-errs
		if !errors.Is(a, cluster.ErrClosed) || !errors.Is(b, cluster.ErrClosed) || errors.Is(a, cluster.ErrTimeout) == errors.Is(b, cluster.ErrTimeout) {
			t.Errorf("got %q and %q, want ErrClosed twice, and ErrTimeout for the command that was sent", a, b)
		}
	})
}

// TestEntriesAreBounded checks that a burst is packed into entries of at most 128 commands.
func TestEntriesAreBounded(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		l.leader()
		var all sync.WaitGroup
		for i := range 3000 {
			all.Add(1)
			l.nodes[i%3].c.Submit(cluster.Command{Priority: cluster.PriorityExtend, Body: fmt.Append(nil, i)}, func(_ cluster.Result, err error) {
				defer all.Done()
				if err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		l.equal(3000)
		sizes := l.nodes[0].m.sizes
		if biggest := slices.Max(sizes); biggest > cluster.MaxEntryCommands || len(sizes) > 100 {
			t.Errorf("%d entries, the biggest of %d commands", len(sizes), biggest)
		}
	})
}

func TestRefusals(t *testing.T) {
	bubble(t, 1, func(t *testing.T, l *lab) {
		l.leader()
		c := l.nodes[0].c
		ctx := context.Background()
		if _, err := c.Propose(ctx, cluster.Command{Body: make([]byte, cluster.MaxCommand+1)}); err == nil {
			t.Error("an oversized command was accepted")
		}
		if _, err := c.Propose(ctx, cluster.Command{Priority: cluster.Classes}); err == nil {
			t.Error("an unknown priority class was accepted")
		}
		if _, err := c.Propose(ctx, cluster.Command{Priority: cluster.PriorityStart, Body: make([]byte, cluster.MaxCommand)}); err != nil {
			t.Errorf("the largest command: %v", err)
		}
		gone, cancel := context.WithCancel(ctx)
		cancel()
		if _, err := c.Propose(gone, cluster.Command{}); !errors.Is(err, cluster.ErrTimeout) {
			t.Errorf("cancelled: %v", err)
		}
	})
}

// TestNewCallsAreHeldThroughAnElection checks that new calls are queued, not rejected, when the leader dies or stops
// responding. The limit of PriorityStart is meant only for overload.
func TestNewCallsAreHeldThroughAnElection(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		dead := l.leader()
		var survivors []*labNode
		for _, n := range l.nodes {
			if n != dead {
				survivors = append(survivors, n)
			}
		}
		var all sync.WaitGroup
		for i := range 100 {
			if i == 20 {
				l.isolate(dead)
			}
			time.Sleep(50 * time.Millisecond)
			all.Add(1)
			survivors[i%2].c.Submit(cluster.Command{Priority: cluster.PriorityStart, Flow: "gw", Body: fmt.Append(nil, i)}, func(_ cluster.Result, err error) {
				defer all.Done()
				if err != nil {
					t.Errorf("command %d: %v", i, err)
				}
			})
		}
		all.Wait()
	})
}
