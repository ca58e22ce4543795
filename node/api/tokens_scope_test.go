package api

import (
	"net/http"
	"strings"
	"testing"

	"tandem/node/client"
)

func TestScopesAndNetworks(t *testing.T) {
	w := callingWorld(t)
	for _, tt := range []struct {
		scopes, networks, request string
		want                      int
	}{
		{"accounts:read", "", "GET /api/v1/accounts/acme", 200},
		{"accounts:read", "", "POST /api/v1/accounts/acme/lock", 403},
		{"calls accounts", "", "POST /api/v1/accounts/acme/lock", 200},
		{"get-account", "", "GET /api/v1/accounts/acme", 200},
		{"get-account", "", "GET /api/v1/accounts", 403},
		{"accounts", "", "GET /metrics", 403},
		{"metrics", "", "GET /metrics", 200},
		{"", "127.0.0.0/8 ::1", "GET /api/v1/accounts", 200},
		{"", "192.0.2.1", "GET /api/v1/accounts?consistency=stale", 403},
		{"", "192.0.2.1", "GET /metrics", 403},
		{"", "127.0.0.0/8 ::1", `PUT /api/v1/users/better {"role":"admin"}`, 403},
		{"tokens", "", `POST /api/v1/tokens {"name":"better","role":"admin"}`, 403},
		{"", "", `POST /api/v1/tokens {"name":"typo","role":"admin","scopes":["acounts"]}`, 422},
	} {
		token, _, err := w.admin.CreateToken(t.Context(), client.TokenSettings{
			Name: "shop", Role: client.RoleAdmin, Scopes: strings.Fields(tt.scopes), Networks: strings.Fields(tt.networks),
		})
		if err != nil {
			t.Fatal(err)
		}
		r := append(strings.Fields(tt.request), "")
		if res, body := w.request(r[0], r[1], token.Secret, r[2], "X-Forwarded-For", "192.0.2.1"); res.StatusCode != tt.want {
			t.Errorf("%+v: %d %s", tt, res.StatusCode, body)
		}
	}
}

func TestDeleteWhatWasSeen(t *testing.T) {
	w := newWorld(t)
	w.business()
	const path = "/api/v1/gateways/mapping/acme-in"
	token := w.token(client.RoleAdmin)
	seen, _ := w.request(http.MethodGet, path, token, "")
	stale, _ := w.request(http.MethodDelete, path, token, "", "If-Match", `"1"`)
	current, _ := w.request(http.MethodDelete, path, token, "", "If-Match", seen.Header.Get("ETag"))
	if stale.StatusCode != http.StatusPreconditionFailed || current.StatusCode != http.StatusOK {
		t.Errorf("%s with an old ETag, %s with the current one", stale.Status, current.Status)
	}
}
