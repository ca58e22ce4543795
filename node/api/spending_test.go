package api

import (
	"net/http"
	"strings"
	"testing"

	"tandem/fsm"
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
	w.must(&fsm.Put{Record: &ledger.Account{ID: "shop", Type: ledger.Client, Currency: "USD", RateTable: "selling"}})
	w.must(&fsm.Put{Record: &ledger.Account{ID: "lines", Type: ledger.Vendor, Currency: "USD", RateTable: "buying"}})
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
