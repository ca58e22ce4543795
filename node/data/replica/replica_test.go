package replica_test

import (
	"bytes"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/node/data/replica"
	"tandem/node/data/replica/replicatest"
)

// A snapshot contains the state, and the hash of its records equals the incrementally maintained hash.
func TestSnapshotIsVerified(t *testing.T) {
	r, _ := replicatest.New(t, nil)
	replicatest.Apply(t, r, 1, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	replicatest.Apply(t, r, 2, &fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD"}})
	w, err := r.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if _, err := w.WriteTo(&file); err != nil {
		t.Fatal(err)
	}
	if hash, err := r.Verify(bytes.NewReader(file.Bytes())); err != nil || hash != w.Hash() {
		t.Errorf("Verify = %x, %v; want %x", hash, err, w.Hash())
	}
	if _, err := r.Verify(bytes.NewReader(file.Bytes()[:file.Len()-1])); err == nil {
		t.Error("Verify accepted a truncated snapshot")
	}
	w.Release()
	if n := r.Broken.Load(); n != 0 {
		t.Errorf("%d snapshots are broken", n)
	}
	other, _ := replicatest.New(t, nil)
	if err := other.Restore(&file); err != nil {
		t.Fatal(err)
	}
	var a, b core.Hash
	r.Update(func(s *fsm.State) { a = s.Hash() })
	other.Update(func(s *fsm.State) { b = s.Hash() })
	if a != b {
		t.Errorf("restored to %x, want %x", b, a)
	}
	if _, all := other.Changes.Take(); !all {
		t.Error("after a restore nothing would be compared")
	}
}

// An entry that cannot be decoded stops the replica with an error that names the log index and the sender.
func TestUndecodableEntry(t *testing.T) {
	r, _ := replicatest.New(t, nil)
	_, err := r.Apply(cluster.Entry{Index: 7, At: 1, Commands: []cluster.Envelope{{Node: "n2", Body: []byte{1, 250, 0}}}})
	if err == nil || !bytes.Contains([]byte(err.Error()), []byte("entry 7, command 0 from n2")) {
		t.Errorf("err = %v", err)
	}
	if replica.CheckBody([]byte{1, 250, 0}) == nil {
		t.Error("the body would have reached the log")
	}
}

func TestYieldToSnapshot(t *testing.T) {
	r, _ := replicatest.New(t, nil)
	synctest.Test(t, func(t *testing.T) {
		yields := func() bool {
			began := time.Now()
			r.YieldToSnapshot()
			return time.Since(began) > 0
		}
		var releases []func()
		for range max(1, runtime.GOMAXPROCS(0)-1) {
			if yields() {
				t.Error("the caller sleeps although a core is free")
			}
			w, err := r.Snapshot()
			if err != nil {
				t.Fatal(err)
			}
			releases = append(releases, w.Release)
		}
		if !yields() {
			t.Error("the caller takes the last core")
		}
		for _, release := range releases {
			if release(); yields() {
				t.Error("the caller sleeps after a snapshot has ended")
			}
		}
	})
}
