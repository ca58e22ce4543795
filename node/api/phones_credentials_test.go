package api

import (
	"encoding/json"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/node/client"
)

func TestCredentialNeedsPermissionAndIsAudited(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.must(&fsm.Put{Record: &ledger.Account{ID: "other", Type: ledger.Customer, Currency: "USD"}})
	w.must(&fsm.Put{Record: &directory.Phone{Number: "1001", Account: "acme"}})
	w.must(&fsm.Put{Record: &directory.Phone{Number: "1002", Account: "other"}})
	browsers := map[string]*testBrowser{}
	for name, settings := range map[string]client.Patch{
		"boss": {"role": "admin"}, "shop": {"role": "portal", "account": "acme"}, "eyes": {"role": "viewer", "may_call": true},
		"desk": {"role": "portal", "account": "acme", "may_call": true},
	} {
		browsers[name] = w.user(name, settings)
		browsers[name].signIn(200, name, userPassword, "")
	}
	const create, limits = "POST /phones/1001/credentials", `{"destinations": ["+4420*"], "calls": 2, "max_duration": 60}`
	for _, name := range []string{"boss", "shop", "eyes"} {
		browsers[name].gets(403, create, limits)
	}
	desk := browsers["desk"]
	desk.gets(404, "POST /phones/1002/credentials", limits)
	desk.gets(422, create, `{"destinations": ["*"], "calls": 2}`)
	desk.gets(422, create, strings.Replace(limits, "+4420*", "London", 1))
	var made client.PhoneCredential
	if err := json.Unmarshal(desk.gets(200, create, limits).Body.Bytes(), &made); err != nil {
		t.Fatal(err)
	}
	if p, k := w.state.Directory.CredentialOf(made.Username); p == nil || p.Number != "1001" || k.Calls != 2 || !k.Allows("442079460001") || k.Allows("4421") {
		t.Fatalf("%+v is stored as %+v", made, k)
	}
	trail := w.state.Access.Trail(0, 10, func(a *access.Audited) bool { return a.Action == core.KindSetCredential })
	if len(trail) != 1 || trail[0].By.Name != "desk" || strings.Contains(string(trail[0].After), made.Password) {
		t.Errorf("audit trail: %+v", trail)
	}
	browsers["boss"].gets(200, "DELETE /phones/1001/credentials", "")
	if p, _ := w.state.Directory.CredentialOf(made.Username); p != nil {
		t.Error("the credential is not revoked")
	}
}

// A customer's server gets credentials for its own phones, and reaches nothing of the staff or of other customers.
func TestTokenOfCustomer(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.must(&fsm.Put{Record: &ledger.Account{ID: "other", Type: ledger.Customer, Currency: "USD"}})
	w.must(&fsm.Put{Record: &directory.Phone{Number: "1001", Account: "acme"}})
	w.must(&fsm.Put{Record: &directory.Phone{Number: "1002", Account: "other"}})
	gets := func(status int, token, request, body string) string {
		t.Helper()
		method, path, _ := strings.Cut(request, " ")
		res, text := w.request(method, path, token, body)
		if res.StatusCode != status {
			t.Errorf("%s %s: got %d, want %d: %s", request, body, res.StatusCode, status, text)
		}
		return text
	}
	admin := w.token(client.RoleAdmin)
	for _, wrong := range []string{`"role": "portal"`, `"role": "operator", "account": "acme"`, `"role": "portal", "account": "nobody"`} {
		gets(422, admin, "POST /api/v1/tokens", `{"name": "web", `+wrong+`}`)
	}
	var made client.Token
	created := gets(200, admin, "POST /api/v1/tokens", `{"name": "web", "role": "portal", "account": "acme", "may_call": true}`)
	if err := json.Unmarshal([]byte(created), &made); err != nil || made.Account != "acme" {
		t.Fatalf("%s: %v", created, err)
	}
	const limits = `{"destinations": ["*"], "calls": 2, "max_duration": 60}`
	gets(200, made.Secret, "POST /api/v1/phones/1001/credentials", limits)
	gets(200, made.Secret, "DELETE /api/v1/phones/1001/credentials", "")
	gets(404, made.Secret, "POST /api/v1/phones/1002/credentials", limits)
	gets(404, made.Secret, "DELETE /api/v1/phones/1002/credentials", "")
	gets(404, made.Secret, "GET /api/v1/accounts/other", "")
	for _, path := range []string{"/metrics", "/api/v1/accounts", "/api/v1/tokens"} {
		gets(403, made.Secret, "GET "+path, "")
	}
	if phones := gets(200, made.Secret, "GET /api/v1/phones?account=other", ""); !strings.Contains(phones, `"1001"`) || strings.Contains(phones, `"1002"`) {
		t.Errorf("the token lists %s", phones)
	}
	trail := w.state.Access.Trail(0, 10, func(a *access.Audited) bool { return a.Action == core.KindSetCredential })
	if len(trail) != 2 || trail[0].By.Tenant() != "acme" {
		t.Errorf("audit trail: %+v", trail)
	}
}

func TestTokenOfCustomerNeedsLevel2(t *testing.T) {
	w := newWorldAt(t, 1, func(*Config) {})
	res, text := w.request("POST", "/api/v1/tokens", w.token(client.RoleAdmin), `{"name": "web", "role": "portal", "account": "acme"}`)
	if res.StatusCode != 409 || !strings.Contains(text, "feature level 2") {
		t.Errorf("got %d: %s", res.StatusCode, text)
	}
}
