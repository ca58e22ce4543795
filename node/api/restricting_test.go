package api

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/node/client"
)

// TestEveryRestrictionApplies sets each restriction that the API enforces alone, and shows a request that it stops.
func TestEveryRestrictionApplies(t *testing.T) {
	values := map[string]string{
		"disabled": "true", "hide_numbers": "true", "networks": "10.0.0.0/8", "idle_limit": "600", "session_limit": "600",
		"scopes": "accounts", "expires": core.FormatTime(epoch.Add(10 * time.Minute)),
	}
	searchesLater := func(v *testBrowser) bool {
		v.wait(11 * time.Minute)
		return v.send("GET /calls?number=442079460000", "").Code == 200
	}
	// Each probe prepares an object, and returns its ID with a function that reports whether a request is accepted.
	probes := map[core.SubjectKind]func(t *testing.T) (*world, string, func() bool){
		core.SubjectUser: func(t *testing.T) (*world, string, func() bool) {
			v := newWorld(t).user("olga", client.Patch{"role": "billing"})
			return v.world, "olga", func() bool {
				var me client.Identity
				answer := v.send("POST /session", `{"user": "olga", "password": "`+userPassword+`"}`)
				if answer.Code != 200 || json.Unmarshal(answer.Body.Bytes(), &me) != nil {
					return false
				}
				v.ticket = me.Ticket
				return searchesLater(v)
			}
		},
		core.SubjectToken: func(t *testing.T) (*world, string, func() bool) {
			v := &testBrowser{world: newWorld(t), ip: "192.0.2.1"}
			v.ticket = v.token(client.RoleBilling)
			return v.world, v.tokens[client.RoleBilling].ID, func() bool { return searchesLater(v) }
		},
		core.SubjectIdentityProvider: func(t *testing.T) (*world, string, func() bool) {
			v := newSignOnBrowser(t)
			return v.world, "staff", func() bool { return v.send("POST /single-sign-on", beginRequest).Code == 200 }
		},
	}
	for kind := range core.SubjectKinds {
		e := fsm.EntityOf(kind)
		if e == nil {
			continue
		}
		for _, f := range e.Fields().Where(func(f *schema.Field) bool { return access.EnforcerOf(kind, f) == access.EnforcedByAPI }) {
			t.Run(e.Name()+" "+f.Name, func(t *testing.T) {
				if probes[kind] == nil || values[f.Name] == "" || f.Parse(values[f.Name]) != nil {
					t.Fatal("add a value of this setting, and a request that it stops")
				}
				for _, set := range []bool{false, true} {
					w, id, accepted := probes[kind](t)
					if set {
						w.must(fsm.Patch(core.Subject{Kind: kind, ID: id}, schema.Fields{f}))
					}
					if accepted() == set {
						t.Errorf("set: %v, accepted: %[1]v", set)
					}
				}
			})
		}
	}
}

func TestTurnedOffSettingsSaySo(t *testing.T) {
	w := newWorld(t)
	w.business()
	admin := w.token(client.RoleAdmin)
	w.script(admin, `200 PATCH /accounts/acme {"access_ips":["192.0.2.0/24"],"max_duration":60}
		200 PATCH /accounts/telco {"locked":true}
		422 PATCH /accounts/telco {"max_calls":5}`)
	for _, c := range []struct{ account, setting, parameter string }{
		{"acme", "access_ips", "SS_ACCESS_IP_CHECK"}, {"acme", "max_duration", "SS_ENABLE_CALL_LIMIT"}, {"telco", "locked", "SERVER_VERIFY_CLEARING_CUSTOMER"},
	} {
		for _, off := range []bool{false, true} {
			if off {
				w.script(admin, `200 PUT /params/`+c.parameter+` {"value":"0"}`)
			}
			field, _ := json.Marshal(client.TurnedOff{Setting: c.setting, By: c.parameter})
			sentence := c.setting + " has no effect, because the parameter " + c.parameter
			for path, text := range map[string]string{
				"/accounts": string(field), "/accounts/" + c.account: string(field), "/findings": sentence, "/readiness?entity=account&id=" + c.account: sentence,
			} {
				if got := w.script(admin, "200 GET "+path); strings.Contains(got, text) != off {
					t.Errorf("%s is off: %v, but %s has %s", c.parameter, off, path, got)
				}
			}
		}
	}
}

func TestOnlyAdministratorsUnlockAWaitingAccount(t *testing.T) {
	for _, level := range []uint16{1, 2} {
		w := newWorldAt(t, level, func(*Config) {})
		w.must(&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD", Locked: true, Note: ledger.NoteWaiting}})
		w.script(w.token(client.RoleOperator), "403 POST /accounts/acme/unlock")
		w.script(w.token(client.RoleBilling), `403 POST /accounts/acme/unlock
			403 PATCH /accounts/acme {"note":"ready"}
			403 PUT /accounts/acme?replace=true {"type":"customer","currency":"USD"}
			200 PATCH /accounts/acme {"name":"Acme"}`)
		w.withRights("clerk", access.Rights{access.Accounts: access.Edit}).gets(403, "POST /accounts/acme/unlock", "")
		w.script(w.token(client.RoleAdmin), "200 POST /accounts/acme/unlock")
	}
}

// Only a user who may change an object can read the secret in its URL, and only from the object itself.
func TestSecretsInURLs(t *testing.T) {
	const secret = "s3cret"
	objects := map[string]string{
		"/channels": `{"url":"https://chat.example.com/s3cret"}`, "/lookups": `{"url":"https://lrn.example.com/{callee}?apikey=s3cret"}`,
		"/sinks": `{"type":"events","url":"https://crm.example.com/s3cret","paused":true}`,
		"/menus": `{"steps":[{"name":"a","action":"ask","value":"https://crm.example.com/s3cret"}]}`,
	}
	for _, level := range []uint16{1, 2} {
		w := newWorldAt(t, level, func(*Config) {})
		admin, open := w.token(client.RoleAdmin), []string{"/audit", "/findings"}
		own := []string{"/menus/x/trial"}
		for path, body := range objects {
			w.script(admin, "200 PUT "+path+"/x "+body+"\n422 PATCH "+path+"/x "+strings.Replace(body, ".com/", ".com"+core.HiddenPath, 1))
			open, own = append(open, path), append(own, path+"/x")
		}
		hidden, _, err := w.admin.CreateToken(t.Context(), client.TokenSettings{Name: "hidden", Role: client.RoleAdmin, HideNumbers: true})
		if err != nil {
			t.Fatal(err)
		}
		for _, token := range []string{admin, hidden.Secret, w.token(client.RoleViewer), w.token(client.RoleOperator), w.token(client.RoleBilling), w.token(client.RoleAuditor)} {
			for i, path := range append(own[:len(own):len(own)], open...) {
				if _, body := w.request("GET", client.Prefix+path, token, ""); strings.Contains(body, secret) != (token == admin && i < len(own)) {
					t.Errorf("level %d, token %.20s, %s: %s", level, token, path, body)
				}
			}
		}
		if got := w.script(admin, "200 GET /search?q=s3cret\n200 GET /lookups?q=s3cret"); strings.Contains(got, `"x"`) {
			t.Errorf("a search confirms the secret: %s", got)
		}
		if got := w.script(admin, "200 GET /audit?kind=channel"); !strings.Contains(got, "https://chat.example.com/(hidden)") {
			t.Errorf("the audit trail does not name the server: %s", got)
		}
	}
}
