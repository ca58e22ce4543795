package api

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/node/client"
)

// talked charges an account for a call of a minute.
func (w *world) talked(account string) {
	w.t.Helper()
	var now core.Time
	w.View(func(st *fsm.State) { now = st.At() })
	w.must(&ledger.TopUp{Account: account, Amount: billing.Unit})
	w.must(&calls.ChargeExternal{Account: account, Reference: client.NewKey(), Callee: "4930123", Answered: now.Add(-time.Minute), Duration: time.Minute})
}

func (w *world) nameSellers() {
	w.script(w.token(client.RoleAdmin), `
		200 PUT /letterheads/default {"name":"Provider"}
		200 PATCH /accounts/north {"name":"North"}`)
}

func TestInvoicesOfTenants(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.must(&fsm.Put{Record: &alarms.Channel{ID: "post", URL: "smtp://mail.example.com", From: "we@example.com"}})
	w.must(&fsm.Put{Record: &ledger.Account{ID: "rival", Type: ledger.Customer, Currency: "USD", RateTable: "north", IsReseller: true}})
	w.talked("rival")
	w.talked("bakery")
	_, _, err := w.admin.Invoices().Issue(t.Context(), "rival", client.InvoiceRequest{}, "")
	if p, ok := errors.AsType[*client.Problem](err); !ok || len(p.Gaps) != 1 || p.Gaps[0].Link != "/company" {
		t.Errorf("an invoice without a seller: %+v", err)
	}
	w.nameSellers()
	for _, account := range []string{"rival", "north", "bakery"} {
		w.must(&invoices.Issue{Account: account})
	}
	all, err := w.admin.Invoices().List(t.Context(), client.InvoiceQuery{Page: client.Page{Limit: 1}})
	if err != nil || len(all.Items) != 1 || all.Items[0].Account != "north" || all.Next == "" {
		t.Fatalf("%+v, %v", all, err)
	}
	ofNorth := all.Items[0].Number
	ofRival := strings.TrimSuffix(ofNorth, "2") + "1"
	ofBakery, north, admin := "north."+ofRival, w.resellerToken("north"), w.token(client.RoleAdmin)
	for _, c := range []struct {
		token, request string
		status         int
		shows          string
	}{
		{admin, "GET /invoices?cursor=" + all.Next, 200, ofRival},
		{admin, "GET /invoices?reseller=north", 200, ofBakery},
		{admin, "GET /invoices?state=overdue", 200, `"items":[]`},
		{admin, "GET /invoices?to=2001-01-01", 200, `"items":[]`},
		{admin, "GET /invoices/export?account=bakery", 200, ",taxed,"},
		{admin, `POST /accounts/rival/invoices {"period":"24h"}`, 422, "not a valid period"},
		{admin, `POST /accounts/rival/invoices {"period":"2001-01"}`, 422, "must include today"},
		{admin, `POST /accounts/rival/topups {"amount":"1","invoice":"` + ofNorth + `"}`, 422, "not an invoice of"},
		{admin, `POST /invoices/` + ofRival + `/credit-notes {"reason":"x","amount":"0"}`, 422, "more than zero"},
		{admin, `POST /invoices/` + ofRival + `/mails`, 409, "no email address"},
		{admin, `PATCH /accounts/rival {"time_zone":"Europe/Berlin"}`, 200, `"time_zone":"Europe/Berlin"`},
		{north, `PATCH /accounts/bakery {"time_zone":"Africa/Casablanca","invoice_period":"month"}`, 200, `"time_zone":"Africa/Casablanca"`},
		{north, `PATCH /accounts/bakery {"time_zone":"Europe/Berlin\u0020+09:00"}`, 422, "not a time zone"},
		{admin, `POST /invoices/` + ofRival + `/mails`, 409, `"link":"/mail"`},
		{north, "GET /readiness?entity=account&id=bakery", 200, `"link":"/company"`},
		{north, "GET /readiness?entity=account&id=rival", 404, ""},
		{north, "GET /readiness?entity=letterhead&id=default", 404, ""},
		{north, "GET /invoices", 200, ofBakery},
		{north, "GET /invoices?account=north", 200, ofNorth},
		{north, "GET /invoices?account=rival", 200, `"items":[]`},
		{north, "GET /invoices?cursor=" + ofRival, 422, ""},
		{north, "GET /invoices/" + ofRival, 404, ""},
		{north, "GET /invoices/" + ofRival + "/pdf", 404, ""},
		{north, "GET /invoices/" + ofBakery + "/pdf", 200, "%PDF"},
		{north, "GET /accounts/rival/next-invoice", 404, ""},
		{north, `POST /accounts/north/invoices {}`, 403, ""},
		{north, `POST /invoices/` + ofNorth + `/credit-notes {"reason":"mine"}`, 403, ""},
		{north, `POST /invoices/` + ofRival + `/credit-notes {"reason":"mine"}`, 404, ""},
		{north, `POST /invoices/` + ofBakery + `/credit-notes {"reason":"outage"}`, 200, `"number":"north.CN-`},
		{north, `PUT /letterheads/north {"name":"North","channel":"post"}`, 403, ""},
	} {
		part := append(strings.Fields(c.request), "")
		res, body := w.request(part[0], client.Prefix+part[1], c.token, part[2], client.HeaderKey, client.NewKey())
		if res.StatusCode != c.status || !strings.Contains(body, c.shows) {
			t.Errorf("%s: want %d with %q, got %d %.400s", c.request, c.status, c.shows, res.StatusCode, body)
		}
	}
	if _, body := w.request(http.MethodGet, client.Prefix+"/invoices/export?account=rival", north, ""); strings.Contains(body, "rival") {
		t.Errorf("the reseller exports %s", body)
	}
}

// A customer that is locked as overdue signs in, sees its own invoice and nothing else, and is unlocked by its payment.
func TestOverdueCustomerUsesThePortal(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.must(&fsm.Put{Record: &ledger.Account{
		ID: "late", Type: ledger.Customer, Currency: "USD", RateTable: "north", AllowDebt: true, Invoicing: ledger.Invoicing{PaymentDays: 1, LockDays: 1},
	}})
	w.talked("bakery")
	w.talked("late")
	w.nameSellers()
	w.must(&ledger.TopUp{Account: "late", Amount: -billing.Unit})
	other, _, err := w.admin.Invoices().Issue(t.Context(), "north", client.InvoiceRequest{}, "")
	own, _, ownErr := w.admin.Invoices().Issue(t.Context(), "late", client.InvoiceRequest{Period: "today"}, "")
	if err != nil || ownErr != nil {
		t.Fatal(err, ownErr)
	}
	w.wait(72 * time.Hour)
	w.must(&fsm.Tick{})
	v := w.user("of-late", client.Patch{"role": access.RolePortal, "account": "late"})
	v.signIn(200, "of-late", userPassword, "")
	for path, want := range map[string]string{"/invoices?account=north": `"state":"overdue"`, "/accounts/late": `"overdue_lock":true`, "/invoices/export": own.Number} {
		if body := v.gets(200, "GET "+path, "").Body.String(); !strings.Contains(body, want) || strings.Contains(body, other.Number) {
			t.Errorf("%s: %s", path, body)
		}
	}
	v.gets(200, "GET /invoices/"+own.Number+"/pdf", "")
	v.gets(404, "GET /invoices/"+other.Number+"/pdf", "")
	v.gets(403, "POST /invoices/"+own.Number+"/credit-notes", `{"reason":"mine"}`)
	if _, err := w.admin.TopUp(t.Context(), "late", client.Payment{Amount: own.Total, Invoice: own.Number}, client.NewKey()); err != nil {
		t.Fatal(err)
	}
	if body := v.gets(200, "GET /accounts/late", "").Body.String(); !strings.Contains(body, `"state":"active"`) {
		t.Error(body)
	}
}
