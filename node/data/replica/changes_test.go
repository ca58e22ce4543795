package replica

import (
	"testing"

	"tandem/fsm/core"
)

// The queue of changes is bounded; what does not fit makes the reader compare
// All.
func TestChangesAreBounded(t *testing.T) {
	c := newChanges()
	for range maxChanges + 1 {
		c.add([]core.Event{{Kind: core.EventConfig}})
	}
	events, all := c.Take()
	if !all || len(events) > maxChanges {
		t.Errorf("%d events, all %v", len(events), all)
	}
	if events, all = c.Take(); all || len(events) != 0 {
		t.Error("taken twice")
	}
}
