package live_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/chaos"
	"tandem/chaos/live"
)

// TestFailedDiskEndsOneProcess checks that the fault spares the next process, which a service manager starts at once.
func TestFailedDiskEndsOneProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var exits atomic.Int32
		d := live.New(live.Config{
			Leader: leader,
			Nodes: []live.Node{{Name: "n2", Start: func() error { return nil }, Ended: func(context.Context) error {
				time.Sleep(100 * time.Millisecond)
				return nil
			}}},
			Inside: func(all []chaos.Fault) error {
				exits.Add(int32(len(all)))
				return nil
			},
		})
		run(t, d, "0s faildisk n2")
		if exits.Load() != 1 {
			t.Errorf("%d processes got the fault, want 1", exits.Load())
		}
	})
}

// TestRemoteFollowerIsRunning checks that the role "follower" skips a node on another machine that is already down.
func TestRemoteFollowerIsRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := live.Config{Leader: leader}
		for _, name := range []string{"n1", "n2", "n3"} {
			var down atomic.Bool
			cfg.Nodes = append(cfg.Nodes, live.Node{
				Name: name, Responds: func(context.Context) bool { return !down.Load() },
				Strike: func(context.Context, chaos.Fault) (func() error, error) {
					if down.Swap(true) {
						t.Errorf("%s was killed twice", name)
					}
					return func() error { return nil }, nil
				},
			})
		}
		run(t, live.New(cfg), "0s kill follower for 5s\n1s kill follower for 1s")
	})
}

func run(t *testing.T, d *live.Driver, schedule string) {
	t.Helper()
	s, err := chaos.ParseSchedule(schedule)
	if err == nil {
		_, err = d.Run(t.Context(), s)
	}
	if err != nil {
		t.Fatal(err)
	}
}
