package api

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"tandem/node/client"
)

// One user locks an account while another user changes its limits. Both requests succeed, and both changes take effect.
// This used to fail in one of three runs.
func TestLockBesideSet(t *testing.T) {
	w := newWorld(t)
	w.business()
	for i := range 30 {
		if _, _, err := w.admin.LockAccount(t.Context(), "acme", false); err != nil {
			t.Fatal(err)
		}
		var both sync.WaitGroup
		limit := uint32(400 + i)
		both.Go(func() {
			if _, _, err := w.admin.LockAccount(t.Context(), "acme", true); err != nil {
				t.Error(err)
			}
		})
		both.Go(func() {
			if _, _, err := w.admin.PatchAccount(t.Context(), "acme", client.Patch{"max_cps": limit}); err != nil {
				t.Error(err)
			}
		})
		both.Wait()
		if a, _, err := w.admin.Account(t.Context(), "acme"); err != nil || !a.Locked || a.MaxCPS != limit || a.RateTable != "retail" {
			t.Fatalf("try %d: locked %v, max_cps %d, want %d: %v", i, a.Locked, a.MaxCPS, limit, err)
		}
	}
}

// For each kind of object, a PUT without a precondition or with an outdated ETag replaces nothing, and a PATCH keeps
// the settings that it does not name.
func TestChangesOfEachKind(t *testing.T) {
	w := newWorld(t)
	w.business()
	admin := w.token(client.RoleAdmin)
	for _, tt := range []struct{ path, put, patch, kept, changed string }{
		{"/accounts/a1", `{"type":"customer","currency":"USD","credit":"500.00"}`, `{"max_cps":403}`, `"credit":"500.00"`, `"max_cps":403`},
		{"/gateways/mapping/g1", `{"account":"acme","addrs":["192.0.2.77"],"profile":{"trusted":true}}`, `{"profile":{"no_fax":true}}`, `"trusted":true`, `"no_fax":true`},
		{"/gateways/routing/g1", `{"account":"telco","host":"sip.example","prefixes":["86"]}`, `{"max_calls":7}`, `"host":"sip.example"`, `"max_calls":7`},
		{"/phones/1001", `{"account":"acme","password":"a-long-enough-one"}`, `{"max_in":2}`, `"has_password":true`, `"max_in":2`},
		{"/packages/p1", `{"currency":"USD","price":"5.00","time":3600}`, `{"priority":3}`, `"price":"5.00"`, `"priority":3`},
		{"/number-lists/vip", `{"numbers":["4930123"]}`, `{"memo":"ours"}`, `4930123`, `"memo":"ours"`},
		{"/rate-tables/t1", `{"currency":"USD"}`, `{"rounding":{"threshold_ms":50,"decimals":2,"mode":"half-up"}}`, `"currency":"USD"`, `"decimals":2`},
	} {
		t.Run(tt.path, func(t *testing.T) {
			path := client.Prefix + tt.path
			ask := func(method, body string, want int, headers ...string) (*http.Response, string) {
				t.Helper()
				r, text := w.request(method, path, admin, body, headers...)
				if r.StatusCode != want {
					t.Fatalf("%s %s %v: %s %s", method, body, headers, r.Status, text)
				}
				return r, text
			}
			first, _ := ask(http.MethodPut, tt.put, 200)
			ask(http.MethodPut, tt.put, http.StatusPreconditionRequired)
			ask(http.MethodPut, tt.put, http.StatusPreconditionFailed, "If-None-Match", "*")
			old := first.Header.Get("ETag")
			second, text := ask(http.MethodPatch, tt.patch, 200)
			if !strings.Contains(text, tt.kept) || !strings.Contains(text, tt.changed) {
				t.Errorf("after the patch: %s", text)
			}
			now := second.Header.Get("ETag")
			if old == "" || now == old {
				t.Errorf("ETags %q, %q", old, now)
			}
			ask(http.MethodPut, tt.put, http.StatusPreconditionFailed, "If-Match", old)
			ask(http.MethodPatch, tt.patch, http.StatusPreconditionFailed, "If-Match", old)
			if read, text := ask(http.MethodGet, "", 200); read.Header.Get("ETag") != now || !strings.Contains(text, tt.kept) {
				t.Errorf("%s %s", read.Header.Get("ETag"), text)
			}
			ask(http.MethodPatch, `{"nonsense":1}`, http.StatusUnprocessableEntity)
			ask(http.MethodPut, tt.put, 200, "If-Match", now)
			path += "?replace=true"
			ask(http.MethodPut, tt.put, 200)
		})
	}
}

// A user who may not spend an account's money must not be able to spend it through phones or mapping gateways.
func TestSpendingNeedsBilling(t *testing.T) {
	w := newWorld(t)
	w.business()
	ctx := t.Context()
	if _, _, err := w.admin.PutAccount(ctx, "rich", client.AccountSettings{Type: client.AccountCustomer, Currency: "USD", RateTable: "retail"}); err != nil {
		t.Fatal(err)
	}
	operator, routing, billing := w.as(client.RoleOperator), w.as(client.RoleRouting), w.as(client.RoleBilling)
	_, _, err := operator.PutPhone(ctx, "1001", client.PhoneSettings{Account: "rich"})
	wants(t, err, http.StatusForbidden, client.CodeForbidden)
	if _, _, err := billing.PutPhone(ctx, "1001", client.PhoneSettings{Account: "acme"}); err != nil {
		t.Fatal(err)
	}
	for _, patch := range []client.Patch{{"account": "rich"}, {"rate_table": "wholesale"}} {
		_, _, err = operator.PatchPhone(ctx, "1001", patch)
		wants(t, err, http.StatusForbidden, client.CodeForbidden)
		_, _, err = routing.PatchMappingGateway(ctx, "acme-in", patch)
		wants(t, err, http.StatusForbidden, client.CodeForbidden)
	}
	_, _, err = operator.PutPhone(ctx, "1001", client.PhoneSettings{Account: "rich"})
	wants(t, err, http.StatusForbidden, client.CodeForbidden)
	if _, _, err := operator.PatchPhone(ctx, "1001", client.Patch{"lock_out": true}); err != nil {
		t.Error(err)
	}
	if _, _, err := operator.PutPhone(ctx, "1001", client.PhoneSettings{Account: "acme", MaxIn: 3}); err != nil {
		t.Error(err)
	}
}

func TestAuditTrail(t *testing.T) {
	w := newWorld(t)
	w.business()
	ctx := t.Context()
	c, err := client.New(client.Config{Addrs: []string{w.url}, Token: w.token(client.RoleBilling), Reason: "ticket 7"})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.PatchAccount(ctx, "acme", client.Patch{"max_cps": 9}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.TopUp(ctx, "acme", client.Payment{Amount: 5_000_000, Memo: "cash"}, ""); err != nil {
		t.Fatal(err)
	}
	list, err := w.admin.Audit(ctx, client.AuditQuery{Kind: "account", ID: "acme"})
	if err != nil || len(list.Items) < 3 {
		t.Fatalf("%+v, %v", list, err)
	}
	paid, changed := list.Items[0], list.Items[1]
	if paid.Action != "top up" || !strings.Contains(fmt.Sprint(paid.Changes), "5.00") {
		t.Errorf("%+v", paid)
	}
	want := fmt.Sprint([]client.FieldChange{{Field: "max_cps", After: "9"}})
	if changed.Action != "change" || fmt.Sprint(changed.Changes) != want || changed.By != client.RoleBilling || changed.From != "127.0.0.1" || changed.Reason != "ticket 7" {
		t.Errorf("%+v", changed)
	}
	n := 0
	for range client.Each(ctx, client.AuditQuery{Page: client.Page{Limit: 2}}, w.admin.Audit) {
		n++
	}
	if n < 10 {
		t.Errorf("%d changes in all pages", n)
	}
	_, err = w.as(client.RoleViewer).Audit(ctx, client.AuditQuery{})
	wants(t, err, http.StatusForbidden, client.CodeForbidden)
}
