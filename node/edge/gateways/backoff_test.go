package gateways

import (
	"log/slog"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/call"
)

// commits holds proposed commands until the test supplies their results.
type commits struct {
	bodies []core.Body
	done   []func(fsm.Result, error)
}

func (c *commits) Submit(cmd call.Command, done func(fsm.Result, error)) {
	c.bodies, c.done = append(c.bodies, cmd.Body), append(c.done, done)
}

// If a gateway rejects hundreds of calls with Retry-After, only one command is committed.
func TestBackoffIsCommittedOnce(t *testing.T) {
	out, log := map[string]bool{"telco": false, "other": false}, new(commits)
	b := &backoffs{propose: log, log: slog.New(slog.DiscardHandler), under: map[string]bool{}, out: func(id string) (bool, bool) {
		is, known := out[id]
		return is, known
	}}
	all := func() {
		for range 100 {
			for _, id := range []string{"telco", "phone:1001"} {
				b.take(id, time.Minute)
			}
		}
	}
	all()
	if len(log.bodies) != 1 || *log.bodies[0].(*directory.GatewayHealth) != (directory.GatewayHealth{Gateway: "telco", Out: time.Minute, Reason: "Retry-After"}) {
		t.Fatalf("%d commits: %+v", len(log.bodies), log.bodies)
	}
	b.take("other", time.Second)
	if len(log.bodies) != 2 {
		t.Error("another gateway had to wait")
	}
	out["telco"] = true
	log.done[0](fsm.Result{}, nil)
	if all(); len(log.bodies) != 2 {
		t.Error("a gateway that is out was taken out again")
	}
	out["telco"] = false // the back-off has expired
	if all(); len(log.bodies) != 3 {
		t.Error("a new wish was not heard")
	}
}
