package replicatest

import (
	"context"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
)

// Leader stands in for consensus behind an API. It is the leader n1 of a healthy cluster with the nodes n1, n2 and n3.
type Leader struct {
	Commit func(key string, body core.Body) (fsm.Result, error)
}

// Propose passes a command to l.Commit.
func (l Leader) Propose(_ context.Context, _ cluster.Priority, key string, body core.Body) (fsm.Result, error) {
	return l.Commit(key, body)
}

// ReadIndex returns at once, because the leader's state is always current.
func (Leader) ReadIndex(context.Context) (uint64, error) { return 0, nil }

// AwaitsClock returns false.
func (Leader) AwaitsClock() bool { return false }

// HostsTime returns the time of this host.
func (Leader) HostsTime() (time.Time, bool) { return time.Now(), true }

// Status describes the three nodes.
func (Leader) Status() cluster.Status {
	st := cluster.Status{ID: "n1", State: "Leader", Leader: "n1"}
	for _, id := range []string{"n1", "n2", "n3"} {
		st.Members = append(st.Members, cluster.Member{ID: id, Alive: true})
		st.Peers = append(st.Peers, cluster.Peer{ID: id, Voter: true, Leader: id == "n1"})
	}
	return st
}
