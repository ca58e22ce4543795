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
