package api

import (
	"testing"

	"tandem/node/client"
)

func TestResumeGateway(t *testing.T) {
	w := newWorld(t)
	w.business()
	settings := client.RoutingSettings{Account: "telco", Prefixes: []string{"7"}, Addrs: []string{"203.0.113.8"}}
	if _, _, err := w.admin.PutRoutingGateway(t.Context(), "out", settings); err != nil {
		t.Fatal(err)
	}
	for role, may := range map[string]bool{client.RoleOperator: true, client.RoleViewer: false} {
		if _, err := w.as(role).ResumeGateway(t.Context(), "out"); (err == nil) != may {
			t.Errorf("%s: %v", role, err)
		}
	}
}
