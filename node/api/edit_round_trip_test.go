package api

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/node/call/passport/passporttest"
	"tandem/node/client"
	"tandem/node/edge/phones"
	"tandem/node/host/vault"
	"tandem/sip/auth"
)

// CheckRoundTrips sends each object that the commands create back as it was read, and then with references as its secrets.
func CheckRoundTrips(t *testing.T, setup []core.Body) {
	w := newWorld(t)
	for _, body := range setup {
		w.must(body)
	}
	root := passporttest.NewRoot("root")
	signer, admin := root.Signer(time.Hour), &testBrowser{world: w, ticket: w.token(client.RoleAdmin)}
	admin.run(fmt.Sprintf(`PATCH /signing-keys/own {"certificate":%q,"private_key":%q}
		PATCH /trust-lists/country {"certificates":%q}
		DELETE /alarm-rules/probe
		PATCH /accounts/acme {"time_zone":"Europe/Berlin"}
		PATCH /calendars/work {"zone":"Ship +01:00 1774746000=+02:00"}
		PATCH /phones/4410001 {"password":"correct-horse-7"}
		PATCH /users/ann {"password":"correct-horse-7"}
		PATCH /channels/hook {"password":"correct-horse-7"}
		PATCH /gateways/mapping/bleu-in {"username":"bleu","password":"correct-horse-7"}
		PATCH /gateways/routing/redirect {"password":"correct-horse-7"}`, signer.PEM(), signer.KeyPEM(), root.PEM()))
	for _, e := range fsm.Entities() {
		for _, id := range w.state.IDs(e.Kind, "", 100) {
			about, path := core.Subject{Kind: e.Kind, ID: id}, e.Path+"/"+url.PathEscape(id)
			stored := func() []byte { return core.Encode(nil, w.state.Record(about).(core.Encodable)) }
			before, shown := stored(), admin.gets(http.StatusOK, "GET "+path, "").Body.String()
			with := func(key string, value any) string {
				object, _ := schema.Decode([]byte(shown))
				object[key] = value
				text, _ := json.Marshal(object)
				return string(text)
			}
			put := func(body string, status int, want string) {
				if res := admin.send("PUT "+path+"?replace=true", body); res.Code != status || !strings.Contains(res.Body.String(), want) {
					t.Errorf("%s %s: %d %s", about, body, res.Code, res.Body)
				}
			}
			put(shown, http.StatusOK, "")
			put(with("max_cals", 1), http.StatusUnprocessableEntity, "max_cals")
			put(with(e.Key, "7"), http.StatusUnprocessableEntity, "another object")
			if e.Kind == core.SubjectAccount {
				put(with("balance", "1000"), http.StatusOK, "")
				admin.gets(http.StatusUnprocessableEntity, "PATCH "+path, `{"balance":"1000"}`)
			}
			for _, f := range e.Fields().Where(func(f *schema.Field) bool { return f.Secret }) {
				put(with(f.Name, "${SIP_SECRET_OF_ACME}"), http.StatusUnprocessableEntity, "looks like a reference")
				admin.gets(http.StatusUnprocessableEntity, "PATCH "+path, fmt.Sprintf(`{%q:"sk_${file:secrets/key}"}`, f.Name))
			}
			if !bytes.Equal(before, stored()) {
				t.Errorf("%s has changed", about)
			}
		}
	}
}

// A reseller sends back each object that it can change, including those in which the provider has set something that it cannot see.
func TestResellerSendsBackWhatItSees(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.allowListening()
	admin := &testBrowser{world: w, ticket: w.token(client.RoleAdmin)}
	admin.run(`PATCH /accounts/north {"reseller_numbers":["80"],"reseller_networks":["203.0.113.0/24"]}
		PATCH /accounts/bakery {"note":"watch it","record":100,"record_announcement":"callee","time_zone":"Europe/Berlin","reach":"international"}
		PUT /domains/bakery.example {"account":"bakery"}
		PUT /phones/8001 {"account":"bakery","domain":"bakery.example","internal":true,"user":"anna","password":"correct-horse-7","max_in":2}
		PUT /phones/8002 {"account":"bakery","max_in":2,"routes":["telco-out"],"rules":{"deny_callee":["33"]}}
		PUT /gateways/mapping/north.in {"account":"bakery","addrs":["203.0.113.7"],"max_calls":2,"max_cps":3,"note":"slow"}
		PUT /users/north.ann {"role":"portal","account":"bakery","password":"correct-horse-7"}
		PUT /letterheads/north {"name":"North"}`)
	reseller := &testBrowser{world: w, ticket: w.resellerToken("north")}
	for kind, ids := range map[core.SubjectKind]string{
		core.SubjectAccount: "bakery", core.SubjectPhone: "8001 8002", core.SubjectMapping: "north.in", core.SubjectRateTable: "bakery",
		core.SubjectUser: "north.ann", core.SubjectLetterhead: "north",
	} {
		for id := range strings.FieldsSeq(ids) {
			about, path := core.Subject{Kind: kind, ID: id}, fsm.EntityOf(kind).Path+"/"+id
			before := schema.Of(w.state.Record(about))
			reseller.gets(http.StatusOK, "PUT "+path+"?replace=true", reseller.gets(http.StatusOK, "GET "+path, "").Body.String())
			for _, f := range schema.Of(w.state.Record(about)).Unlike(before) {
				t.Errorf("%s: %s has changed", about, f.Name)
			}
		}
	}
	reseller.run(`PUT /phones/8002?replace=true {"account":"bakery","max_in":1,"max_out":4}
		PUT /phones/8002?replace=true {"account":"bakery","max_in":1}`)
	if p := w.state.Directory.FindPhone("8002"); p.MaxIn != 1 || p.MaxOut != 0 || len(p.Routes) != 1 {
		t.Errorf("got %+v", p)
	}
	reseller.gets(http.StatusForbidden, "PUT /phones/8002?replace=true", `{"account":"bakery","max_in":1,"routes":[]}`)
}

func TestSameZoneRenewsOffsets(t *testing.T) {
	w := newWorld(t)
	w.must(&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD", TimeZone: "Europe/Berlin +01:00"}})
	admin := &testBrowser{world: w, ticket: w.token(client.RoleAdmin)}
	admin.run(`PATCH /accounts/acme {"time_zone":"Europe/Berlin"}`)
	if zone := w.state.Invoices.Zone(w.state.Ledger.FindAccount("acme")); len(zone.Transitions) < yearsAhead {
		t.Errorf("got %s", zone)
	}
}

func TestWeakPasswordNeedsFixedSources(t *testing.T) {
	w := newWorld(t)
	w.business()
	admin := &testBrowser{world: w, ticket: w.token(client.RoleAdmin)}
	const weak = `{"account":"acme","password":"123456","accept_weak_password":true}`
	for _, c := range []struct{ before, body, want string }{
		{`PATCH /accounts/acme {}`, weak, "access_ips"},
		{`PATCH /accounts/acme {"access_ips":["192.0.2.7","10.0.0.0/8"]}`, weak, "access_ips"},
		{`PATCH /accounts/acme {"access_ips":["192.0.2.0/24"]}`, `{"account":"acme","password":"123456"}`, "at least 8"},
		{`PATCH /accounts/acme {}`, strings.Replace(weak, "123456", "${PIN}", 1), "looks like a reference"},
		{`PUT /params/SS_ACCESS_IP_CHECK {"value":"0"}`, weak, "SS_ACCESS_IP_CHECK"},
		{`PUT /params/SS_ACCESS_IP_CHECK {"value":"1"}`, weak, `"has_password":true`},
	} {
		admin.run(c.before)
		if got := admin.send("PUT /phones/8001", c.body).Body.String(); !strings.Contains(got, c.want) {
			t.Errorf("%s, then %s: %s", c.before, c.body, got)
		}
	}
	v, err := vault.New(make([]byte, 16))
	if err != nil {
		t.Fatal(err)
	}
	for password, isWeak := range map[string]bool{"123456": true, "correct-horse-7": false} {
		admin.run("PATCH /phones/8001 " + strings.Replace(weak, "123456", password, 1))
		for _, k := range w.state.Directory.FindPhone("8001").Secrets {
			want := auth.HA1("8001", k.Realm, password, auth.Algorithm(k.Algorithm))
			if isWeak {
				want = phones.MarkWeak(want)
			}
			if got, err := v.Open("phone 8001", string(k.HA1)); err != nil || got != string(want) {
				t.Errorf("%s: the digest is %x, want %x: %v", password, got, want, err)
			}
		}
	}
}
