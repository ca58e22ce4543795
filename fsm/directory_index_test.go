package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/lists"
	"tandem/fsm/route"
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

// A changed route costs time for its own prefixes only, and leaves the index as a rebuild would.
func TestRouteIndexFollowsChanges(t *testing.T) {
	const gateways = 300
	p := newStory(t)
	p.setUp()
	carriers, random := p.state.Directory.RouteIndex().Carriers, rand.New(rand.NewPCG(1, 2))
	change := func(i int) {
		g := &directory.RoutingGateway{
			ID: fmt.Sprint("g", i), Account: carriers[random.IntN(len(carriers))], Addrs: []core.Addr{core.AddrFrom4([4]byte{192, 0, 2, 77}, 5060)},
			Prefixes: []string{fmt.Sprint(random.IntN(500))}, Priority: random.Int32N(3),
		}
		g.Rules.CalleePlan = []directory.Transform{{From: fmt.Sprint(random.IntN(90))}}
		p.accepts(&fsm.Put{Record: g})
		p.state.Directory.RouteIndex() // as the next call does
	}
	few := testing.AllocsPerRun(5, func() { change(0) })
	for i := range gateways {
		change(i)
	}
	if many := testing.AllocsPerRun(5, func() { change(0) }); many > few+gateways/3 {
		t.Errorf("a change allocates %v times among few gateways, and %v times among %d", few, many, gateways)
	}
	for _, i := range random.Perm(gateways)[:gateways/2] {
		if change(i); i%2 == 0 {
			p.accepts(&fsm.Delete{Entity: core.SubjectRouting, ID: fmt.Sprint("g", i)})
		}
	}
	x, all := p.state.Directory.RouteIndex(), p.state.Directory.RoutingGateways("", 0)
	var removed []string
	for ref, data := range x.RouteData {
		g := p.state.Directory.FindRoutingGateway(x.ID(route.Ref(ref)))
		if data.Egress != p.state.Directory.RouteDataOf(g.ID).Egress || x.Carriers[x.CarrierOf[ref]] != g.Account {
			t.Errorf("%s has the data of %s", g.ID, data.Egress.Gateway)
		}
		for _, rule := range g.Rules.CalleePlan {
			removed = append(removed, rule.From)
		}
	}
	if slices.Sort(removed); len(x.RouteData) != len(all) || !slices.Equal(x.Removed, removed) {
		t.Errorf("the index has %d of %d gateways, and removes %v instead of %v", len(x.RouteData), len(all), x.Removed, removed)
	}
}
