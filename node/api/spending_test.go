package api

import (
	"net/http"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/node/client"
)

// TestRolesByConsequence checks that every setting that affects what a customer pays requires the billing role.
func TestRolesByConsequence(t *testing.T) {
	w := callingWorld(t)
	w.must(&fsm.Put{Record: &rates.Calendar{ID: "week"}})
	w.must(&fsm.Put{Record: &rates.RateTable{ID: "selling", Currency: "USD", Calendar: "week"}})
	w.must(&fsm.Put{Record: &rates.RateTable{ID: "buying", Currency: "USD"}})
	w.must(&fsm.Put{Record: &ledger.Account{ID: "shop", Type: ledger.Customer, Currency: "USD", RateTable: "selling"}})
	w.must(&fsm.Put{Record: &ledger.Account{ID: "lines", Type: ledger.Carrier, Currency: "USD", RateTable: "buying"}})
	const plan = `{"rules":{"callee_plan":[{"from":"112","to":"449099999999"}]}}`
	for _, tt := range []struct {
		role, request, body string
		forbidden           bool
	}{
		{client.RoleRouting, "PUT /rate-tables/buying/rates/4420", `{"price":"1"}`, false},
		{client.RoleRouting, "PUT /rate-tables/selling/rates/4420", `{"price":"0","connect_fee":"900"}`, true},
		{client.RoleRouting, "DELETE /rate-tables/selling/rates/4420", "", true},
		{client.RoleRouting, "PUT /rate-tables/selling?replace=true", `{"currency":"USD","calendar":"week","split":true}`, true},
		{client.RoleRouting, "PUT /calendars/week?replace=true", `{"zone":"Asia/Tokyo"}`, true},
		{client.RoleOperator, "PUT /number-lists/other", `{"numbers":["449012345678"]}`, false},
		{client.RoleOperator, "PUT /number-lists/emergency", `{"numbers":["449012345678"]}`, true},
		{client.RoleRouting, "PUT /areas/london", `{"prefixes":["4420"]}`, false},
		{client.RoleRouting, "PUT /areas/police", `{"prefixes":["110"],"type":"emergency"}`, true},
		{client.RoleRouting, "PUT /areas/police?replace=true", `{"prefixes":["110"]}`, true},
		{client.RoleOperator, "PUT /phones/7001", `{"account":"shop"}`, true},
		{client.RoleOperator, "PATCH /phones/7001", `{"account":"shop","max_calls":2}`, false},
		{client.RoleOperator, "PATCH /phones/7001", `{"forward_always":["449012345678"]}`, true},
		{client.RoleRouting, "PATCH /phones/7001", plan, true},
		{client.RoleRouting, "PUT /gateways/mapping/shop", `{"account":"shop","addrs":["198.51.100.77"]}`, true},
		{client.RoleRouting, "PATCH /gateways/mapping/shop", plan, true},
		{client.RoleRouting, "PUT /calendars/nights", `{}`, false},
		{client.RoleRouting, "PUT /time-rules/night", `{"hours":"22:00-06:00","calendar":"nights"}`, false},
		{client.RoleRouting, "PATCH /gateways/mapping/shop", `{"time_rules":["night"]}`, true},
		{client.RoleRouting, "PATCH /time-rules/night", plan, true},
		{client.RoleRouting, "PATCH /calendars/nights", `{"zone":"Asia/Tokyo"}`, true},
		{client.RoleRouting, "PUT /header-rules/tag", `{"direction":"incoming","action":"set","header":"X-Tag","value":"1"}`, false},
		{client.RoleRouting, "PATCH /gateways/mapping/shop", `{"profile":{"header_rules":["tag"]}}`, true},
		{client.RoleRouting, "PATCH /header-rules/tag", `{"value":"2"}`, true},
		{client.RoleRouting, "PUT /number-tables/short", `{}`, false},
		{client.RoleRouting, "PATCH /gateways/mapping/shop", `{"rules":{"callee_table":"short"}}`, true},
		{client.RoleRouting, "PATCH /number-tables/short", `{"note":"x"}`, true},
		{client.RoleRouting, "DELETE /gateways/mapping/shop", "", true},
		{client.RoleOperator, "DELETE /phones/7001", "", true},
		{client.RoleRouting, "DELETE /areas/london", "", false},
	} {
		method, path, _ := strings.Cut(tt.request, " ")
		res, body := w.request(method, client.Prefix+path, w.token(tt.role), tt.body)
		if tt.forbidden {
			if res.StatusCode != http.StatusForbidden || !strings.Contains(body, "billing") {
				t.Errorf("%s as %s: %s %s", tt.request, tt.role, res.Status, body)
			}
			res, body = w.request(method, client.Prefix+path, w.token(client.RoleBilling), tt.body)
		}
		if res.StatusCode >= http.StatusMultipleChoices {
			t.Errorf("%s: %s %s", tt.request, res.Status, body)
		}
	}
	_, err := w.as(client.RoleRouting).ImportRates(t.Context(), "selling", []byte("prefix,price\n44,9\n"), client.ImportQuery{})
	wants(t, err, http.StatusForbidden, client.CodeForbidden)
}

// A role that creates portal users could sign in as one, so it must be able to do everything that the portal can.
func TestCreatingPortalUsersNeedsThePortalsRights(t *testing.T) {
	w := newWorld(t)
	w.business()
	var have access.Rights
	for resource := range have {
		have[resource] = access.View
	}
	have[access.Users] = access.Edit
	w.withRights("sam", have).gets(403, "PUT /users/eve", `{"role": "portal", "account": "acme"}`)
	have[access.Phones], have[access.Numbers], have[access.Payments] = access.Edit, access.Edit, access.Edit
	w.withRights("tom", have).gets(200, "PUT /users/eve", `{"role": "portal", "account": "acme"}`)
}
