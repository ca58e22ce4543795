package gate_test

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"tandem/cluster/gate"
)

const beatEvery = 100 * time.Millisecond

// level returns a gate whose follower "f" has committed the whole log, which ends with entry 1 of term 1.
func level(t *testing.T) (*gate.Gate, raft.LogStore) {
	log := raft.NewInmemStore()
	store(t, log, 1, 1)
	g := gate.New(log, beatEvery)
	g.Sent("f", empty(), &raft.AppendEntriesResponse{Success: true}, nil)
	return g, log
}

func store(t *testing.T, log raft.LogStore, term, index uint64) {
	if err := log.StoreLog(&raft.Log{Term: term, Index: index}); err != nil {
		t.Error(err)
	}
}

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

func TestEmptyRequestCarriesTheNextEntryOfItsTerm(t *testing.T) {
	for term, want := range map[uint64]int{1: 1, 2: 0} {
		synctest.Test(t, func(t *testing.T) {
			g, log := level(t)
			time.AfterFunc(time.Second, func() {
				store(t, log, term, 2)
				g.Stored()
			})
			req := empty()
			if d := held(g, req); d != time.Second || len(req.Entries) != want {
				t.Errorf("entry of term %d: held for %v, carries %d entries", term, d, len(req.Entries))
			}
		})
	}
}

func TestRestartedFollowerGetsTheCommitIndexWhenItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := level(t)
		time.AfterFunc(100*time.Millisecond, func() { g.Sent("f", heartbeat(), nil, io.EOF) })
		time.AfterFunc(300*time.Millisecond, func() { g.Sent("f", heartbeat(), &raft.AppendEntriesResponse{Success: true}, nil) })
		if d := held(g, empty()); d != 300*time.Millisecond {
			t.Errorf("held for %v", d)
		}
	})
}

func TestHeartbeatWaitsUnlessAReadNeedsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := level(t)
		if d := held(g, heartbeat()); d != 0 {
			t.Errorf("first heartbeat held for %v", d)
		}
		time.Sleep(60 * time.Millisecond)
		if d := held(g, heartbeat()); d != 40*time.Millisecond {
			t.Errorf("second heartbeat held for %v", d)
		}
		time.AfterFunc(time.Millisecond, func() { g.Hurry() })
		if d := held(g, heartbeat()) + held(g, heartbeat()); d != time.Millisecond {
			t.Errorf("heartbeats of a read held for %v", d)
		}
	})
}
