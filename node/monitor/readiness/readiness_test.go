package readiness

import (
	"fmt"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/lists"
)

func TestEveryEntityHasACheck(t *testing.T) {
	for kind := range core.SubjectKinds {
		if (fsm.EntityOf(kind) == nil) != (checks[kind] == nil) {
			t.Errorf("%s: each entity, and nothing else, needs a readiness function in checks", kind)
		}
	}
}

// The check of a device with a list of allowed routes looks at those routes only.
func TestAllowedRoutesAreNotSearched(t *testing.T) {
	all := routes{byID: map[string][]route{}, byGroup: map[string][]route{}}
	for i := range 100 {
		all.add(route{id: fmt.Sprint(i), group: fmt.Sprint("group", i/10)})
	}
	for _, c := range []struct {
		filter  lists.RouteFilter
		found   bool
		visited int
	}{
		{lists.RouteFilter{Routes: []string{"7", "99"}}, true, 2},
		{lists.RouteFilter{Routes: []string{"7", "disabled"}, RouteGroups: []string{"group3"}}, false, 11},
		{lists.RouteFilter{RouteGroups: []string{"group9"}}, true, 10},
		{lists.RouteFilter{Routes: []string{"99"}, DenyRoutes: true}, false, 100},
	} {
		visited := 0
		if found := all.has(&c.filter, func(r route) bool { visited++; return r.id == "99" }); found != c.found || visited != c.visited {
			t.Errorf("%+v: found %t after %d routes", c.filter, found, visited)
		}
	}
}
