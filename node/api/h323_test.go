package api

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"tandem/node/client"
	"tandem/node/monitor/readiness"
)

func TestH323Gateways(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.script(w.token(client.RoleAdmin), `
		200 PUT /gateways/mapping/old-in {"account":"acme","protocol":"h323","addrs":["192.0.2.70"]}
		200 PUT /gateways/routing/old-out {"account":"telco","protocol":"h323","addrs":["192.0.2.71"],"prefixes":["4420"]}
		422 PATCH /gateways/routing/old-out {"transport":"tls"}`)
	for _, from := range []client.SimulateRequest{{MappingGateway: "old-in"}, {Source: "192.0.2.70"}} {
		from.Callee = "442079460000"
		s, _, err := w.admin.Simulate(t.Context(), from)
		if err != nil || s.MappingGateway != "old-in" || s.Protocol != "h323" || len(s.Candidates) != 2 {
			t.Fatalf("%+v: %+v, %v", from, s, err)
		}
		if first := s.Candidates[0]; first.Protocol != "h323" || first.Addrs[0] != "192.0.2.71:1720" || s.Candidates[1].Protocol != "sip" {
			t.Errorf("%+v: the routes are %+v", from, s.Candidates)
		}
	}
	var warned []string
	for _, f := range readiness.New(w.View, errors.New("no capability")).All() {
		if strings.Contains(f.Gaps[0].Problem, "no capability") {
			warned = append(warned, f.About.ID)
		}
	}
	if !slices.Equal(warned, []string{"old-in", "old-out"}) {
		t.Errorf("the warning about node failover names %q", warned)
	}
}
