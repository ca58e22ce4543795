package fsm_test

import (
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/lists"
)

// A change that names its predecessor takes effect only after that one.
func TestChangeAfterItsPredecessor(t *testing.T) {
	p := newStory(t)
	p.setUp()
	send := func(want, name, after string) {
		t.Helper()
		do, err := fsm.AppendBody(nil, "", &fsm.Put{Record: &lists.NumberList{Name: name}})
		if err != nil {
			t.Fatal(err)
		}
		change := &fsm.Change{If: fsm.IfNew, Do: do}
		if after != "" {
			change.After.About = core.Subject{Kind: core.SubjectNumberList, ID: after}
		}
		if got := p.apply(core.Command{Key: "admin/" + name, Body: change}); !strings.HasPrefix(got, want) {
			t.Errorf("%s after %q: got %s, want %s", name, after, got, want)
		}
	}
	send("stale-command", "second", "first")
	send("stale-command", "third", "second")
	send("ok", "first", "")
	send("ok", "second", "first")
	send("ok", "third", "second")
}

// The route index outlasts the changes that do not affect it, and then holds the gateway's new data.
func TestRouteIndexOutlastsChanges(t *testing.T) {
	p := newStory(t)
	p.setUp()
	for name, c := range map[string]struct {
		change func(*directory.RoutingGateway)
		kept   bool
	}{
		"address":   {func(g *directory.RoutingGateway) { g.Addrs = []core.Addr{core.AddrFrom4([4]byte{192, 0, 2, 77}, 5060)} }, true},
		"rule":      {func(g *directory.RoutingGateway) { g.Rules.DenyCallee = []string{"4490"} }, true},
		"prefixes":  {func(g *directory.RoutingGateway) { g.Prefixes = []string{"999"} }, false},
		"priority":  {func(g *directory.RoutingGateway) { g.Priority++ }, false},
		"mode":      {func(g *directory.RoutingGateway) { g.Mode = directory.PrefixTerminate }, false},
		"dial plan": {func(g *directory.RoutingGateway) { g.Rules.CalleePlan = []directory.Transform{{From: "77"}} }, false},
	} {
		g, before := p.state.Directory.RoutingGateways("", 1)[0], p.state.Directory.RouteIndex()
		c.change(&g)
		p.accepts(&fsm.Put{Record: &g})
		x, want, found := p.state.Directory.RouteIndex(), p.state.Directory.RouteDataOf(g.ID), false
		for _, data := range x.RouteData {
			found = found || data.Egress == want.Egress && data.Ruled == want.Ruled
		}
		if x == before != c.kept || !found {
			t.Errorf("%s: index kept: %t, has the new data: %t", name, x == before, found)
		}
	}
}
