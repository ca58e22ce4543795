package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/schema"
	"tandem/node/client"
)

func (w *world) resellerToken(reseller string) string {
	w.t.Helper()
	made, _, err := w.admin.CreateToken(w.t.Context(), client.TokenSettings{Name: reseller, Role: access.RoleReseller, Reseller: reseller})
	if err != nil {
		w.t.Fatal(err)
	}
	return made.Secret
}

// A reseller tries every read operation on every object, and sees only its own account and its customers.
func TestResellerSeesOnlyItsBranch(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.must(&fsm.Put{Record: &directory.Phone{Number: "1001", Account: "acme"}})
	w.must(&fsm.Put{Record: &directory.Phone{Number: "1002", Account: "bakery", RouteFilter: lists.RouteFilter{Routes: []string{"telco-out"}}}})
	w.must(&fsm.Put{Record: &directory.MappingGateway{ID: "bakery", Account: "bakery", Access: directory.Access{User: "b"}, RouteFilter: lists.RouteFilter{Routes: []string{"telco-out"}}, Note: "haggles"}})
	w.owned(&calls.EndCall{Call: w.place(1, "8613800138000"), Epoch: 1, How: calls.EndFact, Reason: core.EndNormal})
	var everything client.Identity
	_, text := w.request(http.MethodGet, "/api/v1/session", w.token(client.RoleAdmin), "")
	if err := json.Unmarshal([]byte(text), &everything); err != nil {
		t.Fatal(err)
	}
	paths := map[string]bool{"/cdrs/2": true, "/phones?account=acme": true, "/cdrs?account=acme": true, "/cdrs?account=eurotel": true, "/reports/profit?reseller=": true}
	for _, op := range everything.Operations {
		for _, id := range []string{"acme", "eurotel", "retail", "north", "bakery", "1001", "1002"} {
			if path, ok := strings.CutPrefix(op, "GET "); ok && path != "/schemas" {
				paths[strings.NewReplacer("{id}", id, "{seq}", "1", "{number}", "49").Replace(path)] = true
			}
		}
	}
	token, seen, hidden := w.resellerToken("north"), "", regexp.MustCompile(`acme|telco|eurotel|retail|EUR|haggles|cost_rate|"0\.20"`)
	for path := range paths {
		res, body := w.request(http.MethodGet, client.Prefix+path, token, "")
		if res.StatusCode >= http.StatusTooManyRequests || res.StatusCode == http.StatusOK && hidden.MatchString(body) {
			t.Errorf("%s: %d %s", path, res.StatusCode, body)
		}
		seen += body
	}
	for _, text := range []string{`"id":"bakery"`, `"number":"1002"`, `"fee":"0.60"`, `"tax":"0.06"`, `"0.60","0.30"`, `"price":"0.30"`} {
		if !strings.Contains(seen, text) {
			t.Errorf("it is not shown %s", text)
		}
	}
	v := w.user("of-north", client.Patch{"role": access.RolePortal, "account": "north"})
	v.signIn(200, "of-north", userPassword, "")
	if body := v.gets(200, "GET /cdrs", "").Body.String(); hidden.MatchString(body) || !strings.Contains(body, "bakery") {
		t.Errorf("its portal shows %s", body)
	}
	if res, _ := w.request(http.MethodGet, "/metrics", token, ""); res.StatusCode == http.StatusOK {
		t.Error("it reads the metrics")
	}
}

func TestResellerChangesOnlyItsCustomers(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.must(&fsm.Put{Record: &directory.Phone{Number: "1002", Account: "bakery"}})
	w.must(&fsm.Put{Record: &ledger.Account{ID: "broker", Type: ledger.Customer, Currency: "USD", IsReseller: true, Commission: 1}})
	w.must(&fsm.Put{Record: &ledger.Account{ID: "brought", Type: ledger.Customer, Currency: "USD", Reseller: "broker"}})
	for _, id := range []string{"north", "post"} {
		w.must(&fsm.Put{Record: &alarms.Channel{ID: id, URL: "smtp://mail.example.com", From: id + "@example.com"}})
	}
	north, broker, admin := w.resellerToken("north"), w.resellerToken("broker"), w.token(client.RoleAdmin)
	const customer = `{"type":"customer","currency":"USD","reseller":"north"}`
	for _, c := range []struct {
		token, request string
		status         int
	}{
		{north, `PUT /accounts/north.new ` + customer, 200},
		{north, `PATCH /accounts/north.new {"rate_table":"bakery","credit":"5"}`, 200},
		{north, `POST /accounts/bakery/topups {"amount":"5"}`, 200},
		{north, `PATCH /phones/1002 {"monthly_max":"5"}`, 200},
		{north, `PUT /rate-tables/bakery/rates/49 {"price":"1"}`, 200},
		{north, `PUT /accounts/acme?replace=true ` + customer, 403},
		{north, `PUT /accounts/north.free {"type":"customer","currency":"USD","allow_debt":true}`, 403},
		{north, `PATCH /accounts/north.new {"reseller":null}`, 403},
		{north, `PATCH /accounts/north.new {"reseller":"broker"}`, 403},
		{north, `PATCH /accounts/north.new {"rate_table":"wholesale"}`, 403},
		{north, `PATCH /accounts/north {"credit":"5"}`, 403},
		{north, `PATCH /accounts/acme {}`, 404},
		{north, `POST /accounts/north/topups {"amount":"5"}`, 403},
		{north, `PATCH /phones/1002 {"account":"acme"}`, 403},
		{north, `PUT /phones/4930 {"account":"bakery"}`, 403},
		{north, `PUT /rate-tables/north/rates/49 {"price":"0"}`, 403},
		{north, `POST /tokens {"name":"x","role":"admin"}`, 403},
		{north, `PUT /users/north.ann {"role":"portal","account":"bakery","password":"seven-lazy-herons"}`, 200},
		{north, `PATCH /users/north.ann {"role":"admin","account":null}`, 403},
		{north, `PATCH /users/north.ann {"account":"acme"}`, 403},
		{north, `PUT /users/north.root {"role":"admin"}`, 403},
		{north, `PUT /users/north.self {"role":"reseller","account":"north"}`, 403},
		{north, `PUT /users/ann {"role":"portal","account":"bakery"}`, 403},
		{north, `PUT /letterheads/north {"name":"North"}`, 200},
		{north, `PUT /letterheads/default {"name":"North"}`, 403},
		{north, `PUT /letterheads/broker {"name":"North"}`, 403},
		{north, `PUT /report-schedules/north.low {"report":"low-balance","every":"day","channel":"north","reseller":"north"}`, 200},
		{north, `PUT /report-schedules/north.rates {"report":"rate-notice","every":"change","channel":"north","reseller":"north"}`, 200},
		{north, `PATCH /report-schedules/north.low {"channel":"post"}`, 403},
		{north, `PATCH /report-schedules/north.low {"reseller":null}`, 403},
		{north, `PATCH /report-schedules/north.low {"to":["me@example.com"]}`, 403},
		{north, `PATCH /report-schedules/north.low {"report":"profit"}`, 422},
		{north, `PUT /report-schedules/north.all {"report":"statement","every":"day","channel":"north"}`, 403},
		{broker, `POST /accounts/brought/topups {"amount":"5"}`, 403},
		{admin, `PATCH /accounts/north {"rate_table":"bakery"}`, 422},
		{admin, `PATCH /rate-tables/north {"reseller":"north"}`, 409},
	} {
		part := strings.Fields(c.request)
		if res, body := w.request(part[0], client.Prefix+part[1], c.token, part[2], client.HeaderKey, client.NewKey()); res.StatusCode != c.status {
			t.Errorf("%s: %d, want %d: %s", c.request, res.StatusCode, c.status, body)
		}
	}
}

// In every setting that refers to another object, a foreign name gets the same response as an unknown name.
func TestResellerCannotProbeReferences(t *testing.T) {
	foreign := map[string]string{"account": "acme", "rate table": "eurotel", "channel": "post", "role": "clerk"}
	for _, own := range []struct {
		kind         core.SubjectKind
		id, settings string
	}{
		{core.SubjectAccount, "north.1", `"type":"customer","currency":"USD","reseller":"north"`},
		{core.SubjectPhone, "49301", `"account":"bakery"`},
		{core.SubjectMapping, "north.1", `"account":"bakery","addrs":["198.51.100.1"]`},
		{core.SubjectRateTable, "north.1", `"currency":"USD","reseller":"north"`},
		{core.SubjectUser, "north.1", `"role":"portal","account":"bakery"`},
		{core.SubjectReportSchedule, "north.1", `"report":"statement","every":"day","channel":"north","reseller":"north"`},
	} {
		w := newWorld(t) // a new server, because all probes together would exceed the rate limit
		w.resale()
		for _, id := range []string{"north", "post"} {
			w.must(&fsm.Put{Record: &alarms.Channel{ID: id, URL: "smtp://mail.example.com", From: id + "@example.com"}})
		}
		w.must(&fsm.Put{Record: &access.Role{ID: "clerk"}})
		w.script(w.token(client.RoleAdmin), `200 PATCH /accounts/north {"reseller_numbers":["4930"],"reseller_networks":["198.51.100.0/24"]}`)
		north := w.resellerToken("north")
		e := fsm.EntityOf(own.kind)
		path := e.Path + "/" + own.id
		w.script(north, "200 PUT "+path+" {"+own.settings+"}")
		for _, f := range e.Fields().Where(func(f *schema.Field) bool { return foreign[f.Ref] != "" }) {
			for _, request := range []string{"PATCH " + path, "PUT " + path + "2"} {
				probe := func(name string) string {
					settings, _ := schema.Decode([]byte("{" + own.settings + "}"))
					settings[f.Name] = name
					body, _ := json.Marshal(settings)
					return strings.ReplaceAll(w.script(north, fmt.Sprintf("403 %s %s", request, body)), name, "NAME")
				}
				if known, unknown := probe(foreign[f.Ref]), probe("nowhere"); known != unknown {
					t.Errorf("%s, %s: %s differs from %s", request, f.Name, known, unknown)
				}
			}
		}
	}
}

func TestResellerSearchesOnlyWhatItSees(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.must(&fsm.Put{Record: &ledger.Account{ID: "north.shop", Type: ledger.Customer, Currency: "USD", Reseller: "north", Note: "haggles"}})
	w.must(&fsm.Put{Record: &access.User{ID: "nora", Role: access.RoleReseller, Account: "north"}})
	pay := func(account string) string {
		return fmt.Sprintf("POST /payments/%d/undo", w.must(&ledger.TopUp{Account: account, Amount: 1, Reference: "R-77"}).Count)
	}
	north := w.resellerToken("north")
	for _, c := range []struct{ request, want string }{
		{"GET /accounts?totals=true&q=shop", `"count":1`},
		{"GET /accounts?totals=true&q=haggles", `"count":0`},
		{"GET /accounts?totals=true&q=acme", `"count":0`},
		{"GET /accounts?where=note=haggles", "unknown field"},
		{"GET /users?account=north", `"items":[]`},
		{"GET /users", `"items":[]`},
		{pay("acme"), `"status":404`},
		{pay("north"), `"status":403`},
		{pay("north.shop"), `"type":"reversal"`},
		{"GET /payments?q=shop+r-77", `"account":"north.shop"`},
		{"GET /payments?q=acme", `"items":[]`},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		if _, body := w.request(method, client.Prefix+path, north, "{}", client.HeaderKey, client.NewKey()); !strings.Contains(body, c.want) {
			t.Errorf("%s: got %s, want %s", c.request, body, c.want)
		}
	}
}
