package gate_test

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster/internal/gate"
)

const beatEvery = 100 * time.Millisecond

func empty() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: 1}
}

func heartbeat() *raft.AppendEntriesRequest { return &raft.AppendEntriesRequest{Term: 1} }

// held returns how long a request is held back.
func held(g *gate.Gate, req *raft.AppendEntriesRequest) time.Duration {
	began := time.Now()
	g.Hold("f", req)
	return time.Since(began)
}

func TestHoldIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gate.New(beatEvery)
		g.Sent("f", heartbeat(), nil, io.EOF)
		began := time.Now()
		if g.Hold("f", empty()) || time.Since(began) != gate.MaxHold {
			t.Errorf("a request to a dead follower was released after %v", time.Since(began))
		}
	})
}

func TestRestartedFollowerGetsTheCommitIndexWhenItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gate.New(beatEvery)
		g.Sent("f", heartbeat(), nil, io.EOF)
		time.AfterFunc(300*time.Millisecond, func() { g.Sent("f", heartbeat(), &raft.AppendEntriesResponse{Success: true}, nil) })
		if d := held(g, empty()); d != 300*time.Millisecond {
			t.Errorf("held for %v", d)
		}
	})
}

func TestHeartbeatWaitsUnlessAReadNeedsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gate.New(beatEvery)
		if d := held(g, heartbeat()); d != 0 {
			t.Errorf("first heartbeat held for %v", d)
		}
		time.Sleep(60 * time.Millisecond)
		if d := held(g, heartbeat()); d != 40*time.Millisecond {
			t.Errorf("second heartbeat held for %v", d)
		}
		time.AfterFunc(time.Millisecond, func() { g.SuspendDelay() })
		if d := held(g, heartbeat()) + held(g, heartbeat()); d != time.Millisecond {
			t.Errorf("heartbeats of a read held for %v", d)
		}
	})
}
