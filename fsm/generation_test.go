package fsm_test

import (
	"bytes"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
)

// After a restore, CDRs and transfers must get serial numbers that no earlier generation has used. A replica that is
// loaded from a snapshot must compute the same numbers.
func TestGenerations(t *testing.T) {
	p := newStory(t)
	p.setUp()
	p.run("topup acme 5")
	was := p.state.Counts().Transfers
	if got := p.state.Serials().Transfer(was); got != was {
		t.Errorf("transfer %d has the number %d", was, got)
	}
	for range 2 { // an interrupted restore begins again
		if err := p.state.BeginGeneration(3); err != nil {
			t.Fatal(err)
		}
	}
	p.run("topup acme 5")
	restored, err := fsm.Restore(bytes.NewReader(snapshotOf(t, p.state)))
	if err != nil || restored.Hash() != p.state.Hash() {
		t.Fatalf("restored another state: %v", err)
	}
	for _, s := range []*fsm.State{p.state, restored} {
		n := s.Serials()
		if n.Transfer(0) != 0 || n.CDR(0) != 0 || n.Transfer(was) != was {
			t.Errorf("old numbers have changed: %d", n.Transfer(was))
		}
		if got := n.Transfer(was + 1); got != 2<<40|(was+1) || core.Sequence(got) != was+1 {
			t.Errorf("the first transfer of generation 3 has the number %d", got)
		}
	}
}
