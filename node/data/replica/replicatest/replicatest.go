// Package replicatest provides tests with a replica that needs no cluster.
//
// It never runs consensus. [New] creates the replica with a CDR store in a temporary directory, and [Apply] passes
// entries to it as if they had been committed.
package replicatest

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
	"tandem/node/data/replica"
)

// T is the subset of testing.TB that this package uses.
type T interface {
	Helper()
	TempDir() string
	Cleanup(func())
	Error(...any)
	Fatal(...any)
	Fatalf(string, ...any)
}

// New returns a replica and its running CDR store.
func New(t T, log *slog.Logger) (*replica.Replica, *cdr.Store) {
	t.Helper()
	cdrs, err := cdr.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- cdrs.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return replica.New(fsm.Config{HashKey: [16]byte{1}}, cdrs, cmp.Or(log, slog.New(slog.DiscardHandler))), cdrs
}

// Apply applies commands as the log entry at index, with a log time of index seconds.
func Apply(t T, r *replica.Replica, index uint64, bodies ...core.Body) {
	t.Helper()
	ApplyAt(t, r, index, time.Duration(index)*time.Second, bodies...)
}

// ApplyAt applies commands as the log entry at index, with the given log time, and returns the entry. The test fails if a
// command is rejected.
func ApplyAt(t T, r *replica.Replica, index uint64, at time.Duration, bodies ...core.Body) cluster.Entry {
	t.Helper()
	entry := cluster.Entry{Index: index, At: at.Microseconds()}
	for i, body := range bodies {
		b, err := fsm.AppendBody(nil, "", body)
		if err != nil {
			t.Fatal(err)
		}
		entry.Commands = append(entry.Commands, cluster.Envelope{Node: "n1", Incarnation: 1, Seq: index*100 + uint64(i), Low: index * 100, Body: b})
	}
	results, err := r.Apply(entry)
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range results {
		if res, err := fsm.DecodeResult(b); err != nil || res.Code != core.OK {
			t.Fatalf("%v %v", res, err)
		}
	}
	return entry
}
