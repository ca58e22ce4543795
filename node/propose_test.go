package node

import (
	"testing"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
)

// What an older program of the cluster could not read is refused before it is sent, and
// the operator reads which level it needs.
func TestCommandAboveTheLevelInForce(t *testing.T) {
	later := fsm.Features{Level: 2, Since: map[core.Kind]uint16{core.KindRegistered: 2}}
	for level, refused := range map[uint16]bool{1: true, 2: false} {
		p := proposer{level: func() uint16 { return level }, features: later}
		body := &directory.Registered{Gateway: "telco"}
		if _, got := p.tooNew(body); got != refused {
			t.Errorf("level %d: refused is %v", level, got)
		}
		if !refused {
			continue
		}
		r, err := p.commit(t.Context(), cluster.PriorityStart, "", body) // without a cluster: it must not be asked
		if want := "this needs feature level 2, 1 is in force"; err != nil || r.Code != core.Unsupported || r.Detail != want {
			t.Errorf("%v %v %q, want %q", r.Code, err, r.Detail, want)
		}
	}
}
