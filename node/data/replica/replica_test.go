package replica_test

import (
	"bytes"
	"io"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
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
	if r.CheckBody([]byte{1, 250, 0}) == nil {
		t.Error("the body would have reached the log")
	}
}

// slowStream takes a millisecond for each block, and counts that time.
type slowStream struct{ busy time.Duration }

func (s *slowStream) Write(p []byte) (int, error) {
	time.Sleep(time.Millisecond)
	s.busy += time.Millisecond
	return len(p), nil
}

func TestOnlyOwnSnapshotsPause(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	synctest.Test(t, func(t *testing.T) {
		r, _ := replicatest.New(t, nil)
		w, err := r.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		defer w.Release()
		var file bytes.Buffer
		write := func(s io.Writer) error {
			_, err := w.WriteTo(io.MultiWriter(&file, s))
			return err
		}
		verify := func(s io.Writer) error {
			_, err := r.Verify(io.TeeReader(bytes.NewReader(file.Bytes()), s))
			return err
		}
		for _, step := range []struct {
			name     string
			run      func(io.Writer) error
			slowdown time.Duration
		}{{"writing", write, 4}, {"verifying", verify, 4}, {"verifying a received snapshot", verify, 1}} {
			began, s := time.Now(), new(slowStream)
			if err := step.run(s); err != nil || time.Since(began) != step.slowdown*s.busy {
				t.Errorf("%s: %v of work took %v: %v", step.name, s.busy, time.Since(began), err)
			}
		}
	})
}
