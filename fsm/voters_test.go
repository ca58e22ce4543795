package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/members"
)

// A cluster accepts core.MaxMembers nodes. After all of them have been removed, as in a restore, the next node names the
// voters again.
func TestMostMembers(t *testing.T) {
	p := newStory(t)
	apply := func(body core.Body) string { return p.apply(core.Command{Body: body}) }
	for i := range core.MaxMembers + 1 {
		out := apply(&members.NodeUp{Node: core.NodeID(fmt.Sprint("n", i)), Incarnation: 1, Level: fsm.Level, Voters: []core.NodeID{"n0"}})
		if strings.HasPrefix(out, "ok") != (i < core.MaxMembers) {
			t.Fatalf("node %d: %s", i+1, out)
		}
	}
	for _, m := range p.state.Members.List() {
		apply(&members.NodeDown{Node: m.Node, Incarnation: 1, Exited: true})
		apply(&members.RemoveMember{Node: m.Node, MayRejoin: true})
	}
	apply(&members.NodeUp{Node: "n7", Incarnation: 2, Level: fsm.Level, Voters: []core.NodeID{"n7"}})
	if got := p.state.Members.Voters(); len(got.Names) != 1 || got.Names[0] != "n7" || got.Version != 2 {
		t.Errorf("voters of the new generation: %+v", got)
	}
}
