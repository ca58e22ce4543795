package replica

import (
	"testing"

	"tandem/fsm"
)

// The queue of changes is bounded; what does not fit makes the reader compare
// All.
func TestChangesAreBounded(t *testing.T) {
	c := newChanges()
	for range maxChanges + 1 {
		c.add([]fsm.Event{{Kind: fsm.EventConfig}})
	}
	events, all := c.Take()
	if !all || len(events) > maxChanges {
		t.Errorf("%d events, all %v", len(events), all)
	}
	if events, all = c.Take(); all || len(events) != 0 {
		t.Error("taken twice")
	}
}
