package cluster_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster"
)

// failingStore is a stable store whose writes can fail.
type failingStore struct {
	raft.StableStore
	broken atomic.Bool
}

var errBroken = errors.New("input/output error")

func (b *failingStore) Set(key, value []byte) error {
	if b.broken.Load() {
		return errBroken
	}
	return b.StableStore.Set(key, value)
}

func (b *failingStore) SetUint64(key []byte, value uint64) error {
	if b.broken.Load() {
		return errBroken
	}
	return b.StableStore.SetUint64(key, value)
}

// TestVoteThatCannotBeStored checks that a failure to store a vote ends the process with a clear error rather than a
// Raft panic, and that the vote elects no leader.
func TestVoteThatCannotBeStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := emptyLab(t)
		defer l.close()
		for range 3 {
			l.add(3).stable = &failingStore{}
		}
		for _, n := range l.nodes {
			l.start(n)
		}
		dead, sick := l.leader(), l.follower()
		sick.stable.broken.Store(true)
		l.kill(dead)
		time.Sleep(5 * time.Second)
		if err := <-sick.ended; !errors.Is(err, errBroken) || !errors.Is(sick.getFatal(), errBroken) {
			t.Errorf("ended with %v", err)
		}
		for _, n := range l.live() {
			if n != sick && n.c.Leads() {
				t.Error("a leader by a vote that was not stored")
			}
		}
		sick.stable.broken.Store(false)
		sick.mu.Lock()
		sick.c = nil
		sick.mu.Unlock()
		l.restart(sick)
		l.propose(sick, "again")
	})
}

// TestResultThatIsTooLarge checks that an oversized result fails only its own command, not the rest of the batch.
func TestResultThatIsTooLarge(t *testing.T) {
	bubble(t, 3, func(t *testing.T, l *lab) {
		for _, n := range []*labNode{l.leader(), l.follower()} {
			errs := make(chan error, 2)
			for _, body := range []string{"verbose", "brief"} {
				n.c.Submit(cluster.Command{Priority: cluster.PriorityStart, Body: []byte(body)}, func(r cluster.Result, err error) {
					if body == "verbose" && !errors.Is(err, cluster.ErrTooLarge) {
						errs <- errors.New("a result of a megabyte came through")
						return
					}
					if body == "verbose" {
						err = nil
					}
					errs <- err
				})
			}
			for range 2 {
				if err := <-errs; err != nil {
					t.Error(err)
				}
			}
		}
		if _, err := l.nodes[0].c.ReadIndex(context.Background()); err != nil {
			t.Error(err)
		}
	})
}
