package replica

import (
	"testing"

	"tandem/fsm/core"
)

// The queue of changes has a size limit. On overflow, the reader is told to reconcile with the whole state.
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
