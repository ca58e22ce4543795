package api

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/node/client"
)

func TestImportDIDs(t *testing.T) {
	w := newWorld(t)
	w.business()
	file := "Number,last,supplier,setup_cost,note\n+442079460000,442079460099,telco,1,\"a, b\"\n"
	for i := range 1200 { // more than one batch, and more than one page
		file += fmt.Sprintln(fmt.Sprint(18005550000+i) + ",,telco,1,")
	}
	importDIDs := func(file string, dryRun bool) (client.ObjectImport, error) {
		return w.admin.ImportObjects(t.Context(), client.DIDFiles, client.FileOf([]byte(file)), client.ObjectFileQuery{DryRun: dryRun})
	}
	for text, want := range map[string]string{
		"":                                  "empty",
		"number,price\n123,1":               `column "price" is unknown`,
		file + "442079460050,,,,":           "442079460050 is in two rows",
		file + "4420,,acme,1,":              `line 1203: supplier: "acme" is not a carrier`,
		file + "4420,,telco,much,":          "line 1203",
		file + "44x20,,,,":                  `line 1203: number: "44x20" is not a number`,
		"number;account\n442079460000;none": `account "none" not found`,
	} {
		if _, err := importDIDs(text, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	imported := func(file string, dryRun bool, fresh int) {
		t.Helper()
		if done, err := importDIDs(file, dryRun); err != nil || done.Rows != 1201 || done.New != fresh {
			t.Fatalf("got %+v, %v; want %d new DIDs", done, err, fresh)
		}
	}
	imported(file, true, 1201)
	imported(file, false, 1201)
	exported, err := w.admin.ExportObjects(t.Context(), client.DIDFiles)
	if err != nil {
		t.Fatal(err)
	}
	imported(string(exported), false, 0)
	if again, _ := w.admin.ExportObjects(t.Context(), client.DIDFiles); string(again) != string(exported) || !strings.Contains(string(again), `"a, b"`) {
		t.Errorf("the export has changed: %.300s", again)
	}
	if telco, _, _ := w.admin.Account(t.Context(), "telco"); telco.Balance.String() != "1201.00" {
		t.Errorf("the supplier is owed %s, want one set-up fee for each DID", telco.Balance)
	}
}

// A customer picks and routes a number. Neither the customer nor the supplier learns anything about the other.
func TestDIDsInThePortal(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.must(&fsm.Put{Record: &ledger.Account{ID: "shop", Type: ledger.Customer, Currency: "USD", MaxDIDs: 1, RouteDIDs: true}})
	w.must(&fsm.Put{Record: &directory.RoutingGateway{ID: "shop-pbx", Account: "shop", Host: "pbx.example.com"}})
	w.must(&fsm.Put{Record: &directory.MappingGateway{ID: "telco-in", Account: "telco", DeliversDIDs: true, Access: directory.Access{User: "telco"}}})
	w.must(&dids.Import{Rows: []dids.DID{
		{Number: "18005550100", Offered: true, Currency: "USD", Supplier: "telco", Note: "secret", Cost: dids.Prices{Monthly: 7777}},
		{Number: "18005550101", Offered: true, Currency: "USD"}, {Number: "18005550102", Account: "acme"},
	}})
	hidden := map[string]string{"shop": `telco|secret|7777|acme|18005550102|442071234567`, "telco": `shop|442071234567`}
	portal := map[string]func(status int, method, path, body, want string){}
	for account, secrets := range hidden {
		v := w.user("of-"+account, client.Patch{"role": access.RolePortal, "account": account})
		v.signIn(200, "of-"+account, userPassword, "")
		portal[account] = func(status int, method, path, body, want string) {
			t.Helper()
			res := v.send(method+" "+path, body)
			text := res.Body.String()
			if res.Code != status || !strings.Contains(text, want) || status == 200 && regexp.MustCompile(secrets).MatchString(text) {
				t.Errorf("%s: %s %s: %d %s", account, method, path, res.Code, text)
			}
		}
	}
	shop := portal["shop"]
	order := func(status int, rest string) {
		t.Helper()
		shop(status, http.MethodPost, "/accounts/shop/did-orders", `{"number":"180055501`+rest+"}", "")
	}
	shop(200, http.MethodGet, "/accounts/shop/did-offers?prefix=18005550100", "", `"18005550100"`)
	shop(404, http.MethodPost, "/accounts/acme/did-orders", `{"number":"18005550102","action":"release"}`, "")
	shop(403, http.MethodPatch, "/dids/18005550100", `{"account":"shop"}`, "")
	shop(403, http.MethodGet, "/dids/export", "", "")
	order(404, `02","action":"pick"`)
	order(200, `00","action":"pick"`)
	order(422, `00","action":"route","target":{"gateway":"telco-out"}`)
	shop(200, http.MethodGet, "/accounts/shop/did-targets", "", `[{"gateway":"shop-pbx"}]`)
	order(200, `00","action":"route","target":{"gateway":"shop-pbx"}`)
	shop(200, http.MethodGet, "/dids?account=acme", "", `"gateway":"shop-pbx"`)
	portal["telco"](200, http.MethodGet, "/dids", "", `"items":[]`)

	id := core.CallID{1}
	w.owned(&calls.StartCall{Call: id, MappingGateway: "telco-in", SourceVia: "udp", Caller: "442071234567", Callee: "18005550100", Identity: directory.Identity{Private: true}})
	w.owned(&calls.AnswerCall{Call: id, Epoch: 1})
	for _, get := range portal {
		get(200, http.MethodGet, "/calls/search", "", `"did":"18005550100"`)
	}
	shop(200, http.MethodGet, "/calls/search?q=5550100", "", `"total":1`)
	shop(200, http.MethodGet, "/calls/search?q=4420712", "", `"total":0`)
	shop(200, http.MethodGet, "/calls/search?q=telco", "", `"total":0`)
	portal["telco"](200, http.MethodGet, "/calls/search?q=shop", "", `"total":0`)
	w.wait(time.Minute)
	w.owned(&calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller})
	if err := w.cdrs.SyncAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, get := range portal {
		get(200, http.MethodGet, "/cdrs/1", "", `"method":"callee"`)
	}
	shop(200, http.MethodGet, "/cdrs?part=5550100", "", `"method":"callee"`)
	shop(200, http.MethodGet, "/cdrs?part=4420712", "", `"items":[]`)
	shop(200, http.MethodGet, "/cdrs?number=442071234567", "", `"items":[]`)
}

func TestRepeatedDIDImportChangesNothing(t *testing.T) {
	w := newWorld(t)
	for i, c := range []struct {
		fee       string
		unchanged bool
	}{{"1", false}, {"1", true}, {"2", false}} {
		index := w.index
		res, body := w.request(http.MethodPost, client.Prefix+"/dids/import", w.token(client.RoleAdmin), "number,monthly_fee,currency\n4930100,"+c.fee+",USD\n")
		if res.StatusCode != http.StatusOK || (res.Header.Get(client.HeaderOutcome) == client.OutcomeUnchanged) != c.unchanged {
			t.Errorf("import %d: %s, outcome %q, %d log entries", i, body, res.Header.Get(client.HeaderOutcome), w.index-index)
		}
	}
}
