package node

import (
	"fmt"
	"testing"

	"tandem/cluster"
	"tandem/fsm"
)

// What an older program of the cluster could not read is refused before it is sent, and
// the operator reads which level it needs.
func TestCommandAboveTheLevelInForce(t *testing.T) {
	for level, refused := range map[uint16]bool{1: true, fsm.Level: false} {
		p := proposer{level: func() uint16 { return level }}
		body := &fsm.Registered{Gateway: "telco"}
		if _, got := p.tooNew(body); got != refused {
			t.Errorf("level %d: refused is %v", level, got)
		}
		if !refused {
			continue
		}
		r, err := p.commit(t.Context(), cluster.PriorityStart, "", body) // without a cluster: it must not be asked
		if want := fmt.Sprintf("this needs feature level %d, 1 is in force", fsm.LevelOf(body)); err != nil || r.Code != fsm.Unsupported || r.Detail != want {
			t.Errorf("%v %v %q, want %q", r.Code, err, r.Detail, want)
		}
	}
}
