package fsm_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

// TestSnapshotBesideApply writes a snapshot and computes its hash while log entries are applied. The race detector must
// find no data race.
func TestSnapshotBesideApply(t *testing.T) {
	p := newStory(t)
	p.setUp()
	p.run("topup acme 5")
	r := rand.New(rand.NewPCG(7, 7))
	for range 20 {
		for range 40 {
			p.run(draw(r))
		}
		want := p.state.Hash()
		view := p.state.Snapshot()
		type outcome struct {
			restored *fsm.State
			saved    fsm.Saved
			err      error
		}
		done := make(chan outcome)
		go func() {
			var o outcome
			var b bytes.Buffer
			if o.saved, o.err = view.Save(&b); o.err == nil {
				o.restored, o.err = fsm.Restore(&b)
			}
			view.Release()
			done <- o
		}()
		for range 40 {
			p.run(draw(r))
			p.state.Hash()
		}
		o := <-done
		if o.err != nil || o.saved.Full != want || o.saved.Kept != want || o.restored.Hash() != want {
			t.Fatalf("view at %d: %v, hash %x, kept %x, want %x", view.Index(), o.err, o.saved.Full, o.saved.Kept, want)
		}
	}
}

// TestRestoreCut checks that a truncated snapshot is rejected, wherever it ends.
func TestRestoreCut(t *testing.T) {
	p := newStory(t)
	p.setUp()
	whole := snapshotOf(t, p.state)
	for n := range len(whole) {
		if _, err := fsm.Restore(bytes.NewReader(whole[:n])); err == nil {
			t.Fatalf("restored from %d of %d bytes", n, len(whole))
		}
	}
	if _, err := fsm.Restore(bytes.NewReader(append(bytes.Clone(whole), whole...))); !errors.Is(err, table.ErrSnapshot) {
		t.Errorf("two snapshots: %v", err)
	}
}

// TestCheckpoints checks that a checkpoint is taken at every 1,024th log index, and that the last 64 are kept.
func TestCheckpoints(t *testing.T) {
	s := fsm.New(fsm.Config{})
	const last = 70 * 1024
	for i := uint64(1); i <= last; i++ {
		s.Apply(i, fsm.Entry{At: core.Time(i), Commands: []core.Command{{Body: &fsm.Tick{}}}})
	}
	c := s.Checkpoints()
	if len(c) != 64 || c[0].Index != last-63*1024 || c[63].Index != last {
		t.Fatalf("%d checkpoints from %d", len(c), c[0].Index)
	}
	if c[63].Hash != s.Hash() || c[62].Hash == c[63].Hash {
		t.Errorf("hashes %x, %x, now %x", c[62].Hash, c[63].Hash, s.Hash())
	}
}
