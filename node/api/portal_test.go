package api

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/node/api/view"
	"tandem/node/client"
)

// Each portal user tries every operation on every object. No response contains data about the other side of a call or
// about another customer, and nothing is changed.
func TestPortalSeesOnlyItsOwn(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.must(&fsm.Put{Record: &ledger.Account{ID: "rival", Type: ledger.Customer, Currency: "USD"}})
	w.must(&fsm.Put{Record: &directory.Phone{Number: "1001", Account: "acme"}})
	prefixed := client.Patch{"rules": client.Patch{"callee_plan": []client.Patch{{"from": "86", "to": "77786"}}}}
	if _, err := w.admin.PatchObject(t.Context(), fsm.EntityOf(core.SubjectRouting).Path, "telco-out", prefixed); err != nil {
		t.Fatal(err)
	}
	ended, live := w.place(1, "8613800138000"), w.place(2, "8613800138001")
	w.wait(time.Minute)
	w.owned(&calls.EndCall{Call: ended, Epoch: 1, How: calls.EndFact, Reason: core.EndNormal, By: core.ByCaller})
	if err := w.cdrs.SyncAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	var everything client.Identity
	_, text := w.request(http.MethodGet, "/api/v1/session", w.token(client.RoleAdmin), "")
	if err := json.Unmarshal([]byte(text), &everything); err != nil {
		t.Fatal(err)
	}
	requests := map[string]bool{"GET /payments?account=acme": true, "GET /cdrs?account=acme": true, "GET /phones?account=acme&limit=1": true, "GET /traffic?by=routing_gateway": true, "GET /calls/search?account=acme": true}
	for _, op := range everything.Operations {
		for _, id := range []string{"acme", "telco", "retail", "wholesale", "1001", "telco-out", view.CallID(live)} {
			requests[strings.NewReplacer("{id}", id, "{seq}", "1", "{number}", "44").Replace(op)] = true
		}
	}
	own := regexp.MustCompile(`^\w+ /(session\b|schemas|password-reset|single-sign-on|payment-providers/.*/notices)`)

	for account, c := range map[string]struct{ shown, hidden string }{
		"acme":  {`"fee":"0.01 "revenue":{ 8613800138001 "number":"1001" London "type":"topup" "addrs":["192.0.2.`, `telco|wholesale|rival|203\.0\.113|cost_rate|carrier_price|"actor"|"cost":\{`},
		"telco": {`cost_rate "cost":{ 7778613800138000 7778613800138001 London`, `acme|retail|rival|192\.0\.2|442071234567|"revenue"|"fee":"0\.01`},
		"rival": {`"items":[]`, `acme|telco|8613|London|attempts|"next"`},
	} {
		v := w.user("of-"+account, client.Patch{"role": access.RolePortal, "account": account})
		v.ip = "127.0.0.1" // the source address of w.request
		v.signIn(200, "of-"+account, userPassword, "")
		seen := ""
		for request := range requests {
			if own.MatchString(request) || account == "acme" && request == "PATCH /phones/1001" || request == "POST /accounts/"+account+"/checkouts" {
				// TestPortalForwarding and TestOnlinePayment cover the changes that a portal user may make.
				continue
			}
			if request == "POST /accounts/"+account+"/did-orders" { // see TestDIDsInThePortal
				continue
			}
			switch answer := v.send(request, ""); {
			case answer.Code == http.StatusOK && strings.HasPrefix(request, "GET"):
				seen += answer.Body.String()
				if leak := regexp.MustCompile(c.hidden).FindString(answer.Body.String()); leak != "" {
					t.Errorf("%s shows %s %q", request, account, leak)
				}
			case answer.Code != http.StatusForbidden && answer.Code != http.StatusNotFound:
				t.Errorf("%s as %s: %d %s", request, account, answer.Code, answer.Body)
			}
		}
		for text := range strings.FieldsSeq(c.shown) {
			if !strings.Contains(seen, text) {
				t.Errorf("%s is not shown %s", account, text)
			}
		}
		for _, word := range map[string][]string{"acme": {"telco", "777"}, "telco": {"acme", "4420"}, "rival": {"telco", "acme"}}[account] {
			if found := v.gets(200, "GET /calls/search?q="+word, "").Body.String(); !strings.Contains(found, `"total":0`) {
				t.Errorf("%s can find out %s: %s", account, word, found)
			}
		}
		if found := v.gets(200, "GET /cdrs?part=77786", "").Body.String(); account == "acme" && strings.Contains(found, `"seq"`) {
			t.Errorf("%s can find out the tech prefix: %s", account, found)
		}
		if res, _ := w.request(http.MethodGet, "/metrics", v.ticket, ""); res.StatusCode == http.StatusOK {
			t.Errorf("%s reads the metrics", account)
		}
	}
}

// A customer can change the forwarding of its own phones, and nothing else.
func TestPortalForwarding(t *testing.T) {
	w := newWorld(t)
	w.business()
	w.must(&fsm.Put{Record: &ledger.Account{ID: "rival", Type: ledger.Customer, Currency: "USD"}})
	w.must(&fsm.Put{Record: &directory.Phone{Number: "1001", Account: "acme", LockOut: true}})
	w.must(&fsm.Put{Record: &directory.Phone{Number: "1002", Account: "rival"}})
	v := w.user("ann", client.Patch{"role": access.RolePortal, "account": "acme"})
	v.signIn(200, "ann", userPassword, "")
	const forward = `{"forward_busy":["4420"]}`
	v.gets(404, "PATCH /phones/1002", forward)
	for _, body := range []string{`{"lock_out":false}`, `{"account":"rival"}`, `{"password":"a long secret text"}`, `{"profile":{"trusted":true}}`} {
		v.gets(403, "PATCH /phones/1001", body)
	}
	v.gets(422, "PATCH /phones/1001", `{"forward_busy":["voicemail"]}`)
	if got := v.gets(200, "PATCH /phones/1001", forward).Body.String(); !strings.Contains(got, `"forward_busy":["4420"]`) || strings.Contains(got, "lock_out") {
		t.Error(got)
	}
}
